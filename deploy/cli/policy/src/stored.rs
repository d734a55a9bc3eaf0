//! The programs that a cluster has.

use std::time::Duration;

use quorate_client::{AdminClient, Operator};
use quorate_common::{context::CliContext, exit::Failure};
use quorate_proto::{
    admin::{
        self, GetProgramVersionRequest, ListProgramsRequest, ListProgramsResponse,
        PutProgramRequest, PutProgramResponse,
    },
    ids::ProgramId,
    program::Program,
    time::unix_ms,
};

/// The programs of the cluster at one moment.
pub struct Stored {
    /// By id.
    pub programs: Vec<Program>,
    /// `None`: there is no program.
    pub default: Option<ProgramId>,
    /// Set if the sales before this instant were abandoned with a pepper, Unix milliseconds.
    pub sales_abandoned_before_ms: Option<i64>,
}

impl Stored {
    /// Asks the cluster, as the context's operator.
    pub async fn read(context: &CliContext) -> Result<Self, Failure> {
        Self::of(listed(context).await?)
    }

    /// Reads a gateway's list.
    pub fn of(listed: ListProgramsResponse) -> Result<Self, Failure> {
        let programs = listed.programs.iter();
        let programs = programs.map(|it| read(it.clone(), listed.supplement_of(&it.id)));
        Ok(Self {
            programs: programs.collect::<Result<_, Failure>>()?,
            default: listed.default_program.parse().ok(),
            sales_abandoned_before_ms: listed.sales_abandoned_before.as_ref().and_then(unix_ms),
        })
    }

    /// The program with this id.
    pub fn find(&self, id: ProgramId) -> Option<&Program> {
        self.programs.iter().find(|program| program.id() == id)
    }

    /// As [`Self::find`], but an unknown id is an error of usage.
    pub fn get(&self, id: ProgramId) -> Result<&Program, Failure> {
        self.find(id).ok_or_else(|| {
            Failure::usage(format!("there is no program {id}"))
                .next("list them with `quorate admin program list`, or apply a file")
        })
    }
}

/// The gateway's list.
pub async fn listed(context: &CliContext) -> Result<ListProgramsResponse, Failure> {
    context
        .admin(ListProgramsRequest {}, AdminClient::list_programs)
        .await
}

/// An earlier version of a program; `None`: the one before `current`.
pub async fn earlier(
    current: &Program,
    version: Option<u64>,
    operator: &Operator,
    time_limit: Duration,
) -> Result<Program, Failure> {
    let (id, last) = (current.id(), current.version().saturating_sub(1));
    let version = version.unwrap_or(last);
    if last == 0 {
        let failure = Failure::usage(format!("program {id} has no earlier version"));
        return Err(failure.next("to stop sales, apply a rule that says `closed: true`"));
    }
    if !(1..=last).contains(&version) {
        let what = format!("the earlier versions of program {id} are 1 to {last}");
        return Err(Failure::usage(what));
    }
    let request = GetProgramVersionRequest {
        program: id.to_string(),
        version,
    };
    let answer = operator.call(request, AdminClient::get_program_version, time_limit);
    let answer = answer.await?;
    let program = answer.program.ok_or_else(|| {
        Failure::usage(format!(
            "the cluster does not have version {version} of program {id}: it keeps a replaced version as long as the program's \
             sales, and none that was replaced before cluster version 6"
        ))
        .next("apply the file of that version")
    })?;
    read(program, answer.supplement.as_ref())
}

/// Adds a program, or replaces it by this version.
pub async fn put(
    wanted: &Program,
    expected_version: u64,
    immediate: bool,
    operator: &Operator,
    time_limit: Duration,
) -> Result<PutProgramResponse, Failure> {
    let supplement = wanted.supplement();
    if supplement.is_some() {
        operator.require_upgraded_gateways(time_limit).await?;
    }
    let request = PutProgramRequest {
        program: Some(wanted.into()),
        expected_version,
        immediate,
        supplement: Some(supplement.unwrap_or_default()),
    };
    let put = operator.change(request, AdminClient::put_program, time_limit);
    Ok(put.await?)
}

/// The version of a program that a change would put; `None`: it is another kind of change, or this build cannot read it.
pub fn proposed(change: &admin::PendingChange) -> Option<Program> {
    let is_version = !change.is_removed && !change.becomes_default;
    read(
        change.program.clone().filter(|_| is_version)?,
        change.supplement.as_ref(),
    )
    .ok()
}

fn read(
    program: admin::Program,
    supplement: Option<&admin::ProgramSupplement>,
) -> Result<Program, Failure> {
    let version = program.version;
    let program = Program::from_contract(program, supplement).map_err(|error| {
        Failure::unexpected(format!("cannot read the cluster's program: {error}"))
            .next("use a quorate of the gateway's version")
    })?;
    Ok(program.with_version(version))
}
