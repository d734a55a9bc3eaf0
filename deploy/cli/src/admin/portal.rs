//! `quorate admin portal`: which portals may register holders, and in which classes.

use clap::{Args, Subcommand};
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
};
use quorate_proto::{
    admin::{ListPortalsRequest, ListPortalsResponse, Portal, SetPortalRequest},
    ids::ProgramId,
};

#[derive(Debug, Subcommand)]
pub(crate) enum PortalCommand {
    /// Let a portal register holders of these classes, and give them cards. It replaces the portal's earlier permission in the program
    #[command(after_help = EXIT_CODES_HELP)]
    Allow(AllowArgs),
    /// Withdraw a portal's permission in a program. The holders whom it has registered keep their rows and cards
    #[command(after_help = EXIT_CODES_HELP)]
    Withdraw(PortalArgs),
    /// List the permissions of all portals
    List,
}

#[derive(Args, Debug)]
pub(crate) struct PortalArgs {
    /// The name in the portal's certificate
    name: String,

    /// The program [default: the context's]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,
}

#[derive(Args, Debug)]
pub(crate) struct AllowArgs {
    #[command(flatten)]
    portal: PortalArgs,

    /// The classes in which it may register
    #[arg(long, value_name = "CLASS,…", value_delimiter = ',', required = true)]
    classes: Vec<String>,

    /// The largest household that it may register
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    members_max: u32,
}

pub(crate) async fn run(command: PortalCommand, context: &CliContext) -> Result<Exit, Failure> {
    let done = match command {
        PortalCommand::Allow(args) => {
            let mut portal = args.portal.message(context)?;
            (portal.classes, portal.members_max) = (args.classes, args.members_max);
            let done = format!(
                "allowed, for a certificate with exactly the name {}\n",
                portal.name
            );
            set(portal, context).await?;
            done
        }
        PortalCommand::Withdraw(args) => {
            let portal = args.message(context)?;
            let done = format!("withdrawn: {} in {}\n", portal.name, portal.program);
            withdraw(portal, context).await?;
            done
        }
        PortalCommand::List => String::new(),
    };
    let listed = list(context).await?;
    let text = |_| format!("{done}{}", render(&listed));
    context.show(&listed, text)
}

impl PortalArgs {
    /// A permission without classes.
    fn message(self, context: &CliContext) -> Result<Portal, Failure> {
        Ok(Portal {
            name: self.name,
            program: context.program(self.program)?.to_string(),
            ..Portal::default()
        })
    }
}

async fn list(context: &CliContext) -> Result<ListPortalsResponse, Failure> {
    let request = ListPortalsRequest::default();
    context.admin(request, AdminClient::list_portals).await
}

/// Fails if there is no such permission, so that a misspelt name does not leave a portal running unnoticed.
async fn withdraw(portal: Portal, context: &CliContext) -> Result<(), Failure> {
    let (name, program) = (portal.name.clone(), portal.program.clone());
    let listed = list(context).await?.portals;
    if listed
        .iter()
        .any(|it| it.name == name && it.program == program)
    {
        return set(portal, context).await;
    }
    let why = format!("the portal {name} has no permission in the program {program}");
    Err(Failure::usage(why).next("`quorate admin portal list` shows the names and programs"))
}

async fn set(portal: Portal, context: &CliContext) -> Result<(), Failure> {
    let request = SetPortalRequest {
        portal: Some(portal),
    };
    let changed = context.change(request, AdminClient::set_portal);
    changed.await.map(drop)
}

fn render(listed: &ListPortalsResponse) -> String {
    if listed.portals.is_empty() {
        return "no portal may register holders".to_owned();
    }
    let lines = listed.portals.iter().map(|portal| {
        let (name, program, classes) = (&portal.name, &portal.program, portal.classes.join(", "));
        let households = match portal.members_max {
            1 => String::new(),
            most => format!("; households of up to {most}"),
        };
        format!("{name} may register in {program}: {classes}{households}")
    });
    lines.collect::<Vec<_>>().join("\n")
}
