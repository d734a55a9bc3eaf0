//! The programs that a cluster has.

use quorate_client::AdminClient;
use quorate_proto::{
    admin::{ListProgramsRequest, ListProgramsResponse},
    ids::ProgramId,
    program::Program,
    time::unix_ms,
};
use quorate_shell::{context::CliContext, exit::Failure};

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
        let programs = listed.programs.into_iter().map(|program| {
            let version = program.version;
            let program = Program::try_from(program).map_err(|error| {
                Failure::unexpected(format!("cannot read the cluster's program: {error}"))
                    .next("use a quorate of the gateway's version")
            })?;
            Ok(program.with_version(version))
        });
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

/// The gateway's list. One of an earlier release names no default, and uses the first program.
pub async fn listed(context: &CliContext) -> Result<ListProgramsResponse, Failure> {
    let method = AdminClient::list_programs;
    let mut listed = context.admin(ListProgramsRequest {}, method).await?;
    if let (true, Some(first)) = (listed.default_program.is_empty(), listed.programs.first()) {
        listed.default_program.clone_from(&first.id);
    }
    Ok(listed)
}
