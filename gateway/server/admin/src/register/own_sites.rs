//! Checks that the sites which rows name exist. A holder who belongs to a mistyped site could buy nowhere.

use std::collections::BTreeSet;

use quorate_gateway_api::service::{Shared, stock};
use quorate_proto::ids::SiteCode;
use tonic::Status;

use crate::limits;

/// It does not repeat the code, because a misplaced column could hold an ID.
pub(crate) const UNKNOWN: &str =
    "no site has this code: check its capitals and leading zeros, or import the site first";

/// Those of the codes that no site has.
pub(crate) async fn unknown(
    shared: &Shared,
    named: BTreeSet<SiteCode>,
) -> Result<BTreeSet<SiteCode>, Status> {
    let mut unknown = BTreeSet::new();
    for code in named {
        if shared.snapshot.site(&code).is_some() {
            continue;
        }
        // The snapshot may lack a site that was imported a moment ago.
        super::sender::wait_for_terminals(shared).await;
        let deadline = shared.env().monotonic() + limits::REGISTER_COMMAND_TIMEOUT;
        if stock::find(shared, code, deadline)
            .await?
            .answer
            .site
            .is_none()
        {
            unknown.insert(code);
        }
    }
    Ok(unknown)
}
