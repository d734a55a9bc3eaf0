//! Number tickets: a sale to the holder of one releases the units that were held for it.

use clap::Args;
use quorate_client::{SaleRequest, StockClient, Terminal};
use quorate_proto::{ids::RequestId, v1::ChangeHeldRequest};

use crate::{commands::goods::Goods, context::CliContext};

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct TicketArg {
    /// The customer has a number ticket: a granted sale lowers the held units by its quantity
    #[arg(long)]
    ticket: bool,
}

/// The ticket of one sale.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ticket {
    /// Derived from that of the sale, so that a repeated sale uses no second ticket.
    request_id: RequestId,
    quantity: u32,
}

impl TicketArg {
    pub(crate) fn of(self, sale_id: RequestId, sale: &SaleRequest) -> Option<Ticket> {
        // Another version of UUID: 8, which is for ids that an application derives.
        let mut bytes = sale_id.get();
        bytes[6] = bytes[6] & 0x0f | 0x80;
        bytes[15] = !bytes[15];
        self.ticket.then(|| Ticket {
            request_id: RequestId::from_bytes(bytes).expect("it has a version"),
            quantity: sale.quantity,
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
        let request = ChangeHeldRequest {
            request_id: self.request_id.to_string(),
            product: goods.product_text(),
            delta: 0_i32.saturating_sub_unsigned(self.quantity),
            ..Default::default()
        };
        let method = StockClient::change_held;
        match terminal
            .write(self.request_id, request, method, context.time_limit)
            .await
        {
            Ok(changed) => Ok(format!(
                "used up; {} still held",
                changed.stock.unwrap_or_default().held
            )),
            Err(error) => Err(format!("{} ({error})", self.advice(goods))),
        }
    }

    /// How to use it up later.
    pub(crate) fn advice(self, goods: Goods) -> String {
        let flags = goods.facts().into_iter();
        let flags: String = flags.map(|(flag, id)| format!(" --{flag} {id}")).collect();
        format!(
            "not used up yet: run `quorate stock release {}{flags} --request-id {}`",
            self.quantity, self.request_id
        )
    }
}
