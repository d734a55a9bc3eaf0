//! Issues household vouchers.

use quorate_proto::{
    admin::{IssueVouchersRequest, IssueVouchersResponse, Voucher},
    limits,
};
use tonic::Status;

use crate::{errors, service::Shared};

pub(super) fn issue(
    shared: &Shared,
    request: &IssueVouchersRequest,
) -> Result<IssueVouchersResponse, Status> {
    if !(1..=limits::VOUCHERS_MAX).contains(&request.count) {
        let message = format!(
            "1 to {} vouchers can be issued at once",
            limits::VOUCHERS_MAX
        );
        return Err(errors::invalid("count", message));
    }
    let keys = shared.auth.keys();
    let random = &*shared.env().random;
    let vouchers = (0..request.count).map(|_| Voucher {
        number: keys.vouchers.issue(random),
    });
    Ok(IssueVouchersResponse {
        vouchers: vouchers.collect(),
    })
}
