//! The load balancers and reverse proxies in front of a gateway.

use quorate_link::proxies::TrustedProxies;

/// The proxies that each listener believes about its clients. By default there are none.
#[derive(Clone, Debug, Default)]
pub struct ProxiesConfig {
    /// In front of the listener for terminals and operators.
    pub terminals: TrustedProxies,
    /// In front of the listener for tills in browsers.
    pub tills: TrustedProxies,
    /// In front of the page for cards.
    pub holders: TrustedProxies,
    /// In front of the listener for the public.
    pub public: TrustedProxies,
}
