//! `quorate console --config`: serves the page to staff who sign in.
//!
//! The console's certificate can do nothing by itself. Each call states the person, and the gateway checks their roles. The page has
//! the same methods as on an operator's machine: none of them names a file, an address or a command.

use std::{path::Path, sync::Arc};

use futures_util::FutureExt as _;
use quorate_common::{
    context::{CliContext, CommonOptions},
    exit::{Exit, Failure},
    process,
    ui::output::Output,
};
use quorate_console::page::staff::{Calls, StaffConsole};
use quorate_console::{StaffSignIn, https};
use quorate_link::{Env, OperatorRole, Reloadable, Staff};
use quorate_proto::status::ErrorReason;
use quorate_setup::config::{self, Loaded, console::ConsoleFile, reload};
use serde_json::{Value, json};

use super::{Call, Desk};
use crate::version;

/// Methods of the rule editor. They compute much in this process, where no gateway checks a role.
const FOR_RULE_MAKERS: [&str; 6] = [
    "check-program",
    "decode-program",
    "effect-of-change",
    "postpone-edit",
    "previous-program",
    "try-program",
];

pub(super) async fn run(
    path: &Path,
    common: &CommonOptions,
    output: Output,
    env: Env,
    shutdown: impl Future<Output = ()>,
) -> Result<Exit, Failure> {
    process::forbid_core_dumps()?;
    let file = config::load::<ConsoleFile>(path)?;
    let mut front = file.front()?;
    if let Some(identity) = file.identity()? {
        let (value, path) = (file.value.clone(), file.path.clone());
        let (again, mut identity) = (Loaded { value, path }, Reloadable::from(identity));
        let read = move || {
            again
                .identity()?
                .ok_or_else(|| again.invalid("[https] is gone"))
        };
        reload::follow_files(&mut identity, read, &env)?;
        front.handshake = Some(https::handshake(identity, &env).map_err(|why| file.invalid(why))?);
    }
    let (provider, people) = (file.provider(&env)?, file.value.people());
    let sign_in = StaffSignIn::new(provider, people, file.value.lifetimes(), env.clone());

    let context = file.resolve(&file.value.context);
    let context = CliContext::at(&context, common, output, env.clone())?;
    // With an operator's certificate, the console would have roles of its own.
    config::console::check_certificate(&context.file)?;
    let desk = Desk::new(context, true)?;

    let (address, listen) = (front.origin.clone(), front.listen);
    let console = StaffConsole::open(front).await;
    let console =
        console.map_err(|error| file.invalid(format!("cannot listen on {listen}: {error}")))?;
    version::log();
    let line = json!({ "ready": "console", "address": address, "allows_changes": true });
    output.print(&line, |_| {
        format!("the console listens on {listen}; staff sign in at {address}")
    })?;
    let calls: Calls = Arc::new(move |person, body| {
        let desk = desk.on_behalf_of(person);
        async move { desk.answer(&body).await.to_string() }.boxed()
    });
    console.serve(Arc::new(sign_in), calls, env, shutdown).await;
    Ok(Exit::Ok)
}

impl Desk {
    fn on_behalf_of(&self, person: Staff) -> Self {
        let at_each = self.at_each_gateway.iter();
        Self {
            operator: self.operator.on_behalf_of(person.clone()),
            at_each_gateway: at_each.map(|it| it.on_behalf_of(person.clone())).collect(),
            staff: Some(person),
            ..self.clone()
        }
    }

    pub(super) async fn dispatch_for_staff(&self, call: Call) -> Result<Value, Failure> {
        let makes_rules = self
            .user()
            .is_some_and(|it| it.roles.contains(&OperatorRole::RuleMaker));
        if FOR_RULE_MAKERS.contains(&&*call.method) && !makes_rules {
            return Err(Failure {
                reason: Some(ErrorReason::RoleRequired),
                ..Failure::usage("this call needs the role rule-maker")
            });
        }
        self.dispatch(call).await.map_err(|failure| {
            if !failure.is_about_own_certificate() {
                return failure;
            }
            // The usual advice is about contexts and certificates, which staff do not have.
            failure.next("ask the operators of this console")
        })
    }
}
