//! Number tickets: a sale to the holder of one releases the units that were held for it.

use clap::Args;
use quorate_client::{Order, StockQuantity, Terminal};
use quorate_common::context::CliContext;
use quorate_proto::{ids::RequestId, quantity::Amount};

use crate::counter::goods::Goods;

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct TicketArg {
    /// The customer has a number ticket: a granted sale lowers the held units by its quantity
    #[arg(long, conflicts_with_all = ["line", "or_less"])]
    ticket: bool,
}

/// The ticket of one sale.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ticket {
    /// Derived from that of the sale, so that a repeated sale uses no second ticket.
    request_id: RequestId,
    quantity: Amount,
}

impl TicketArg {
    pub(crate) fn of(self, sale_id: RequestId, order: &Order) -> Option<Ticket> {
        // Another version of UUID: 8, which is for ids that an application derives.
        let mut bytes = sale_id.get();
        bytes[6] = bytes[6] & 0x0f | 0x80;
        bytes[15] = !bytes[15];
        self.ticket.then(|| Ticket {
            request_id: RequestId::from_bytes(bytes).expect("it has a version"),
            quantity: order.all_lines()[0].quantity,
        })
    }
}

impl Ticket {
    /// Returns what was done, or what the clerk must do. The sale stands in both cases.
    pub(crate) async fn use_up(
        self,
        goods: Goods,
        terminal: &Terminal,
        context: &CliContext,
    ) -> Result<String, String> {
        let product = goods.product.ok_or_else(|| self.advice(goods))?;
        let delta = -StockQuantity::from(self.quantity);
        match terminal
            .change_held(self.request_id, product, delta, context.time_limit)
            .await
        {
            Ok(changed) => {
                let stock = changed.stock.unwrap_or_default();
                let held = stock
                    .decimal
                    .map_or_else(|| stock.held.to_string(), |it| it.held);
                Ok(format!("used up; {held} still held"))
            }
            Err(error) => Err(format!("{} ({error})", self.advice(goods))),
        }
    }

    /// How to use it up later.
    pub(crate) fn advice(self, goods: Goods) -> String {
        let flags = goods.ids();
        let flags: String = flags.map(|(flag, id)| format!(" --{flag} {id}")).collect();
        format!(
            "not used up yet: run `quorate stock release {}{flags} --request-id {}`",
            self.quantity, self.request_id
        )
    }
}
