//! `quorate pki issue` and `renew`.

use std::path::{Path, PathBuf};

use clap::{
    Args, ValueEnum,
    builder::{PossibleValuesParser, TypedValueParser},
};
use quorate_common::{
    exit::Failure,
    files::{self, Tree},
    ui::output::{Output, Style},
};
use quorate_link::{
    Env, Integration, IntegrationRole, Operator, OperatorRole, Role,
    certs::{Certificate, Trust, Validity},
    identity::is_peer_name,
};
use quorate_proto::ids::NodeId;
use serde_json::json;

use super::list::{self, Listed};
use crate::{
    cluster_dir::{
        CONTEXT_FILE, ClusterDir, MACHINES,
        authority::{self, KEY_FILE},
        history,
        subject::Subject,
    },
    pki::role_parser,
};

#[derive(Args, Debug)]
pub(super) struct IssueArgs {
    /// Who holds it
    #[arg(value_enum)]
    kind: Kind,

    /// The name of the operator, connected system or gateway, or the id of the node
    name: String,

    /// What an operator may do
    #[arg(long, value_name = "ROLE,…", value_delimiter = ',', value_parser = role_parser(), required_if_eq("kind", "operator"))]
    roles: Vec<OperatorRole>,

    /// The one interface that a connected system may use
    #[arg(long, value_name = "ROLE", value_parser = integration_role_parser(), required_if_eq("kind", "integration"))]
    role: Option<IntegrationRole>,

    /// A new directory for the files [default: operators/NAME or integrations/NAME in the cluster's directory, or KIND-NAME]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,

    #[command(flatten)]
    days: Days,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Kind {
    /// A person or a tool
    Operator,
    /// A node
    Node,
    /// A gateway for terminals and operators
    Gateway,
    /// A gateway for the public
    Public,
    /// A connected system, such as an app for holders, a portal for registration or a reader of the feed
    Integration,
}

#[derive(Args, Debug)]
pub(super) struct RenewArgs {
    /// Files with one certificate each [default: those of all bundles, operators and connected systems, unless they are revoked]
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,

    /// Also replace each key, in the .key file beside the certificate
    #[arg(long)]
    new_key: bool,

    #[command(flatten)]
    days: Days,
}

#[derive(Args, Debug, Default)]
struct Days {
    /// For how many days a certificate is valid; `certificate_days` of the inventory changes the default [default: 365]
    #[arg(long, value_parser = clap::value_parser!(u16).range(2..))]
    days: Option<u16>,
}

impl Days {
    fn validity(&self, dir: &ClusterDir, env: &Env) -> Result<Validity, Failure> {
        let days = self.days.map_or_else(|| dir.certificate_days(), Ok)?;
        Ok(authority::valid_for(days, env))
    }
}

pub(super) fn issue(
    args: IssueArgs,
    dir: &ClusterDir,
    output: Output,
    env: &Env,
) -> Result<(), Failure> {
    let subject = subject(&args)?;
    let (ca, trust) = (dir.authority(KEY_FILE)?, dir.trust()?);
    let stem = subject.stem();
    refuse_name_of_other_kind(&subject, dir, &trust)?;
    let is_for_directory = args.out.is_none();
    let out = match (args.out, subject.client()) {
        (Some(out), _) => out,
        (None, Some((kind, name))) => free_home(dir.path(kind).join(name), &subject, &trust)?,
        (None, None) => format!("{stem}-{}", args.name).into(),
    };
    files::refuse_existing(&out)?;
    let mut tree = Tree::default();
    let validity = args.days.validity(dir, env)?;
    let certificate = subject.issue_into(&ca, validity, &mut tree)?;
    if subject.client().is_some() && dir.path(CONTEXT_FILE).exists() {
        let template = quorate_common::context_file::load(&dir.path(CONTEXT_FILE))?;
        subject.add_context(&template.value, &mut tree);
    }
    dir.record(&certificate)?;
    tree.create(&out)?;
    if is_for_directory {
        repair_bundles(&subject, &tree, dir, output, env)?;
    }
    let listed = Listed::new(
        &certificate,
        Some(&out.join(format!("{stem}.pem"))),
        Some(&trust),
        env,
    );
    let names: Vec<_> = tree.iter().map(|(path, _)| files::name_of(path)).collect();
    let result = json!({ "certificate": listed, "dir": out.display().to_string(), "files": names });
    output.print(&result, |painter| {
        let headline = format!("{} has {} for {subject}", out.display(), names.join(", "));
        format!(
            "{}\nIt contains a private key: hand it over secretly.",
            painter.paint(Style::Good, &headline)
        )
    })
}

/// Gives the new certificate in `issued` to a console or an archiver whose bundle has a revoked one of the same holder.
fn repair_bundles(
    subject: &Subject,
    issued: &Tree,
    dir: &ClusterDir,
    output: Output,
    env: &Env,
) -> Result<(), Failure> {
    for (path, old) in dir.held()? {
        let is_same = dir
            .subject_of(&old)
            .is_ok_and(|it| it.to_string() == subject.to_string());
        if !is_same || !path.starts_with(dir.path(MACHINES)) || !dir.trust()?.is_revoked(&old) {
            continue;
        }
        for path in [path.with_extension("key"), path.clone()] {
            let name =
                Path::new(subject.stem()).with_extension(path.extension().unwrap_or_default());
            files::replace(
                &path,
                issued
                    .get(&name.to_string_lossy())
                    .expect("both files were issued"),
            )?;
        }
        dir.commit(dir.trust()?, history::RENEW, env)?;
        output.print_progress(&format!(
            "{} is replaced too: run `{}`",
            path.display(),
            dir.command("deploy")
        ));
    }
    Ok(())
}

fn integration_role_parser() -> impl TypedValueParser<Value = IntegrationRole> {
    let names = PossibleValuesParser::new(IntegrationRole::ALL.iter().map(|role| role.name()));
    names.map(|name| IntegrationRole::parse(&name).expect("it is the name of a role"))
}

fn subject(args: &IssueArgs) -> Result<Subject, Failure> {
    let name = args.name.clone();
    if !is_peer_name(&name) {
        return Err(Failure::usage(
            "a name has 1 to 64 ASCII letters, digits and '-'",
        ));
    }
    let roles = args.roles.iter().copied().collect();
    let role = match (args.kind, args.role) {
        (Kind::Operator, None) => Role::Operator(Operator { name, roles }),
        _ if !args.roles.is_empty() => return Err(Failure::usage("only operators have --roles")),
        (Kind::Integration, Some(role)) => {
            return Ok(Subject::Integration(Integration::new(&name, role)));
        }
        (Kind::Integration, None) | (_, Some(_)) => {
            return Err(Failure::usage(
                "a connected system has a --role, and nothing else has",
            ));
        }
        (Kind::Node, None) => match name.parse() {
            Ok(id @ 1..) => Role::Node(NodeId::new(id)),
            _ => return Err(Failure::usage("a node is named by its id, a number from 1")),
        },
        (Kind::Gateway, None) => Role::Gateway(name),
        (Kind::Public, None) => Role::PublicGateway(name),
    };
    Ok(Subject::Role(role))
}

/// Certificates are revoked by name, so an operator and a connected system cannot share one.
fn refuse_name_of_other_kind(
    subject: &Subject,
    dir: &ClusterDir,
    trust: &Trust,
) -> Result<(), Failure> {
    let Some((kind, name)) = subject.client() else {
        return Ok(());
    };
    let recorded = dir.recorded()?;
    let usable = recorded.iter().filter(|it| is_usable(it, trust));
    for other in usable.flat_map(|it| dir.subject_of(it)) {
        if other
            .client()
            .is_some_and(|it| it.0 != kind && it.1 == name)
        {
            let what = format!("the name {name} is taken by {other}");
            return Err(Failure::usage(what).next("choose another name"));
        }
    }
    Ok(())
}

/// Returns `home`, the directory of an operator or a connected system. One whose certificate is revoked is renamed first.
fn free_home(home: PathBuf, subject: &Subject, trust: &Trust) -> Result<PathBuf, Failure> {
    let Ok(present) = authority::read(&home.join(subject.entry().cert)) else {
        return Ok(home);
    };
    let name = files::name_of(&home);
    if is_usable(&present, trust) {
        return Err(Failure::usage(format!(
            "{} {name} has a certificate in {}",
            subject.stem(),
            home.display()
        ))
        .next("`quorate pki renew` extends it; for other roles, revoke it first"));
    }
    let aside = home.with_file_name(format!("{name}.revoked-{}", present.serial()));
    quorate_link::durable::rename(&home, &aside)
        .map_err(|error| files::cannot_write(&aside, &error))?;
    Ok(home)
}

/// Whether it may be renewed. It may have expired.
pub(super) fn is_usable(certificate: &Certificate, trust: &Trust) -> bool {
    trust.has_issuer_of(certificate) && !trust.is_revoked(certificate)
}

pub(super) fn renew(
    args: &RenewArgs,
    dir: &ClusterDir,
    output: Output,
    env: &Env,
) -> Result<(), Failure> {
    let renewed = renew_files(args, dir, env)?;
    output.print(&json!({ "certificates": renewed }), |_| {
        format!(
            "{}\n\n`{}` installs those of bundles. Give the others to their holders.",
            list::as_table(&renewed),
            dir.command("deploy")
        )
    })
}

/// Renews the certificates of all bundles, operators and connected systems.
pub(super) fn renew_all(new_key: bool, dir: &ClusterDir, env: &Env) -> Result<(), Failure> {
    let args = RenewArgs {
        files: Vec::new(),
        new_key,
        days: Days::default(),
    };
    renew_files(&args, dir, env).map(drop)
}

fn renew_files(args: &RenewArgs, dir: &ClusterDir, env: &Env) -> Result<Vec<Listed>, Failure> {
    let (ca, trust) = (dir.authority(KEY_FILE)?, dir.trust()?);
    let mut paths = args.files.clone();
    if paths.is_empty() {
        let held = dir.held()?.into_iter();
        paths.extend(
            held.filter(|(_, it)| is_usable(it, &trust))
                .map(|(path, _)| path),
        );
    }
    if paths.is_empty() {
        return Err(
            Failure::usage("the directory has no certificate to renew").next("name the files")
        );
    }
    // All are checked before the first is replaced.
    let checked = paths.iter().map(|path| renewable(path, dir, &trust));
    let checked = checked.collect::<Result<Vec<_>, _>>()?;
    let validity = args.days.validity(dir, env)?;
    let mut renewed = Vec::new();
    for (path, (old, subject)) in paths.iter().zip(checked) {
        let (pem, key) = if args.new_key {
            let issued = subject.issue(&ca, validity)?;
            (issued.cert_pem, Some(issued.key_pem))
        } else {
            (ca.renew(&old, validity)?, None)
        };
        let new = authority::parse_new(&pem);
        // The old one may have been made elsewhere, and stays valid.
        [&old, &new].into_iter().try_for_each(|it| dir.record(it))?;
        if let Some(key) = key {
            files::replace(&path.with_extension("key"), key.as_bytes())?;
        }
        files::replace(path, pem.as_bytes())?;
        renewed.push(Listed::new(&new, Some(path), Some(&trust), env));
    }
    // Machines get nothing new if only a person's certificate is renewed.
    if dir
        .bundles()?
        .iter()
        .any(|bundle| paths.iter().any(|path| is_in(bundle, path)))
    {
        dir.commit(trust, history::RENEW, env)?;
    }
    Ok(renewed)
}

fn is_in(directory: &Path, file: &Path) -> bool {
    let both = directory.canonicalize().ok().zip(file.canonicalize().ok());
    both.is_some_and(|(directory, file)| file.starts_with(directory))
}

/// The certificate in the file, and its holder.
fn renewable(
    path: &Path,
    dir: &ClusterDir,
    trust: &Trust,
) -> Result<(Certificate, Subject), Failure> {
    let refused = |why: &str| Failure::usage(format!("{}: {why}", path.display()));
    let certificate = authority::read(path)?;
    if certificate.is_authority() {
        return Err(refused("it is that of an authority")
            .next("`quorate pki authority add` makes a new one"));
    }
    let subject = dir.subject_of(&certificate);
    let subject = subject.map_err(|error| refused(&error.to_string()))?;
    if !is_usable(&certificate, trust) {
        return Err(
            refused("it is revoked, or not from an authority of this cluster")
                .next("`quorate pki issue` makes a new one"),
        );
    }
    Ok((certificate, subject))
}
