//! Arguments that several commands share: a person, a sale, a recorded sale, a request id.

use std::io::{self, BufRead as _, IsTerminal as _, Read as _};

use clap::Args;
use quorate_client::{
    NationalId, Order, Proxy, RecordedSale, context::PurposeName, new_request_id,
};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard::{self, Hazard},
    ui::hidden_input,
};
use quorate_link::Env;
use quorate_proto::{
    ids::{GroundId, ProgramId, RequestId},
    status::ErrorReason,
    v1::ProgramSummary,
};
use zeroize::Zeroizing;

use crate::counter::{goods, order::OrderArgs};

/// Longest line that is read as a national ID, characters. The text of a card has up to 324.
const ID_LINE_MAX: usize = 512;

#[derive(Args)]
pub(crate) struct CitizenArg {
    /// The ID as on the document, or the text of a ration card's QR code. Without it, the program asks for it and does not
    /// show it; `-` reads it from standard input. A context for production refuses it here, because it stays in the shell's history
    #[arg(value_name = "ID", allow_hyphen_values = true)]
    id: Option<Zeroizing<String>>,

    /// What follows a space in an ID without quotes
    #[arg(value_name = "REST", hide = true, allow_negative_numbers = true)]
    rest_of_id: Vec<Zeroizing<String>>,

    /// The scheme of the ID [default: the program's only one; the context's if it has several or is in the older form]
    #[arg(long, value_name = "SCHEME")]
    id_scheme: Option<String>,
}

/// An ID or a card whose program may still decide its scheme.
#[derive(Clone, Debug)]
pub(crate) struct TypedId {
    id: NationalId,
    /// Whether the command line names the scheme.
    is_scheme_named: bool,
}

impl TypedId {
    /// `None`: the program is not known here.
    pub(crate) fn under(&self, program: Option<&ProgramSummary>) -> NationalId {
        let (number, scheme) = (
            Zeroizing::new(self.id.to_message().number),
            self.id.scheme(),
        );
        let id = if self.is_scheme_named {
            NationalId::of_scheme(&number, scheme, program)
        } else {
            NationalId::for_program(&number, scheme, program)
        };
        // The clerk may have confirmed the number by typing it twice.
        let is_confirmed = id.scheme() == scheme && !self.id.needs_confirmation();
        if is_confirmed { id.confirmed() } else { id }
    }
}

/// Never prints the ID.
impl std::fmt::Debug for CitizenArg {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CitizenArg").finish_non_exhaustive()
    }
}

impl CitizenArg {
    /// For an operator's command about `program`.
    pub(crate) async fn read(
        self,
        program: ProgramId,
        context: &CliContext,
    ) -> Result<NationalId, Failure> {
        let typed = self.typed(context)?;
        Ok(typed.under(goods::id_schemes(program, context).await?.as_ref()))
    }

    pub(crate) fn typed(&self, context: &CliContext) -> Result<TypedId, Failure> {
        let given = self.id.as_deref().map(String::as_str);
        if given.is_none() && !io::stdin().is_terminal() {
            return Err(Failure::usage("whose ID?").next("write `-` to pass it on standard input"));
        }
        let parts = self.rest_of_id.iter().map(|part| part.as_str());
        let parts: Vec<_> = [given.unwrap_or("-")].into_iter().chain(parts).collect();
        self.with_scheme(&Zeroizing::new(parts.join(" ")), "ID", context)
    }

    fn with_scheme(
        &self,
        given: &str,
        question: &str,
        context: &CliContext,
    ) -> Result<TypedId, Failure> {
        let named = self.id_scheme.as_ref();
        let scheme = named.unwrap_or(&context.file.value.id_scheme);
        Ok(TypedId {
            id: read_id(given, scheme, question, context)?,
            is_scheme_named: named.is_some(),
        })
    }

    /// The value of `--id-scheme`.
    pub(crate) fn named_scheme(&self) -> Option<String> {
        self.id_scheme.clone()
    }

    pub(crate) const fn is_given(&self) -> bool {
        self.id.is_some()
    }

    /// For a command that turns out not to need the ID: it is not asked for.
    pub(crate) fn skip(&self, context: &CliContext) -> Result<(), Failure> {
        match &self.id {
            Some(id) if **id != "-" => accept_argument(context.file.value.purpose),
            _ => Ok(()),
        }
    }
}

/// The ID of an argument; `-` asks for it, or reads the next line of standard input if that is no terminal.
fn read_id(
    given: &str,
    scheme: &str,
    question: &str,
    context: &CliContext,
) -> Result<NationalId, Failure> {
    if given != "-" {
        accept_argument(context.file.value.purpose)?;
        return Ok(NationalId::new(scheme, given));
    }
    if io::stdin().is_terminal() {
        let ask = |question: &str| {
            let asked = hidden_input::ask(question).map_err(unreadable)?;
            id_of_line(&asked.ok_or_else(|| Failure::usage("cancelled"))?, scheme)
        };
        return ask_until_sure(question, ask);
    }
    let mut line = Zeroizing::new(String::new());
    let mut input = io::stdin().lock().take(4 * ID_LINE_MAX as u64 + 4);
    input.read_line(&mut line).map_err(unreadable)?;
    id_of_line(&line, scheme)
}

/// Asks again while the check digit does not match. Some valid numbers have none, so the same number twice confirms it.
fn ask_until_sure(
    question: &str,
    mut ask: impl FnMut(&str) -> Result<NationalId, Failure>,
) -> Result<NationalId, Failure> {
    let number = |id: &NationalId| Zeroizing::new(id.to_message().number);
    let mut id = ask(question)?;
    while id.is_mistyped() {
        let again = ask(&format!(
            "The check digit does not match. Read the card again.\n{question}"
        ))?;
        if number(&again) == number(&id) {
            return Ok(id.confirmed());
        }
        id = again;
    }
    Ok(id)
}

fn unreadable(error: io::Error) -> Failure {
    Failure::usage(format!("cannot read the ID: {error}"))
}

fn id_of_line(line: &str, scheme: &str) -> Result<NationalId, Failure> {
    let id = line.trim();
    if id.is_empty() || id.chars().count() > ID_LINE_MAX {
        return Err(Failure::usage("standard input holds no ID").next("write one ID per line"));
    }
    Ok(NationalId::new(scheme, id))
}

/// The ID of a real person must not be an argument: the shell keeps it, and every user can list it.
fn accept_argument(purpose: Option<PurposeName>) -> Result<(), Failure> {
    const RISK: &str =
        "an ID on the command line stays in the shell's history and in the list of processes";
    match purpose.unwrap_or_default() {
        PurposeName::Trial => Ok(()),
        PurposeName::Production => Err(Failure::usage(RISK)
            .next("leave it out to be asked for it, or write `-` and pass it on standard input")),
    }
}

/// A person and a program.
#[derive(Args, Debug)]
pub(crate) struct PersonArgs {
    #[command(flatten)]
    pub(crate) citizen: CitizenArg,

    /// The program [default: the context's, or the cluster's default]
    #[arg(long, value_name = "ID")]
    pub(crate) program: Option<ProgramId>,
}

impl PersonArgs {
    /// For an operator's command.
    pub(crate) async fn read(
        self,
        context: &CliContext,
    ) -> Result<(NationalId, ProgramId), Failure> {
        let program = context.program(self.program)?;
        Ok((self.citizen.read(program, context).await?, program))
    }
}

/// A sale, for `check`, `sell` and `terminal sell`.
#[derive(Args)]
pub(crate) struct SaleArgs {
    #[command(flatten)]
    citizen: CitizenArg,

    #[command(flatten)]
    order: OrderArgs,

    /// The program [default: the context's, or the cluster's default]
    #[arg(long, value_name = "ID")]
    pub(crate) program: Option<ProgramId>,

    /// Another person buys, on this ground of the rule in force, such as `family`
    #[arg(long, value_name = "GROUND")]
    proxy: Option<GroundId>,

    /// The buyer's national ID, or `-` for the next line of standard input; needed where the rule accepts
    /// the buyer's day, and never recorded
    #[arg(
        long,
        value_name = "ID",
        requires = "proxy",
        allow_hyphen_values = true
    )]
    buyer: Option<Zeroizing<String>>,
}

/// Never prints the IDs.
impl std::fmt::Debug for SaleArgs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SaleArgs")
            .field("order", &self.order)
            .finish_non_exhaustive()
    }
}

impl SaleArgs {
    /// Reads the IDs. No gateway is asked.
    pub(crate) fn typed(
        self,
        program: ProgramId,
        context: &CliContext,
    ) -> Result<TypedSale, Failure> {
        let citizen = self.citizen.typed(context)?;
        let buyer = self.buyer.as_ref();
        let buyer = buyer.map(|id| self.citizen.with_scheme(id, "buyer's ID", context));
        Ok(TypedSale {
            citizen,
            program,
            buyer: buyer.transpose()?,
            proxy: self.proxy,
            order: self.order,
        })
    }
}

/// A sale as the clerk has typed it.
#[derive(Debug)]
pub(crate) struct TypedSale {
    citizen: TypedId,
    program: ProgramId,
    buyer: Option<TypedId>,
    proxy: Option<GroundId>,
    order: OrderArgs,
}

impl TypedSale {
    /// `None`: the program is not known here.
    pub(crate) fn under(&self, program: Option<&ProgramSummary>) -> Result<Order, Failure> {
        let citizen = self.citizen.under(program);
        let buyer = self.buyer.as_ref().map(|id| id.under(program));
        let mut order = self.order.order(citizen, self.program, program)?;
        order.sale.proxy = self.proxy.map(|ground| Proxy { ground, buyer });
        Ok(order)
    }

    /// Whether it can be read without knowing its program: a whole quantity, for a valid ID of a built-in scheme.
    pub(crate) fn is_plain(&self, now_ms: i64) -> bool {
        self.order.is_plain() && matches!(self.citizen.under(None).read(now_ms), Ok(Some(_)))
    }

    /// As [`Self::under`], with the clerk's decisions. Fails for an ID that may be mistyped and is not confirmed.
    pub(crate) fn to_sell(
        &self,
        program: Option<&ProgramSummary>,
        clerk: ClerkArgs,
    ) -> Result<Order, Failure> {
        let mut order = self.under(program)?;
        order.override_stored_rule = clerk.override_stored_rule;
        let buyer = order.sale.proxy.as_mut().and_then(|it| it.buyer.as_mut());
        let mut hazards = Vec::new();
        for (id, whose) in [
            (Some(&mut order.sale.citizen), "the ID"),
            (buyer, "the buyer's ID"),
        ] {
            if let Some(id) = id.filter(|it| it.needs_confirmation()) {
                let effect =
                    format!("the check digit of {whose} does not match, so it may be mistyped");
                hazards.push(
                    Hazard::new(effect, "--id-confirmed", clerk.id_confirmed)
                        .remedy("compare it with the document"),
                );
                *id = id.clone().confirmed();
            }
        }
        // A clerk at a terminal has been asked already, and confirms an ID by typing it twice.
        hazard::refuse(hazards).map_err(|failure| Failure {
            reason: Some(ErrorReason::InvalidCitizenId),
            ..failure
        })?;
        Ok(order)
    }
}

/// What the clerk has decided about a sale that would be refused.
#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct ClerkArgs {
    /// Sell although this terminal's stored rule or its memory of the customer objects. A denial by the ledger holds
    #[arg(long)]
    override_stored_rule: bool,

    /// Sell to a Korean number whose check digit does not match, after comparing it with the document
    #[arg(long)]
    id_confirmed: bool,
}

/// The denial of a sale to which the terminal objects. It asks no question, because the journal may be locked.
pub(crate) fn objected(effect: String) -> Failure {
    let hazard = Hazard::new(effect, "--override-stored-rule", false).remedy("keep the goods");
    let failure = hazard::refuse([hazard]).expect_err("the hazard is not accepted");
    Failure {
        exit: Exit::Denied,
        ..failure
    }
}

/// A recorded sale.
#[derive(Args, Debug)]
pub(crate) struct RecordedSaleArgs {
    #[command(flatten)]
    pub(crate) person: PersonArgs,

    /// The request id of the sale, as the history or the list of slips shows it
    #[arg(long, value_name = "UUID")]
    pub(crate) sale: RequestId,
}

impl RecordedSaleArgs {
    /// For an operator's command.
    pub(crate) async fn read(self, context: &CliContext) -> Result<RecordedSale, Failure> {
        let (citizen, program) = self.person.read(context).await?;
        Ok(RecordedSale {
            citizen,
            program,
            request_id: self.sale,
        })
    }
}

/// The id of a request that writes.
#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct NewRequest {
    /// A UUID that names this request; the same one repeats the same answer [default: a new one]
    #[arg(long, value_name = "UUID")]
    request_id: Option<RequestId>,
}

impl NewRequest {
    pub(crate) const fn is_given(self) -> bool {
        self.request_id.is_some()
    }

    /// The given id, or a new one.
    pub(crate) fn id(self, env: &Env) -> RequestId {
        self.request_id.unwrap_or_else(|| new_request_id(env))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_check_digit_is_asked_for_again() {
        let (right, wrong, other) = ("9001011234568", "9001011234567", "9001011234566");
        for typed in [
            &[right][..],
            &[wrong, right],
            &[wrong, wrong],
            &[wrong, other, other],
        ] {
            let mut lines = typed.iter();
            let ask = |_: &str| {
                id_of_line(
                    lines.next().expect("no further question"),
                    NationalId::KR_RRN,
                )
            };
            let id = ask_until_sure("ID", ask).expect("an ID");
            assert_eq!(Some(&&*id.to_message().number), typed.last());
            assert_eq!(lines.next(), None);
            let typed = TypedId {
                id,
                is_scheme_named: false,
            };
            assert!(!typed.under(None).needs_confirmation());
        }
    }

    #[test]
    fn only_a_trial_accepts_an_id_as_an_argument() {
        assert!(accept_argument(Some(PurposeName::Trial)).is_ok());
        assert!(accept_argument(None).is_err());
        let refused =
            accept_argument(Some(PurposeName::Production)).map_err(|error| error.to_string());
        assert!(refused.is_err_and(|error| error.contains("standard input")));
    }
}
