//! Issues household vouchers.

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    admin::{IssueVouchersRequest, IssueVouchersResponse, Voucher},
    limits,
    status::ErrorReason,
};
use tonic::Status;

use crate::Unrecorded;

pub(super) async fn issue(
    shared: &Shared,
    request: IssueVouchersRequest,
    call: Unrecorded,
) -> Result<IssueVouchersResponse, Status> {
    let subject = format!("{} vouchers", request.count);
    let _admitted = call.record(shared, &subject).await?;
    if !(1..=limits::VOUCHERS_MAX).contains(&request.count) {
        let message = format!(
            "1 to {} vouchers can be issued at once",
            limits::VOUCHERS_MAX
        );
        return Err(errors::invalid("count", message));
    }
    let keys = shared.auth.keys();
    let random = &*shared.env().random;
    let numbers = (0..request.count).map(|_| keys.vouchers.issue(random));
    let vouchers: Option<_> = numbers
        .map(|number| Some(Voucher { number: number? }))
        .collect();
    let no_key = "this gateway has no voucher_keys: add them to [secrets] of every gateway";
    Ok(IssueVouchersResponse {
        vouchers: vouchers.ok_or_else(|| errors::plain(ErrorReason::InvalidField, no_key))?,
    })
}
