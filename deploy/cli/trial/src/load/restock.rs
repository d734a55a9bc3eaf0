//! Receives as many goods as a load has sold, so that its sites have as much stock as before.

use std::{collections::BTreeMap, iter, time::Duration};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::{StockClient, Terminal, WriteError, new_request_id};
use quorate_proto::{
    ids::{ProductId, ProgramId},
    limits::STOCK_QUANTITY_MAX,
    v1::ReceiveStockRequest,
};

use super::{customers::Customers, testbed::Testbed};

/// Concurrent deliveries.
const DELIVERIES: usize = 64;

/// Time for a delivery, even if the calls of the load had less.
const DELIVERY_TIME_MIN: Duration = Duration::from_secs(30);

/// `sold`: steps by index of the site and product. A failure is logged: the load itself has succeeded.
pub(super) async fn restock(sold: &BTreeMap<(usize, ProductId), u64>, testbed: &Testbed) {
    let deliveries = sold
        .iter()
        .flat_map(|(shelf, steps)| quantities(*steps).map(move |steps| (*shelf, steps)));
    let received = stream::iter(deliveries)
        .map(|((site, product), steps)| receive(site, product, steps, testbed))
        .buffer_unordered(DELIVERIES)
        .try_collect::<()>()
        .await;
    if let Err(error) = received {
        tracing::warn!(%error, "the goods that were sold are still missing from the stock of some sites");
    }
}

async fn receive(
    site: usize,
    product: ProductId,
    steps: u32,
    testbed: &Testbed,
) -> Result<(), WriteError> {
    let id = new_request_id(&testbed.env);
    let terminal = testbed.terminal(site, site as u64);
    let Customers {
        holders, stand_ins, ..
    } = &testbed.customers;
    let request = ReceiveStockRequest {
        request_id: id.to_string(),
        product: match stand_ins {
            Some(_) => first_product(testbed.program, &terminal),
            None => product.to_string(),
        },
        decimal_quantity: holders
            .program()
            .measure(Some(product))
            .decimals
            .text(steps),
        ..Default::default()
    };
    let method = StockClient::receive_stock;
    // After a load that was too high, the gateways ask terminals to wait.
    let time_limit = testbed.time_limit.max(DELIVERY_TIME_MIN);
    terminal.write(id, request, method, time_limit).await?;
    Ok(())
}

/// What a load sells if it cannot read the program. A program that lists no products has one with its own id.
fn first_product(program: ProgramId, terminal: &Terminal) -> String {
    let mut programs = terminal.programs().into_iter();
    let found = programs.find(|it| it.id == program.as_str());
    let first = found.map(|it| {
        it.products
            .into_iter()
            .next()
            .map_or(it.id, |first| first.id)
    });
    first.unwrap_or_default()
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
