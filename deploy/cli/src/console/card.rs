//! Replaces a holder's card at the help desk.

use quorate_client::AdminClient;
use quorate_common::exit::Failure;
use quorate_proto::admin::ReplaceCardRequest;
use quorate_setup::card_files;
use serde_json::{Value, json};

use super::{Desk, message};

impl Desk {
    /// Answers with a page to print. It is the only answer that repeats an ID, because a card shows it.
    pub(super) async fn replace_card(&self, request: Value) -> Result<Value, Failure> {
        let request: ReplaceCardRequest = message(request)?;
        let program = self.program(&request.program).await?;
        let id = request.citizen.clone().unwrap_or_default().number;
        let (method, time_limit) = (AdminClient::replace_card, self.context.time_limit);
        let replaced = self.operator.change(request, method, time_limit).await?;
        let card = replaced.card.unwrap_or_default();
        Ok(json!({ "page": card_files::page(&program, &id, &card)? }))
    }
}
