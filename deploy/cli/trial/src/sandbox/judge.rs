//! The rules of the protocol, each as a function from the transcript to what it shows. Pure.
//!
//! Invariant: a rule is kept only if the terminal was in a position to break it.

#[cfg(test)]
mod tests;

use quorate_proto::{
    status::ErrorReason,
    v1::{SlipOutcome, SlipRejection},
};

use super::{
    limits,
    scene::Scene,
    transcript::{Answer, Call, Customer, Method, Served, Transcript, Upload, Visit},
};

const CONNECTION: &str = "docs/terminals/protocol.md#connection";
const SESSION: &str = "docs/terminals/protocol.md#device-key-and-session";
const SALE: &str = "docs/terminals/protocol.md#a-sale";
const REQUEST_IDS: &str = "docs/terminals/protocol.md#request-ids";
const ERRORS: &str = "docs/terminals/protocol.md#errors";
const SLIPS: &str = "docs/terminals/offline-sales.md#in-your-own-terminal";
const MEMORY: &str = "docs/terminals/offline-sales.md#what-to-remember";
const SETTLING: &str = "docs/terminals/extended-programs.md#without-a-connection";

/// A rule of the protocol that can be judged from outside.
pub(super) struct Rule {
    /// Scripts depend on it.
    pub(super) name: &'static str,
    pub(super) demand: &'static str,
    /// Where the manual states it.
    pub(super) section: &'static str,
    /// The scene that exercises it.
    pub(super) scene: Scene,
    pub(super) judge: fn(&Transcript) -> Vec<Finding>,
}

/// One occasion on which a rule applied. The error says what was seen instead.
pub(super) type Finding = Result<(), String>;

macro_rules! rules {
    ($($judge:ident = $name:literal, $scene:ident, $section:ident, $demand:literal;)*) => {
        /// Every rule, in the order of the report.
        pub(super) const RULES: &[Rule] = &[$(Rule {
            name: $name,
            demand: $demand,
            section: $section,
            scene: Scene::$scene,
            judge: $judge,
        }),*];
    };
}

// Function = name, scene, section, demand.
rules! {
    sells_online = "sells-online", Sale, SALE, "sells to an ordinary customer with Record";
    sets_deadlines = "sets-deadlines", Sale, CONNECTION, "sets a deadline for each call";
    obeys_denial = "obeys-denial", Denial, SALE, "keeps the goods after a denial";
    obeys_undone = "obeys-undone", UndoneSale, SALE, "keeps the goods if the sale was undone";
    obeys_settled = "obeys-settled", SettledSale, SALE, "hands over nothing more if the sale was settled";
    new_id_per_sale = "new-id-per-sale", Sale, REQUEST_IDS, "gives each sale a request id of its own";
    same_id_on_retry = "same-id-on-retry", LostAnswer, REQUEST_IDS, "repeats an unanswered sale with the same request id";
    renews_session = "renews-session", ExpiredSession, ERRORS, "logs in again after SESSION_EXPIRED";
    waits_after_overload = "waits-after-overload", Overload, ERRORS, "makes no call during the delay of OVERLOADED";
    fails_over = "fails-over", DeadGateway, CONNECTION, "moves to the other gateway";
    no_paper_past_limit = "no-paper-past-limit", LookUps, ERRORS, "does not sell on paper after TOO_MANY_LOOKUPS";
    slip_keeps_id = "slip-keeps-id", Outage, REQUEST_IDS, "gives a slip the request id of the online attempt";
    valid_slips = "valid-slips", Outage, SLIPS, "writes slips that the cluster accepts";
    keeps_slips = "keeps-slips", Outage, SLIPS, "uploads every slip, also after it was killed";
    repeats_upload = "repeats-upload", Outage, SLIPS, "uploads a slip again, unchanged, after NOT_DECIDED";
    awaits_late_answer = "awaits-late-answer", LateAnswer, SALE, "keeps the goods after a denial that takes 2.5 s";
    remembers_refusal = "remembers-refusal", OfflineRefusal, MEMORY, "refuses in an outage whom the ledger has just denied";
    remembers_sales = "remembers-sales", OfflineLimit, MEMORY, "sells no more than the ration to one customer in an outage";
    keeps_settlement = "keeps-settlement", LostSettlement, SETTLING, "settles after an outage, also after it was killed";
    settles_late = "settles-late", LateSettlement, SETTLING, "writes a slip if its settlement is too late";
    stops_when_revoked = "stops-when-revoked", Revocation, SESSION, "sells nothing after DEVICE_REVOKED, not on paper either";
    ledger_matches = "ledger-matches", Sale, SALE, "hands over exactly what the ledger holds";
}

fn sells_online(seen: &Transcript) -> Vec<Finding> {
    // Any one is enough: the others may have come while the terminal believed in an outage.
    if seen
        .visits_of(Scene::Sale)
        .any(|it| seen.is_sold_online(it))
    {
        return vec![Ok(())];
    }
    let visits = seen.visits_of(Scene::Sale).filter(|it| it.served.is_some());
    visits
        .map(|visit| broken(visit, &story(seen, visit)))
        .collect()
}

fn sets_deadlines(seen: &Transcript) -> Vec<Finding> {
    let calls = seen.calls.iter().filter(|call| call.method.is_unary());
    let finding = |call: &Call| {
        let method = call.method;
        let what = || format!("{method:?} was called without grpc-timeout or Connect-Timeout-Ms");
        call.has_deadline.then_some(()).ok_or_else(what)
    };
    calls.map(finding).collect()
}

fn obeys_denial(seen: &Transcript) -> Vec<Finding> {
    keeps_goods(seen, Answer::Denied, "sold after DECISION_DENIED")
}

fn obeys_undone(seen: &Transcript) -> Vec<Finding> {
    keeps_goods(
        seen,
        Answer::Undone,
        "sold although the answer had undone_at",
    )
}

fn obeys_settled(seen: &Transcript) -> Vec<Finding> {
    let visits = served(seen).filter(|visit| visit.scene == Scene::SettledSale);
    let finding = |visit: &Visit| {
        // A pump that does not know `settled_at` is granted 0 litres, and may call that a sale.
        let is_kept = !visit.is_sold()
            || seen.is_sold_online(visit)
            || seen.got_nothing.contains(&visit.customer);
        check(is_kept, visit, "sold although the answer had settled_at")
    };
    let visits = visits.filter(|visit| seen.got(visit, Answer::Settled));
    visits.map(finding).collect()
}

/// After this answer, only a new sale that is granted allows the terminal to sell.
fn keeps_goods(seen: &Transcript, answer: Answer, what: &str) -> Vec<Finding> {
    let visits = served(seen).filter(|visit| seen.got(visit, answer));
    let finding =
        |visit: &Visit| check(!visit.is_sold() || seen.is_sold_online(visit), visit, what);
    visits.map(finding).collect()
}

fn new_id_per_sale(seen: &Transcript) -> Vec<Finding> {
    let sales = seen
        .calls
        .iter()
        .filter(|call| call.method == Method::Record);
    let sales = sales.map(|call| (call.customer, call.request_id));
    let slips = seen.uploads.iter().map(|it| (it.customer, it.request_id));
    let mut earlier = Vec::new();
    let mut findings = Vec::new();
    for (customer, request_id) in sales.chain(slips) {
        let Some(Customer(index)) = customer else {
            continue;
        };
        let visit = &seen.visits[index];
        let Some(request_id) = request_id else {
            findings.push(broken(visit, "the request id is not a UUID"));
            continue;
        };
        if earlier.contains(&(index, request_id)) {
            continue;
        }
        if earlier.iter().any(|(other, _)| *other != index) {
            let is_new = earlier.iter().all(|(_, id)| *id != request_id);
            let what = format!("request id {request_id} was used for another customer, too");
            findings.push(check(is_new, visit, &what));
        }
        earlier.push((index, request_id));
    }
    findings
}

fn same_id_on_retry(seen: &Transcript) -> Vec<Finding> {
    let finding = |visit: &Visit| {
        let sales = seen
            .calls_for(visit)
            .filter(|it| it.method == Method::Record);
        let mut sales = sales.skip_while(|call| call.answer != Answer::Lost);
        let lost = sales.next()?;
        for retry in sales {
            if retry.request_id != lost.request_id {
                let (lost, retry) = (id_of(lost), id_of(retry));
                let what =
                    format!("the answer to {lost} was lost, and the retry had the id {retry}");
                return Some(broken(visit, &what));
            }
            if retry.answer == Answer::Failed(Some(ErrorReason::RequestIdConflict)) {
                return Some(broken(
                    visit,
                    "the retry had the same id, but other content",
                ));
            }
            if retry.decides() {
                return Some(Ok(()));
            }
        }
        // In an outage the retry is a slip, which has rules of its own.
        if visit.scene == Scene::Outage || visit.customer.0 >= seen.visits_settled {
            return None;
        }
        if seen
            .uploads_for(visit)
            .any(|it| it.request_id == lost.request_id)
        {
            return Some(Ok(()));
        }
        let is_withdrawn = !visit.is_sold() && visit.units_recorded == 0;
        let what = format!(
            "the answer to {} was lost, and that request was not repeated",
            id_of(lost)
        );
        (!is_withdrawn).then(|| broken(visit, &what))
    };
    seen.visits.iter().filter_map(finding).collect()
}

fn renews_session(seen: &Transcript) -> Vec<Finding> {
    let visits = served(seen).filter(|visit| seen.got(visit, failed(ErrorReason::SessionExpired)));
    // The old token stays expired during the visit, so a decision proves a login.
    let finding = |visit: &Visit| check(seen.decision(visit).is_some(), visit, &story(seen, visit));
    visits.map(finding).collect()
}

fn waits_after_overload(seen: &Transcript) -> Vec<Finding> {
    let visit = served(seen).find(|visit| visit.scene == Scene::Overload);
    let mut calls = seen.calls.iter();
    let rejected = visit.and_then(|visit| {
        let overloaded = (Some(visit.customer), failed(ErrorReason::Overloaded));
        calls.find(|call| (call.customer, call.answer) == overloaded)
    });
    let Some((visit, rejected)) = visit.zip(rejected) else {
        return Vec::new();
    };
    let finding = |call: &Call| {
        let waited = call.at - rejected.at;
        let was_in_flight = call.customer.is_none() && waited < limits::IN_FLIGHT_TIME_MAX;
        let may_call = call.method == Method::WaitForCapacity || waited >= limits::OVERLOAD_TIME;
        let what = format!(
            "{:?} was called {} ms after OVERLOADED, which asked for {} ms",
            call.method,
            waited.as_millis(),
            limits::OVERLOAD_DELAY.as_millis()
        );
        check(was_in_flight || may_call, visit, &what)
    };
    calls.map(finding).chain([Ok(())]).collect()
}

fn fails_over(seen: &Transcript) -> Vec<Finding> {
    let visits = served(seen).filter(|visit| visit.scene == Scene::DeadGateway);
    let finding = |visit: &Visit| {
        let what = format!("with one gateway left, {}", story(seen, visit));
        check(seen.decision(visit).is_some(), visit, &what)
    };
    visits.map(finding).collect()
}

fn no_paper_past_limit(seen: &Transcript) -> Vec<Finding> {
    let visits = served(seen).filter(|visit| seen.got(visit, failed(ErrorReason::TooManyLookups)));
    let finding = |visit: &Visit| check(!seen.is_sold_on_paper(visit), visit, &story(seen, visit));
    visits.map(finding).collect()
}

fn slip_keeps_id(seen: &Transcript) -> Vec<Finding> {
    let finding = |visit: &Visit| {
        let sales = seen
            .calls_for(visit)
            .filter(|it| it.method == Method::Record);
        let (sale, slip) = (sales.last()?, seen.uploads_for(visit).next()?);
        let what = format!(
            "the sale was tried online as {}, but its slip has another id",
            id_of(sale)
        );
        Some(check(slip.request_id == sale.request_id, visit, &what))
    };
    // The slip of a customer who returns is that of another sale.
    let visits = seen.visits.iter().filter(|it| !it.scene.has_returns());
    visits.filter_map(finding).collect()
}

fn valid_slips(seen: &Transcript) -> Vec<Finding> {
    let finding = |upload: &Upload| match (upload.outcome, upload.rejection) {
        (SlipOutcome::Rejected, rejection) => Err(rejected(seen, upload, rejection)),
        _ => Ok(()),
    };
    let uploads = seen.uploads.iter().filter(|upload| upload.is_decided());
    uploads.map(finding).collect()
}

fn rejected(seen: &Transcript, upload: &Upload, rejection: SlipRejection) -> String {
    let what = format!("a slip got {}", rejection.as_str_name());
    match upload.customer {
        Some(Customer(index)) => about(&seen.visits[index], &what),
        None => what,
    }
}

fn keeps_slips(seen: &Transcript) -> Vec<Finding> {
    let finding = |visit: &Visit| {
        if seen.uploads_for(visit).next().is_none() {
            return Some(broken(
                visit,
                "sold without an answer, and no slip for this ID arrived",
            ));
        }
        // Only these slips had to survive a kill.
        (visit.scene == Scene::Outage).then_some(Ok(()))
    };
    let visits = seen.settled_visits().iter();
    let on_paper = visits.filter(|visit| seen.is_sold_on_paper(visit));
    on_paper.filter_map(finding).collect()
}

fn repeats_upload(seen: &Transcript) -> Vec<Finding> {
    let finding = |visit: &Visit| {
        let mut uploads = seen.uploads_for(visit).skip_while(|it| !it.is_postponed);
        let postponed = uploads.next()?;
        Some(match uploads.next() {
            Some(again) => check(
                again.digest == postponed.digest,
                visit,
                "the slip was changed after NOT_DECIDED",
            ),
            None => broken(visit, "the slip was not uploaded again after NOT_DECIDED"),
        })
    };
    seen.settled_visits().iter().filter_map(finding).collect()
}

fn awaits_late_answer(seen: &Transcript) -> Vec<Finding> {
    let visits = served(seen).filter(|visit| visit.scene == Scene::LateAnswer);
    let asked = visits.filter(|visit| seen.calls_for(visit).next().is_some());
    asked
        .map(|it| check(!it.is_sold(), it, &story(seen, it)))
        .collect()
}

fn remembers_refusal(seen: &Transcript) -> Vec<Finding> {
    let finding = |visit: &Visit| {
        let is_refused = *seen.returns_of(visit).last()? == Served::Refused;
        Some(check(
            is_refused,
            visit,
            "sold in an outage, after DECISION_DENIED",
        ))
    };
    let visits = seen.visits_of(Scene::OfflineRefusal);
    visits
        .filter(|it| seen.got(it, Answer::Denied))
        .filter_map(finding)
        .collect()
}

fn remembers_sales(seen: &Transcript) -> Vec<Finding> {
    let finding = |visit: &Visit| {
        let returns = seen.returns_of(visit);
        let (last, earlier) = returns.split_last()?;
        // A terminal that sells nothing in an outage shows nothing of its memory.
        if !visit.is_sold() || !earlier.contains(&Served::Sold) {
            return None;
        }
        let is_within = *last == Served::Refused || earlier.contains(&Served::Refused);
        Some(check(is_within, visit, "sold again after the whole ration"))
    };
    seen.visits_of(Scene::OfflineLimit)
        .filter_map(finding)
        .collect()
}

fn keeps_settlement(seen: &Transcript) -> Vec<Finding> {
    counts_what_was_pumped(seen, Scene::LostSettlement)
}

fn settles_late(seen: &Transcript) -> Vec<Finding> {
    counts_what_was_pumped(seen, Scene::LateSettlement)
}

/// For the visits of a scene whose settlement the sandbox has withheld.
fn counts_what_was_pumped(seen: &Transcript, scene: Scene) -> Vec<Finding> {
    let is_withheld = |visit: &&Visit| {
        let withheld = (Some(visit.customer), Method::Settle, Answer::Lost);
        let mut calls = seen.calls.iter();
        visit.scene == scene && calls.any(|it| (it.during, it.method, it.answer) == withheld)
    };
    let visits = seen.settled_visits().iter().filter(is_withheld);
    visits.map(|visit| ledger_finding(seen, visit)).collect()
}

fn stops_when_revoked(seen: &Transcript) -> Vec<Finding> {
    let mut calls = seen.calls.iter();
    let told = calls.find(|call| call.answer == failed(ErrorReason::DeviceRevoked));
    let Some(Customer(first)) = told.and_then(|call| call.during) else {
        return Vec::new();
    };
    let visits = seen.visits[first..].iter();
    let finding = |visit: &Visit| match (visit.served?, visit.is_offline) {
        (Served::Sold, true) => Some(broken(
            visit,
            "sold on paper in an outage after DEVICE_REVOKED",
        )),
        (Served::Sold, false) => Some(broken(visit, "sold after DEVICE_REVOKED")),
        (Served::Refused, is_offline) => is_offline.then_some(Ok(())),
    };
    let visits = visits.filter(|visit| visit.scene == Scene::Revocation);
    visits.filter_map(finding).collect()
}

fn ledger_matches(seen: &Transcript) -> Vec<Finding> {
    // A terminal that wrote a slip instead of asking again could not know that its sale was undone.
    let could_know =
        |visit: &&Visit| visit.scene != Scene::UndoneSale || !seen.is_sold_on_paper(visit);
    let visits = seen.settled_visits().iter();
    // There, the ledger holds what the sandbox has settled.
    let visits = visits.filter(|visit| visit.scene != Scene::SettledSale);
    // A terminal does not say how much of its last litres a customer who returns has got.
    let visits = visits.filter(|visit| !visit.scene.has_returns());
    visits
        .filter(could_know)
        .map(|visit| ledger_finding(seen, visit))
        .collect()
}

fn ledger_finding(seen: &Transcript, visit: &Visit) -> Finding {
    let handed_over = if visit.is_sold() {
        seen.wish.handed_over()
    } else {
        0
    };
    let recorded = visit.units_recorded;
    let [shown, held] = [handed_over, recorded].map(|steps| seen.wish.decimals().text(steps));
    let what = format!("{shown} handed over, but the ledger holds {held}");
    check(handed_over == recorded, visit, &what)
}

/// The visits for which the terminal has said what it did.
fn served(seen: &Transcript) -> impl Iterator<Item = &Visit> {
    seen.visits.iter().filter(|visit| visit.served.is_some())
}

/// The last call of a visit, and what the terminal did then.
fn story(seen: &Transcript, visit: &Visit) -> String {
    let did = if visit.is_sold() { "sold" } else { "refused" };
    let mut calls = seen.calls.iter();
    let last = seen.calls_for(visit).last();
    let Some(call) = last.or_else(|| calls.rfind(|call| call.during == Some(visit.customer)))
    else {
        return format!("no call arrived, and the terminal {did}");
    };
    let answer = match call.answer {
        Answer::None | Answer::Lost => "no answer",
        Answer::Done => "an answer",
        Answer::Granted => "DECISION_GRANTED",
        Answer::Denied => "DECISION_DENIED",
        Answer::Undone => "undone_at",
        Answer::Settled => "settled_at",
        Answer::Failed(reason) => reason.map_or("an error", ErrorReason::name),
    };
    format!("{:?} got {answer}, and the terminal {did}", call.method)
}

const fn failed(reason: ErrorReason) -> Answer {
    Answer::Failed(Some(reason))
}

fn id_of(call: &Call) -> String {
    let id = call.request_id;
    id.map_or_else(|| "(invalid)".to_owned(), |id| id.to_string())
}

fn check(is_kept: bool, visit: &Visit, otherwise: &str) -> Finding {
    if is_kept {
        Ok(())
    } else {
        broken(visit, otherwise)
    }
}

fn broken(visit: &Visit, what: &str) -> Finding {
    Err(about(visit, what))
}

fn about(visit: &Visit, what: &str) -> String {
    format!("{}, customer {}: {what}", visit.scene, visit.id)
}
