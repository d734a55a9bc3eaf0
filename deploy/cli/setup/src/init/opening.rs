//! What `quorate open` puts into a new cluster: the program, the sites, the register, and the first terminal. Also the further
//! operators.

use std::{fs, path::Path};

use quorate_client::{
    DeviceKey, NationalId,
    context::{ContextFile, TerminalEntry},
};
use quorate_common::{
    config_file,
    exit::Failure,
    files::{self, Tree},
    keys, sites_file,
};
use quorate_link::{Env, Operator, certs::CertificateAuthority};
use quorate_policy::shipped;
use quorate_proto::{ids::DeviceId, program::Program};
use quorate_tables::sites::{self, COLUMNS};

use super::{operators, plan::Plan, tills};
use crate::{
    cluster_dir::{
        CONTEXT_FILE, NO_ARCHIVE_FILE, PROGRAM_FILE, SITES_FILES, TERMINAL,
        authority::{self, TRUST_COPY},
        secrets::{self, SEALING_PUBLIC_FILE, Secrets},
    },
    config::{
        Loaded,
        inventory::{FirstSiteEntry, InventoryFile},
    },
    first_day::{FIRST_DAY_FILE, FirstDay, Register},
};

const DEVICE_KEY_FILE: &str = "device.key";

/// The checked inputs of `quorate open`.
pub(super) struct Opening {
    program: Program,
    /// The program and the sites.
    files: Tree,
    terminal: Option<TerminalEntry>,
    /// The further operators. A cluster that is restored gets none: some may have been revoked since.
    pub(super) operators: Vec<Operator>,
}

impl Opening {
    /// Unless it `fills` the cluster, the program is read only for the contexts.
    pub(super) fn read(
        inventory: &Loaded<InventoryFile>,
        fills: bool,
        env: &Env,
    ) -> Result<Self, Failure> {
        let (program, text) = program(inventory, fills)?;
        let mut opening = Self {
            program,
            files: Tree::default(),
            terminal: None,
            operators: Vec::new(),
        };
        if inventory.value.declines_archive() {
            let text = "The inventory declares that this cluster has no archive.\n";
            opening.files.add(NO_ARCHIVE_FILE, text);
        }
        if !fills {
            return Ok(opening);
        }
        let [first_site_file, sites_file] = SITES_FILES;
        opening.files.add(PROGRAM_FILE, text);
        if let Some(path) = &inventory.value.sites {
            let sites = all_sites(&inventory.resolve(path), &opening.program)?;
            opening.files.add(sites_file, sites);
        }
        if let Some(site) = &inventory.value.first_site {
            let (table, terminal) = first_site(site)
                .map_err(|fault| inventory.invalid(format!("[first_site]: {fault}")))?;
            opening.files.add(first_site_file, table);
            opening.terminal = Some(terminal);
        }
        opening.operators =
            operators::of(&inventory.value).map_err(|fault| inventory.invalid(fault))?;
        let url = inventory.value.tills.as_ref().map(tills::check).transpose();
        let first_day = FirstDay {
            tills_url: url
                .map_err(|fault| inventory.invalid(fault))?
                .map(|it| it.to_string()),
            register: register(inventory, &opening.program, env)?,
        };
        if first_day.tills_url.is_some() || first_day.register.is_some() {
            opening.files.add(FIRST_DAY_FILE, first_day.text()?);
        }
        Ok(opening)
    }

    /// A context without an identity.
    pub(super) fn context(&self, plan: &Plan, inventory: &InventoryFile) -> ContextFile {
        let scheme = self.program.id_scheme_names().next();
        ContextFile {
            gateways: plan.gateways.clone(),
            ca: TRUST_COPY.into(),
            program: self.program.id().to_string(),
            time_zone: self.program.time_zone().to_owned(),
            id_scheme: scheme.unwrap_or(NationalId::KR_RRN).to_owned(),
            purpose: Some(inventory.purpose),
            clock: plan.cluster.clock,
            ..ContextFile::default()
        }
    }

    /// Its files in the cluster's directory.
    pub(super) fn files(
        mut self,
        mut context: ContextFile,
        authority: &CertificateAuthority,
        secrets: &Secrets,
        env: &Env,
    ) -> Tree {
        context.terminal = self.terminal;
        if context.terminal.is_some() {
            let mut terminal = Tree::default();
            terminal.add(CONTEXT_FILE, authority::context_text(&context));
            terminal.add(
                TRUST_COPY,
                authority::certificates_only(authority.cert_pem()),
            );
            terminal.add(
                DEVICE_KEY_FILE,
                secrets::text_of(&[DeviceKey::generate(env).seed()]),
            );
            terminal.add(SEALING_PUBLIC_FILE, secrets.sealing_public());
            self.files.add_tree(Path::new(TERMINAL), terminal);
        }
        self.files
    }
}

/// The program, and its file. A loss stops only a program that `fills` the cluster, and never a recovery.
fn program(inventory: &Loaded<InventoryFile>, fills: bool) -> Result<(Program, Vec<u8>), Failure> {
    let named = &inventory.value.program;
    if let Some(text) = shipped::text(named) {
        return Ok((
            quorate_policy::parse(Path::new(named), text)?,
            text.as_bytes().to_vec(),
        ));
    }
    let path = inventory.resolve(Path::new(named));
    if !path.is_file() {
        let shipped = shipped::ALL.map(|(id, _)| id).join(", ");
        let shipped = format!("{}, {shipped}", shipped::EXAMPLE_ID);
        let what = format!("`program`: {named:?} is neither a file nor one of {shipped}");
        return Err(inventory.invalid(what).into());
    }
    let text = config_file::read_text(&path)?;
    let program = if fills {
        quorate_policy::for_founding(&path, &text)?
    } else {
        quorate_policy::parse(&path, &text)?
    };
    Ok((program, keys::read(&path)?))
}

/// The register, if every row is valid.
fn register(
    inventory: &Loaded<InventoryFile>,
    program: &Program,
    env: &Env,
) -> Result<Option<Register>, Failure> {
    let invalid = |what: String| Err(inventory.invalid(what).into());
    let (id, named) = (program.id(), inventory.value.register_id_scheme.as_deref());
    let Some(path) = &inventory.value.register else {
        return match named {
            Some(_) => invalid("there is a `register_id_scheme`, but no `register`".to_owned()),
            None => Ok(None),
        };
    };
    if !program.lists_limits() {
        return invalid(format!(
            "`register`: program {id} has none, because none of its rules has a list `allow`"
        ));
    }
    let schemes: Vec<_> = program.id_scheme_names().collect();
    let Some(scheme) = schemes
        .iter()
        .find(|it| named.is_none_or(|named| named == **it))
    else {
        return invalid(format!(
            "`register_id_scheme`: program {id} has {}",
            schemes.join(", ")
        ));
    };
    let path = inventory.resolve(path);
    let register = Register {
        file: std::path::absolute(&path).map_err(|error| files::cannot_read(&path, &error))?,
        id_scheme: (*scheme).to_owned(),
    };
    register.check(program, env)?;
    Ok(Some(register))
}

/// The file, if every row is valid.
fn all_sites(path: &Path, program: &Program) -> Result<Vec<u8>, Failure> {
    sites_file::read_whole(path, program.languages())?;
    fs::read(path).map_err(|error| files::cannot_read(path, &error))
}

/// A file of sites with this one, and its terminal.
fn first_site(site: &FirstSiteEntry) -> Result<(Vec<u8>, TerminalEntry), String> {
    let row = [
        &*site.address,
        &site.code,
        "",
        "",
        &site.name,
        &site.site_type,
    ];
    let mut writer = csv::Writer::from_writer(Vec::new());
    for record in [COLUMNS, row] {
        writer
            .write_record(record)
            .map_err(|error| error.to_string())?;
    }
    let table = writer.into_inner().map_err(|error| error.to_string())?;
    let mut read = sites::read(&table[..]).map_err(|error| error.to_string())?;
    if let Some(row) = read.bad_rows.pop() {
        return Err(row.fault.replace("`addr`", "`address`"));
    }
    let device = DeviceId::parse(&site.terminal).map_err(|error| format!("`terminal`: {error}"))?;
    let terminal = TerminalEntry {
        site: read.sites.pop().ok_or("its keys are empty")?.code,
        device: device.to_string(),
        key: DEVICE_KEY_FILE.into(),
        sealing_key: Some(SEALING_PUBLIC_FILE.into()),
        journal: None,
    };
    Ok((table, terminal))
}
