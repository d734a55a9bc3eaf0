//! The checks of a gateway's start, for a caller that does not start it.

use std::sync::Arc;

use quorate_link::{Certificates, ClientAuth, Env};

use crate::{
    GatewayError,
    config::{GatewayConfig, check, check_role},
};

/// Checks the configuration, and returns the gateway's certificates.
///
/// # Errors
/// A value is invalid, or the certificates cannot be used by this gateway.
pub fn certificates(config: &GatewayConfig, env: &Env) -> Result<Arc<Certificates>, GatewayError> {
    check(config)?;
    Ok(Certificates::new(
        &config.tls.first,
        check_role(config)?,
        &config.cluster_id,
        ClientAuth::Optional,
        env,
    )?)
}
