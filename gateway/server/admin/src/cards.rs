//! Issues and replaces cards. Each holder's row is read from its shard, and no card is stored.

use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_gateway_access::methods::actions;
use quorate_gateway_access::{
    auth::{Printed, take_id},
    errors,
};
use quorate_gateway_api::{
    parse,
    service::{
        Shared,
        cards::{copy, ensure_issuable},
    },
};
use quorate_link::ClearId;
use quorate_proto::{
    admin::{
        BlockCardsRequest, BlockCardsResponse, IssueCardsRequest, IssueCardsResponse, IssuedCard,
        ReplaceCardRequest, ReplaceCardResponse,
    },
    desk::DeskAction,
    program::Program,
    status::{ErrorReason, reason_of, to_status},
};
use tonic::Status;

use super::{Unrecorded, desk::Work, holder, subject};
use crate::limits;

/// Takes the IDs out of a request; see [`take_id`].
pub(super) fn take_ids(request: &mut IssueCardsRequest) -> Vec<ClearId> {
    let holders = std::mem::take(&mut request.holders).into_iter();
    holders.filter_map(|id| take_id(&mut Some(id))).collect()
}

pub(super) async fn issue(
    shared: &Shared,
    ids: Vec<ClearId>,
    request: IssueCardsRequest,
    call: Unrecorded,
) -> Result<IssueCardsResponse, Status> {
    let program = &*request.program;
    let deadline = call.admitted.deadline;
    if ids.len() > limits::CARDS_PER_REQUEST_MAX {
        let most = limits::CARDS_PER_REQUEST_MAX;
        let why = format!("at most {most} cards can be issued at once");
        return Err(errors::invalid("holders", why));
    }
    if ids.len() != 1 {
        // A holder at a desk does not wait, but a print run can.
        shared.admission.ensure_not_busy()?;
    }
    let mut holders = Vec::new();
    for id in &ids {
        holders.extend(
            shared
                .person(Some(copy(id)), program, deadline)
                .await
                .as_ref()
                .map(subject),
        );
    }
    let (action, audited) = match &holders[..] {
        [only] if ids.len() == 1 => (DeskAction::Card, only.clone()),
        _ => (
            DeskAction::PrintedCard,
            format!("program {program}, holders: {}", ids.len()),
        ),
    };
    let admitted = call.record(shared, &audited).await?;
    let map = shared.shard_map(deadline).await?;
    let program = parse::program(&map, program)?;
    ensure_issuable(shared, program)?;
    let (count, all) = (holders.len() as u32, holders.concat());
    let work = Work {
        count,
        ..Work::new(action, &all)
    };
    work.begin(shared, &admitted).await?;
    if ids.len() > 1 {
        admitted
            .record_each(shared, actions::ISSUE_CARDS, &holders)
            .await?;
    }
    let cards = ids
        .into_iter()
        .map(|id| answer(shared, program, id, deadline));
    let cards: Vec<_> = cards.collect();
    let cards = stream::iter(cards).buffered(limits::CARDS_ISSUED_AT_ONCE);
    Ok(IssueCardsResponse {
        cards: cards.try_collect().await?,
    })
}

/// Blocks a holder's cards, and issues the next. Whatever would stop the second step is checked before the first.
pub(super) async fn replace(
    shared: &Shared,
    id: Option<ClearId>,
    request: ReplaceCardRequest,
    call: Unrecorded,
) -> Result<ReplaceCardResponse, Status> {
    let deadline = call.admitted.deadline;
    let person = shared.person(id.as_ref().map(copy), &request.program, deadline);
    let person = person.await?;
    person.refuse_mistyped()?;
    let Some(id) = id.filter(|_| person.card_serial.is_none()) else {
        let why =
            "a card is replaced only for the holder's ID, because a thief could show the card";
        return Err(errors::plain(ErrorReason::InvalidCitizenId, why));
    };
    // With 0, a request that arrives twice would block the new card.
    if request.below_serial == 0 {
        let why = "it is one more than the serial of the holder's row";
        return Err(errors::invalid("below_serial", why));
    }
    let map = shared.shard_map(deadline).await?;
    let program = parse::program(&map, &request.program)?;
    ensure_issuable(shared, program)?;

    // Counted first, so that the log shows no block that a guard has stopped.
    let new_card = format!("{}, serial {}", subject(&person), request.below_serial);
    Work::new(DeskAction::Card, &new_card)
        .begin(shared, &call.admitted)
        .await?;

    // The log has the same entries as for two calls, so a search for either action finds every card.
    let (holder, admitted) = (subject(&person), call.admitted);
    let blocked = format!("{holder}: {}", request.reason);
    admitted
        .record_as(shared, actions::BLOCK_CARDS, &blocked)
        .await?;
    admitted
        .record_as(shared, actions::ISSUE_CARDS, &holder)
        .await?;
    let block = BlockCardsRequest {
        citizen: None,
        program: request.program,
        below_serial: request.below_serial,
        reason: request.reason,
    };
    let blocked = holder::block_cards(shared, &person, &block, &admitted).await?;
    let issued = card(shared, program, id, deadline)
        .await
        .map_err(|status| {
            // Any other error would say that nothing was done.
            let why = format!(
                "the cards are blocked, but none was issued: {}",
                status.message()
            );
            to_status(ErrorReason::OutcomeUnknown, why, &[], None)
        })?;
    Ok(ReplaceCardResponse {
        row: blocked.row,
        card: Some(issued),
    })
}

/// The card, or what is wrong with the ID. An error is not the fault of the ID.
async fn answer(
    shared: &Shared,
    program: &Program,
    id: ClearId,
    deadline: Duration,
) -> Result<IssuedCard, Status> {
    match card(shared, program, id, deadline).await {
        Err(status) if reason_of(&status) == Some(ErrorReason::InvalidCitizenId) => {
            Ok(IssuedCard {
                error: status.message().to_owned(),
                ..IssuedCard::default()
            })
        }
        card => card,
    }
}

async fn card(
    shared: &Shared,
    program: &Program,
    id: ClearId,
    deadline: Duration,
) -> Result<IssuedCard, Status> {
    let person = shared
        .person(Some(copy(&id)), program.id().as_str(), deadline)
        .await?;
    person.refuse_mistyped()?;
    let found = holder::find(shared, &person, deadline).await?.answer;
    let row = found.row.unwrap_or_default();
    // Otherwise a thief could exchange a stolen card for a valid one.
    if person.card_serial.is_some_and(|it| it < row.card_serial) {
        let why = "this card is blocked: a new one is issued only for the holder's ID";
        return Err(errors::plain(ErrorReason::InvalidCitizenId, why));
    }
    let printed = Printed {
        class: found.class,
        members: row
            .entitlement
            .members_on(super::register::day(program, found.now_ms)),
        // A card above the row has replaced one whose block is lost, and that one must not be printed again.
        serial: row.card_serial.max(person.card_serial.unwrap_or(0)),
    };
    Ok(IssuedCard {
        text: shared.auth.issue_card(id, program, printed)?.to_text(),
        serial: printed.serial,
        class: printed.class.to_string(),
        members: printed.members.into(),
        error: String::new(),
    })
}

pub(super) async fn block(
    shared: &Shared,
    id: Option<ClearId>,
    request: BlockCardsRequest,
    call: Unrecorded,
) -> Result<BlockCardsResponse, Status> {
    let person = &call.person(shared, id, &request.program).await?;
    let about = format!("{}: {}", subject(person), request.reason);
    let admitted = call.record(shared, &about).await?;
    holder::block_cards(shared, person, &request, &admitted).await
}
