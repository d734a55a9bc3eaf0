//! Accepts a difference between the stock of a site and the holders' records.

use data_encoding::HEXLOWER;
use quorate_gateway_access::errors;
use quorate_gateway_api::{parse, service::Shared};
use quorate_gateway_view::directory::Target;
use quorate_proto::{
    admin::{AcceptStockRequest, AcceptStockResponse},
    command::CommandBody,
    ids::{ProductId, SiteKey},
    limits::CORRECTION_TEXT_BYTES_MAX,
    stock::{AcceptStock, StockOffset},
};
use tonic::Status;

use crate::Unrecorded;

/// For the audit log.
fn describe(request: &AcceptStockRequest) -> String {
    let offset = request.offset.clone().unwrap_or_default();
    format!(
        "{} at site {}{}, sold {:+} and undone {:+}: {}",
        offset.product,
        offset.site_code,
        HEXLOWER.encode(&offset.site_key),
        offset.sold,
        offset.voided,
        request.reason
    )
}

pub(super) async fn accept(
    shared: &Shared,
    request: AcceptStockRequest,
    call: Unrecorded,
) -> Result<AcceptStockResponse, Status> {
    let admitted = call.record(shared, &describe(&request)).await?;
    let deadline = admitted.deadline;
    let map = shared.shard_map(deadline).await?;
    parse::required_line("reason", &request.reason, CORRECTION_TEXT_BYTES_MAX)?;
    let offset = request.offset.unwrap_or_default();
    let site = match <[u8; 16]>::try_from(&offset.site_key[..]) {
        _ if offset.site_key.is_empty() => SiteKey::of(&parse::site_code(&offset.site_code)?),
        Ok(key) if offset.site_code.is_empty() => SiteKey::new(key),
        _ => {
            let why = "give the code of the site, or its key of 16 bytes";
            return Err(errors::invalid("site_key", why));
        }
    };
    // The shard would keep a stock of any product that is named.
    let is_known = |id: &ProductId| map.view().all_programs().any(|it| it.has_product(*id));
    let product = offset.product.parse().ok().filter(is_known);
    let product = product.ok_or_else(|| errors::invalid("product", "there is no such product"))?;
    let offset = StockOffset::new(offset.sold, offset.voided);
    let command = CommandBody::AcceptStock(AcceptStock::new(site, product, offset));
    let written = shared.write::<()>(Target::Position(site.position()), command, None, deadline);
    written.await.map(|_| AcceptStockResponse {})
}
