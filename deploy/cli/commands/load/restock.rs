//! Receives as many goods as a load has sold, so that its sites have as much stock as before.

use std::{collections::BTreeMap, iter, time::Duration};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::{StockClient, WriteError, new_request_id};
use quorate_proto::{
    ids::{ProductId, ProgramId},
    limits::STOCK_QUANTITY_MAX,
    v1::ReceiveStockRequest,
};

use super::testbed::Testbed;
use crate::{commands::admin::Stored, context::CliContext, exit::Failure};

/// Concurrent deliveries.
const DELIVERIES: usize = 64;

/// Time for a delivery, even if the calls of the load had less.
const DELIVERY_TIME_MIN: Duration = Duration::from_secs(30);

/// The product that a load sells. `None`: the context has no operator who could ask, so the default program's is received.
pub(super) async fn product(
    program: ProgramId,
    context: &CliContext,
) -> Result<Option<ProductId>, Failure> {
    if context.file.value.operator.is_none() {
        return Ok(None);
    }
    Ok(Some(
        Stored::read(context).await?.get(program)?.first_product(),
    ))
}

/// `sold`: units by index of the site. A failure is logged: the load itself has succeeded.
pub(super) async fn restock(
    sold: &BTreeMap<usize, u64>,
    product: Option<ProductId>,
    testbed: &Testbed,
) {
    let deliveries = sold
        .iter()
        .flat_map(|(site, units)| quantities(*units).map(move |quantity| (*site, quantity)));
    let received = stream::iter(deliveries)
        .map(|(site, quantity)| receive(site, product, quantity, testbed))
        .buffer_unordered(DELIVERIES)
        .try_collect::<()>()
        .await;
    if let Err(error) = received {
        tracing::warn!(%error, "the goods that were sold are still missing from the stock of some sites");
    }
}

async fn receive(
    site: usize,
    product: Option<ProductId>,
    quantity: u32,
    testbed: &Testbed,
) -> Result<(), WriteError> {
    let id = new_request_id(&testbed.env);
    let request = ReceiveStockRequest {
        request_id: id.to_string(),
        product: product.map(|id| id.to_string()).unwrap_or_default(),
        quantity,
    };
    let method = StockClient::receive_stock;
    let terminal = testbed.terminal(site, site as u64);
    // After a load that was too high, the gateways ask terminals to wait.
    let time_limit = testbed.time_limit.max(DELIVERY_TIME_MIN);
    terminal.write(id, request, method, time_limit).await?;
    Ok(())
}

/// The units, divided into deliveries that are not too large.
fn quantities(units: u64) -> impl Iterator<Item = u32> {
    let mut left = units;
    iter::from_fn(move || {
        let next = left.min(STOCK_QUANTITY_MAX.into());
        left -= next;
        u32::try_from(next).ok().filter(|next| *next > 0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_delivery_is_empty_or_too_large() {
        let all = |units| quantities(units).collect::<Vec<_>>();
        assert!(all(0).is_empty());
        assert_eq!(all(STOCK_QUANTITY_MAX.into()), [STOCK_QUANTITY_MAX]);
        let most = u64::from(STOCK_QUANTITY_MAX);
        assert_eq!(
            all(2 * most + 1),
            [STOCK_QUANTITY_MAX, STOCK_QUANTITY_MAX, 1]
        );
    }
}
