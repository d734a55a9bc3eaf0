//! Finds what a repaired shard lacks of the sales of a replica that was given up (`docs/internals/adr/0031`). Writes nothing.
//!
//! The result consists of ordinary commands: a late slip, a settlement, a void. So no replica has to decide anything new.
//!
//! Invariant: the result depends only on the kept sale and the holder's record. After any of its commands, or after a terminal
//! has sent the same, a new comparison yields what is still missing.

use std::{num::NonZeroU32, rc::Rc};

use quorate_proto::{
    command::{CommandBody, RecordSlip, ReviewLargeSale, SettleSale, VoidSale},
    id_scheme::IdScheme,
    ids::{ClusterVersion, DeviceId, PepperEpoch, RequestId, ShardId},
    mending::{KeptSale, Mending},
    outcome::CommandErrorKind,
    pepper::PepperName,
    query::Page,
    sale::{
        Claims, Confirmation, Correction, DenialReason, Goods, Proxy, Sale, SaleKind, SaleRequest,
        Terms, VoidBy,
    },
};

use crate::{
    codec::{self, Stored},
    error::CoreError,
    keys::{self, StateKind},
    ledger::{
        errors::{Undecided, is_set_aside, unknown_program},
        facts::ShardMeta,
        holder::{
            account::{Account, RequestUse},
            earlier::Then,
            pepper,
            record::CitizenRecord,
        },
        rows::{self, KnownProgram},
        sales::{decide, kept_slip::UnconfirmedSlip, slip},
        sites::books::BookNotes,
        step::Step,
    },
    limits,
    state::{Overlay, StateReader},
};

const OTHER_PEPPER: &str = "the pepper was replaced, and the holder cannot be found without the ID";
const NOT_COPIED: &str =
    "the pepper was replaced: it can be recorded after the holder's next check or sale";
const UNSETTLED: &str =
    "a pump may still send what it has handed over; after 24 hours it is recorded in full";

/// The notes by which two histories of a shard are compared; `None` before cluster version 7.
///
/// # Errors
/// The state cannot be read, or is damaged.
pub fn book_notes(state: &dyn StateReader, shard: ShardId) -> Result<Option<BookNotes>, CoreError> {
    BookNotes::load(state, shard, &rows::facts(state, shard)?)
}

/// The sales that were recorded, settled or undone at `since_ms` or later, among the next rows of a shard's holders. `after`:
/// [`Page::next`] of the previous page. Denials and slips that await confirmation are no sales.
///
/// # Errors
/// The state cannot be read, or is damaged.
pub fn changed_sales(
    state: &dyn StateReader,
    shard: ShardId,
    since_ms: i64,
    after: &[u8],
) -> Result<Page<KeptSale>, CoreError> {
    let facts = rows::facts(state, shard)?;
    let holders = facts.range.map(keys::data_range);
    let page = pepper::page(state, holders, after, limits::CHANGED_ROWS_SCANNED)?;
    let mut changed = Vec::new();
    for (key, value) in page.rows {
        let sales = match StateKind::of(&key) {
            Some(StateKind::Citizen) => {
                codec::decode_for_query(&value).map(|record: CitizenRecord| record.sales)
            }
            Some(StateKind::OlderSale) => codec::decode_for_query(&value).map(|sale| vec![sale]),
            _ => continue,
        };
        let sales = sales.map_err(|fault| rows::damaged(&key, fault))?;
        let names = keys::citizen_of(&key).zip(keys::program_of_citizen_key(&key));
        let Some((citizen, program)) = names else {
            continue;
        };
        // The original of an unchanged copy is under the previous pepper.
        let is_own =
            |it: &Sale| it.was_sold_here() || it.was_voided_here() || it.was_settled_here();
        let kept = sales.into_iter().filter(is_own).map(|sale| KeptSale {
            citizen,
            program,
            pepper: pepper_of(&facts, citizen.epoch()),
            sale,
        });
        changed.extend(kept.filter(|it| it.changed_ms() >= since_ms));
    }
    Ok(Page {
        rows: changed,
        next: page.next,
    })
}

/// What a shard lacks of each sale, as of `now_ms`, Unix milliseconds. `None`: it does not own them all, or waits for its rows.
///
/// # Errors
/// The state cannot be read, or is damaged.
pub fn mendings(
    state: &dyn StateReader,
    shard: ShardId,
    sales: &[KeptSale],
    now_ms: i64,
) -> Result<Option<Vec<Mending>>, CoreError> {
    let mut unwritten = Overlay::new(state);
    let mut step = Step::new(&mut unwritten, shard, ClusterVersion::FIRST, now_ms)?;
    let owns_all = sales
        .iter()
        .all(|it| step.facts.owns(it.citizen.position()));
    if !owns_all || step.facts.is_refilling() || step.facts.is_being_restored() {
        return Ok(None);
    }
    let each = sales.iter().map(|kept| match mending(&mut step, kept) {
        Ok(mending) => Ok(mending),
        Err(Undecided::Refused(error)) if error.kind == CommandErrorKind::NotCopied => {
            Ok(Mending::Blocked(NOT_COPIED.to_owned()))
        }
        Err(Undecided::Refused(error)) => Ok(Mending::Blocked(error.detail)),
        Err(Undecided::Failed(CoreError::BadRecord { .. })) => {
            Ok(Mending::Blocked(is_set_aside().detail))
        }
        Err(Undecided::Failed(error)) => Err(error),
    });
    each.collect::<Result<_, _>>().map(Some)
}

fn mending(step: &mut Step<'_, '_>, kept: &KeptSale) -> Result<Mending, Undecided> {
    let known = step.program_or_removed(&kept.program)?;
    let kept_ms = known
        .as_ref()
        .map_or(limits::DELETION_MS, |it| it.program.horizons().sales_ms);
    let (epoch, peppers) = (kept.citizen.epoch(), step.facts.peppers);
    let is_erased = kept.changed_ms() <= step.trusted_ms() - kept_ms
        || known.as_ref().is_some_and(|it| it.program.is_removed())
        || peppers.is_some_and(|it| epoch < it.oldest_epoch());
    if is_erased {
        return Ok(Mending::Nothing);
    }
    let known = known.ok_or_else(|| unknown_program(&kept.program))?;
    let is_current = epoch == pepper::current_epoch(&step.facts);
    if epoch > PepperEpoch::FIRST && kept.pepper != pepper_of(&step.facts, epoch) {
        return Ok(Mending::Blocked(OTHER_PEPPER.to_owned()));
    }
    if is_current {
        step.check_person(&kept.citizen, &kept.program)?;
    }
    let sale = &kept.sale;
    let settlement = sale.settlement().map(|it| it.request_id);
    let ids = [
        Some(sale.request_id),
        settlement,
        sale.void().map(|it| it.request_id),
    ];
    let ids: Vec<RequestId> = ids.into_iter().flatten().collect();
    let account = step.account(keys::citizen(&kept.citizen, &kept.program), &known, &ids)?;
    let comparison = Comparison {
        step,
        known: &known,
        account: &account,
        kept,
        recorded: (account.stored_sale(sale.request_id)).map(|at| &account.record.sales[at]),
    };
    Ok(match comparison.mending()? {
        // A frozen record can be compared, but not changed.
        Mending::Steps(_) | Mending::Blocked(_) if !is_current => {
            Mending::Blocked(OTHER_PEPPER.to_owned())
        }
        mending => mending,
    })
}

/// A kept sale beside its holder's record in the repaired shard.
struct Comparison<'c, 's, 'v> {
    step: &'c Step<'s, 'v>,
    known: &'c Rc<KnownProgram>,
    account: &'c Account,
    kept: &'c KeptSale,
    /// The record's sale with the same request id.
    recorded: Option<&'c Sale>,
}

impl Comparison<'_, '_, '_> {
    fn mending(&self) -> Result<Mending, Undecided> {
        let sale = &self.kept.sale;
        let (settlement, void) = (self.settlement(), self.void());
        let row = keys::unconfirmed_slip(&self.account.key, sale.request_id);
        let unconfirmed: Option<UnconfirmedSlip> = rows::load(&*self.step.overlay, &row)?;
        if unconfirmed.as_ref().is_some_and(|it| it.rejected.is_none()) {
            return self.review(void.is_some());
        }
        let is_on_paper = sale.kind == SaleKind::Paper || self.settling_slip().is_some();
        let needs_slip = match self.recorded {
            Some(recorded) => is_on_paper && recorded.is_unsettled() && unconfirmed.is_none(),
            None if unconfirmed.is_some() || self.was_denied_later() => {
                return Ok(Mending::Nothing);
            }
            None => true,
        };
        // As a paper sale, it could no longer be settled by the pump's slip.
        let may_be_settled = self.step.now_ms <= sale.sold_at_ms + limits::SETTLE_MS_MAX;
        if needs_slip && sale.is_unsettled() && void.is_none() && may_be_settled {
            return Ok(Mending::Blocked(UNSETTLED.to_owned()));
        }
        if !needs_slip && settlement.is_none() && void.is_none() {
            return Ok(Mending::Nothing);
        }
        let slip = self.slip()?;
        let claims = slip.sale.claims;
        let steps = [
            needs_slip.then_some(CommandBody::RecordLateSlip(slip)),
            settlement.map(|it| CommandBody::SettleSale(SettleSale { claims, ..it })),
            void.map(|it| CommandBody::VoidSale(VoidSale { claims, ..it })),
        ];
        Ok(Mending::Steps(steps.into_iter().flatten().collect()))
    }

    /// A terminal repeats a request only if it has no answer, so the clerk has seen this denial and not the grant.
    fn was_denied_later(&self) -> bool {
        let sale = &self.kept.sale;
        let Some(RequestUse::Denial { index }) = self.account.use_of(sale.request_id) else {
            return false;
        };
        sale.kind == SaleKind::Online
            && self.settling_slip().is_none()
            && self.account.record.denials[index].decided_at_ms > sale.recorded_at_ms
    }

    /// Repeats an operator's decision about a slip that awaits one here. Without any, the ledger lacks nothing.
    fn review(&self, is_undone: bool) -> Result<Mending, Undecided> {
        let (confirmed, by) = match &self.kept.sale.confirmation {
            _ if is_undone => (false, correction()),
            Some(Confirmation::Given(by)) => (true, by.clone()),
            Some(Confirmation::Awaited) | None => return Ok(Mending::Nothing),
        };
        let review = ReviewLargeSale {
            request_id: self.kept.sale.request_id,
            citizen: self.kept.citizen,
            program: self.kept.program,
            confirmed,
            by,
            claims: self.slip()?.sale.claims,
            original: None,
        };
        Ok(Mending::Steps(vec![CommandBody::ReviewLargeSale(review)]))
    }

    /// The quantity of the slip that has settled the kept sale. It may be larger than the grant.
    fn settling_slip(&self) -> Option<NonZeroU32> {
        let sale = &self.kept.sale;
        let settlement = sale
            .settlement()
            .filter(|it| it.request_id == sale.request_id)?;
        NonZeroU32::new(*settlement.quantities.first()?)
    }

    /// The settlement that the record lacks. It keeps its request id if it can, so that the terminal's own is a repetition.
    fn settlement(&self) -> Option<SettleSale> {
        let sale = &self.kept.sale;
        let first = sale
            .settlement()
            .filter(|_| self.settling_slip().is_none())?;
        let mut is_late = false;
        if let Some(recorded) = self.recorded {
            let lines = || recorded.lines().zip(&first.quantities);
            // A terminal whose settlement was refused has sent a slip with what it has handed over.
            let is_needed = recorded.is_unsettled() || lines().any(|(it, kept)| *kept < it.granted);
            let is_open = recorded.settlement().is_none() && recorded.void().is_none();
            if !is_needed || !is_open || lines().any(|(it, kept)| *kept > it.granted) {
                return None;
            }
            is_late = self.step.now_ms - recorded.recorded_at_ms > limits::SETTLE_MS_MAX;
        }
        let original = (!is_late).then_some((first.request_id, &first.by));
        let (request_id, by) = self.request(original, *b"sett");
        let first_product = self.known.program.first_product();
        let lines = sale
            .lines()
            .map(|it| (it.product.unwrap_or(first_product), it.kept));
        Some(SettleSale {
            request_id,
            citizen: self.kept.citizen,
            program: self.kept.program,
            sale_request_id: sale.request_id,
            by,
            claims: Claims::default(),
            lines: lines.collect(),
        })
    }

    /// The void that the record lacks: that of the kept sale, or one that the site has sent here while the sale was missing.
    fn void(&self) -> Option<VoidSale> {
        let sale = &self.kept.sale;
        let mut early = self.account.record.early_voids.iter().flatten();
        // The sale was recorded in spite of an attempt before it.
        let is_undone_here = early.any(|it| {
            (it.sale_request_id, it.site_code) == (sale.request_id, sale.site.code)
                && it.decided_at_ms > sale.recorded_at_ms
        });
        let is_wanted = sale.void().is_some() || is_undone_here;
        if !is_wanted || self.recorded.is_some_and(|it| it.void().is_some()) {
            return None;
        }
        let original = sale.void().map(|it| (it.request_id, &it.by));
        let (request_id, by) = self.request(original, *b"void");
        Some(VoidSale {
            request_id,
            citizen: self.kept.citizen,
            program: self.kept.program,
            sale_request_id: sale.request_id,
            by,
            claims: Claims::default(),
        })
    }

    /// The original request, unless the record has refused it, such as for being late. Otherwise an operator's correction, whose
    /// id follows from that of the sale.
    fn request(&self, original: Option<(RequestId, &VoidBy)>, tag: [u8; 4]) -> (RequestId, VoidBy) {
        if let Some((id, by)) = original.filter(|(id, _)| self.account.use_of(*id).is_none()) {
            return (id, by.clone());
        }
        let sale = self.kept.sale.request_id;
        let mut bytes = sale.get();
        for (byte, tag) in bytes[9..].iter_mut().zip(tag) {
            *byte ^= tag;
        }
        let id = RequestId::from_bytes(bytes).unwrap_or(sale);
        (id, VoidBy::Administrator(correction()))
    }

    /// The kept sale as a slip. A sale does not store what the ID said, on which amounts and days can depend. So the slip gets the
    /// first claims under which it is judged as the sale was. They are not stored either.
    fn slip(&self) -> Result<RecordSlip, Undecided> {
        let (step, sale, program) = (self.step, &self.kept.sale, &self.known.program);
        let then = Then::at(step, self.known, &self.account.record, sale.sold_at_ms)?;
        let mut schemes = IdScheme::ALL.into_iter();
        let terms = program.is_extended().then(|| Terms {
            more: sale.more().to_vec(),
            or_less: false,
            exception: sale.exception(),
            card_serial: program.cards().map(|_| then.row.card_serial),
        });
        let request = SaleRequest {
            citizen: self.kept.citizen,
            program: self.kept.program,
            goods: Goods {
                quantity: self.settling_slip().unwrap_or(sale.goods.quantity),
                ..sale.goods
            },
            site: sale.site,
            claims: Claims::default(),
            proxy: sale.proxy_ground.map(|ground| Proxy {
                ground,
                buyer: None,
            }),
            site_suspended: sale.irregularity == Some(DenialReason::SiteSuspended),
            id_scheme: (schemes.find(|it| program.accepts(*it))).unwrap_or(IdScheme::Defined),
            id_mismatch: false,
            terms: terms.map(Box::new),
        };
        let mut slip = RecordSlip {
            request_id: sale.request_id,
            sale: decide::recorded(program, &request)?,
            sold_at_ms: sale.dated_ms(),
            device_id: DeviceId::parse("repair").expect("it is a valid id"),
            sequence: 1,
            answered_at_ms: None,
        };
        let mut with_same_limit = None;
        for claims in possible_claims(step.now_ms) {
            slip.sale.claims = claims;
            let judged =
                slip::recorded(step, (&slip, &then), step.now_ms, self.account, self.known)?;
            if (judged.limit, judged.irregularity) == (sale.limit, sale.irregularity) {
                return Ok(slip);
            }
            if judged.limit == sale.limit && judged.irregularity.is_none() {
                with_same_limit.get_or_insert(claims);
            }
        }
        slip.sale.claims = with_same_limit.unwrap_or_default();
        Ok(slip)
    }
}

/// No claims, then each last digit, then each year of birth.
fn possible_claims(now_ms: i64) -> impl Iterator<Item = Claims> {
    let this_year = u16::try_from(1970 + now_ms / (365 * limits::DAY_MS)).unwrap_or(0);
    let years = (this_year.saturating_sub(limits::AGE_YEARS_MAX)..=this_year).rev();
    let digits = (0..10).map(|digit| (None, Some(digit)));
    let all = [(None, None)].into_iter().chain(digits);
    all.chain(years.map(|year| (Some(year), None)))
        .map(|(birth_year, id_digit)| Claims {
            birth_year,
            id_digit,
        })
}

/// The same for every operator, so that a repeated command is a repetition. The audit log says who has run it.
fn correction() -> Correction {
    Correction {
        case_number: "repair".to_owned(),
        reason: "a repair had lost this sale or its correction".to_owned(),
        operator: "mend-repair".to_owned(),
    }
}

fn pepper_of(facts: &ShardMeta, epoch: PepperEpoch) -> Option<PepperName> {
    let peppers = facts.peppers?;
    let previous = peppers.previous.filter(|_| epoch == peppers.oldest_epoch());
    let current = (epoch == peppers.epoch).then_some(peppers.current);
    current.or(previous.map(|it| it.name))
}

impl Stored for KeptSale {
    const NAME: &'static str = "kept sale";
}
