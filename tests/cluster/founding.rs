//! The life of a cluster from an inventory, on loopback: founding, operators, a new authority and keys, lost disks, a restore.

mod recovery;
mod trust;

pub(crate) use recovery::files_in;

use std::{
    fs::{self, File},
    io::Write as _,
    os::unix::fs::PermissionsExt as _,
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use quorate_harness::citizens;
use quorate_link::Env;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _, soon},
    commands::result_or_error,
    demo::free_port_base,
    setup::{Running, block_on, take_turn},
    station::rows,
};

/// Each process: its machine, and its command.
const PROCESSES: [(&str, &str); 4] = [
    ("a", "node"),
    ("b", "node"),
    ("c", "node"),
    ("a", "gateway"),
];

/// Stands in for `ssh -- HOST sudo -n quorate install -`. A machine is a directory with the name of its host.
const LOGIN: &str = "#!/bin/sh\nhost=$2\nshift 5\nexec \"$PROGRAM\" \"$@\" --to \"$host\"\n";

#[test]
fn a_cluster_is_founded_once_and_managed_from_its_directory() -> Result<()> {
    let mut site = Site::new()?;
    site.write_inventory("first")?;
    site.ok("init inventory.toml")?;
    site.ok("deploy --ssh ./login")?;
    site.start()?;
    site.until(5, "admin status --timeout 1s", "has not found the cluster")?;
    site.directory_of("reader", "auditor")?;
    site.refuses("open --dir reader", "ROLE_REQUIRED")?;
    ensure!(site.ok("open")?["was_open"] == false);
    site.sell(0)?;
    ensure!(site.ok("open")?["was_open"] == true);
    // There is no backup yet, but the inventory declares that there is no archive.
    site.checks(0, "")?;

    an_operator_is_revoked(&site)?;
    the_authority_and_keys_are_replaced(&site)?;
    site.ok("pki key new backup.key")?;
    site.ok("admin backup create backups --key backup.key")?;

    a_gateway_that_knows_the_cluster_founds_no_other(&mut site)?;
    site.lose_disks()?;
    site.start()?;
    site.until(5, "open --wait 1s --timeout 1s", "is not founded again")?;
    site.until(5, "admin status --timeout 1s", "has not found the cluster")?;

    site.lose_disks()?;
    site.write_inventory("second")?;
    site.ok("init inventory.toml --dir second --restoring quorate-cluster")?;
    site.run(1, "deploy --ssh ./login --dir second")?;
    site.ok("deploy --ssh ./login --dir second --replace")?;
    site.start()?;
    site.ok("open --dir second")?;
    // An empty successor gives no final answer.
    let show = "stock show --timeout 1s --context quorate-cluster/terminal/context.toml";
    site.until(5, show, "being restored")?;
    site.checks(5, "RESTORING")?;
    site.ok("restore backups --key backup.key --config second/context.toml")?;
    // The terminal is as it was, and the person has had their ration.
    site.sell(3)
}

/// Every command that `init` prints after `open` is run as printed, by a shell.
#[test]
fn the_hints_lead_to_the_first_sale_of_a_card_program() -> Result<()> {
    const FUEL: &str = "{id: fuel, time_zone: Asia/Colombo, id_schemes: [{name: PLATE, shapes: ['A{3}9{4}']}], cards: required, \
        products: [{id: petrol, name: Petrol}], classes: [car], \
        rules: [{id: weekly, from: '2020-01-01T00:00', largest_sale: 15, allow: [{for: [car], amount: 15, per: week}]}]}";
    let mut site = Site::new()?;
    site.write_inventory("first")?;
    let (place, tills) = (site.place.path().to_owned(), site.port_base + 70);
    let more = format!(
        "program = 'fuel.yaml'\nregister = 'register.csv'\ntills = {{ url = 'http://localhost:{tills}' }}\n\
         operators = [{{ names = ['desk-1', 'desk-2'], roles = ['support'] }}]"
    );
    let inventory = site
        .read("inventory.toml")?
        .replace("program = 'mask'", &more)
        .replace("ports = {", &format!("ports = {{ tills = {tills},"));
    site.write("inventory.toml", &inventory)?;
    site.write("fuel.yaml", FUEL)?;
    site.write("register.csv", "id,class\nCAB1234,car\n")?;
    let hints: Vec<String> =
        serde_json::from_value(site.ok("init inventory.toml")?["next"].take())?;
    site.ok("deploy --ssh ./login")?;
    site.start()?;
    ensure!(site.ok("open")?["next"] == json!(hints[2..]));

    let [card, sell, code, letters] = &hints[2..] else {
        anyhow::bail!("{hints:?}");
    };
    let follow = |hint: &str, typed: &str| {
        let script =
            format!("quorate() {{ \"$PROGRAM\" \"$@\" --output=json; }}; echo \"$TYPED\" | {hint}");
        let mut shell = Command::new("sh");
        shell
            .current_dir(&place)
            .envs([("PROGRAM", PROGRAM), ("TYPED", typed)]);
        let ended = shell.args(["-c", &script]).output()?;
        ensure!(ended.status.success(), "`{hint}`: {ended:?}");
        Ok(serde_json::from_slice::<Value>(&ended.stdout)?)
    };
    // Without a terminal, `-` stands for the question.
    let card = follow(&format!("{card} -"), "CAB1234")?;
    card.has(json!({"class": "car"}))?;
    let card = card["text"].as_str().context("a card")?;
    follow(&format!("{sell} -"), card)?;
    ensure!(follow(code, "")?["device_id"] == "till-2");
    ensure!(follow(letters, "")?["reprinted"] == 1);
    site.read("letters.html")?
        .says(&format!("http://localhost:{tills}"))?;
    let mut browser = std::net::TcpStream::connect(("127.0.0.1", tills))?;
    write!(
        browser,
        "GET / HTTP/1.1\r\nHost: localhost:{tills}\r\nConnection: close\r\n\r\n"
    )?;
    let page = std::io::read_to_string(browser)?;
    ensure!(
        page.starts_with("HTTP/1.1 200") && page.contains("text/html"),
        "{page}"
    );

    let desk = "--context quorate-cluster/operators/desk-2/context.toml";
    site.ok(&format!("admin report irregular {desk}"))?;
    site.refuses(&format!("admin report tills {desk}"), "ROLE_REQUIRED")
}

fn an_operator_is_revoked(site: &Site) -> Result<()> {
    const STATUS: &str = "admin status --timeout 3s --context night/context.toml";
    site.ok("pki issue operator night --roles auditor --out night")?;
    site.until(0, STATUS, "")?;
    site.ok("pki renew night/operator.pem")?;
    let revoked = site.ok("pki revoke night")?;
    ensure!(rows(&revoked["certificates"]).count() == 2, "{revoked}");
    site.deploy()?;
    site.until(5, STATUS, "it is revoked")?;
    site.run(2, "pki renew night/operator.pem")?;
    site.run(2, "pki revoke nobody")?;
    ensure!(site.ok("pki list night/operator.pem")?["certificates"][0]["state"] == "revoked");
    a_connected_system_is_no_operator_and_is_revoked(site)?;
    site.ok("admin status").map(drop)
}

fn a_connected_system_is_no_operator_and_is_revoked(site: &Site) -> Result<()> {
    const STATUS: &str =
        "admin status --timeout 3s --context quorate-cluster/integrations/app/context.toml";
    site.run(2, "pki issue gateway app --role holders")?;
    site.ok("pki issue integration app --role holders")?;
    site.run(2, "pki issue operator app --roles support")?;
    site.refuses(STATUS, "ROLE_REQUIRED")?;
    site.ok("pki renew quorate-cluster/integrations/app/integration.pem")?;
    let revoked = site.ok("pki revoke app")?;
    ensure!(rows(&revoked["certificates"]).count() == 2, "{revoked}");
    site.deploy()?;
    site.until(5, STATUS, "it is revoked")
}

fn the_authority_and_keys_are_replaced(site: &Site) -> Result<()> {
    let public_key = || site.ok("pki key sealing a/sealing-keys");
    let old_key = public_key()?;
    site.ok("pki authority add")?;
    site.run(2, "pki authority add")?;
    site.run(2, "pki authority retire --yes")?;
    site.ok("pki key add sealing-keys")?;
    site.ok("pki key add pepper")?;
    site.deploy()?;
    ensure!(public_key()? == old_key);
    site.refuses("pki key retire pepper", "still needs")?;

    site.ok("pki renew --new-key")?;
    site.ok("pki key promote sealing-keys")?;
    site.deploy()?;
    for command in ["pki authority retire", "pki key retire sealing-keys"] {
        site.refuses(command, "add --yes")?;
        site.ok(&format!("{command} --yes"))?;
    }
    site.run(2, "pki key retire sealing-keys --yes")?;
    site.deploy()?;
    ensure!(public_key()? != old_key);
    // The operator and the terminal trust only the new authority.
    site.until(0, "admin status", "")?;
    site.sell(3)
}

fn a_gateway_that_knows_the_cluster_founds_no_other(site: &mut Site) -> Result<()> {
    let gateway = site.processes.pop().context("the gateway is the last")?;
    let restarted = site
        .lose_disks()
        .and_then(|()| site.start_some(&PROCESSES[..3]));
    site.processes.push(gateway);
    restarted?;
    let log = || site.read("a-node.log");
    block_on(soon(|| log()?.says("serving").map(drop)))?;
    site.directory_of("forgetful", "cluster")?;
    site.until(5, "open --dir forgetful --wait 1s --timeout 1s", "leaders")?;
    ensure!(!log()?.contains("allowed founding"), "{}", log()?);
    Ok(())
}

/// The operator's directory, and the machines below it.
struct Site {
    /// The first field, so that the processes end before their files are removed.
    processes: Vec<Running>,
    place: TempDir,
    port_base: u16,
    env: Env,
    /// The last field, so that the next test starts only after the processes have ended.
    _turn: File,
}

impl Site {
    fn new() -> Result<Self> {
        let (env, _turn) = (Env::system(), take_turn()?);
        let port_base = free_port_base(&env)?;
        let place = tempfile::tempdir()?;
        let login = place.path().join("login");
        fs::write(&login, LOGIN)?;
        fs::set_permissions(login, fs::Permissions::from_mode(0o700))?;
        Ok(Self {
            place,
            port_base,
            processes: Vec::new(),
            env,
            _turn,
        })
    }

    fn write_inventory(&self, cluster_id: &str) -> Result<()> {
        let mut text = format!(
            "cluster_id = '{cluster_id}'\npopulation = 1000\nshards = 1\nprogram = 'mask'\ndata_dir = 'data'\narchive = 'none'\n\
             first_site = {{ code = '11000001', name = 'First', address = 'Here', type = '01' }}\n"
        );
        let (gateway, gateway_metrics) = (self.port_base, self.port_base + 50);
        for (number, name) in (1..).zip(["a", "b", "c"]) {
            let roles = if name == "a" {
                "'node', 'gateway'"
            } else {
                "'node'"
            };
            let (node, node_metrics) =
                (self.port_base + 100 + number, self.port_base + 110 + number);
            text += &format!(
                "[[machine]]\nname = '{name}'\nssh = '{name}'\nzone = '{name}'\naddress = '127.0.0.1'\nroles = [{roles}]\n\
                 ports = {{ node = {node}, node_metrics = {node_metrics}, gateway = {gateway}, gateway_metrics = {gateway_metrics} }}\n"
            );
        }
        self.write("inventory.toml", &text)
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(PROGRAM);
        command
            .current_dir(self.place.path())
            .env("PROGRAM", PROGRAM)
            .env("QUORATE_CONTEXT", "quorate-cluster/context.toml")
            .env_remove("QUORATE_DIR")
            .args(arguments.split(' '))
            .arg("--output=json");
        command
    }

    /// The command's JSON, if it ends with `code`.
    fn run(&self, code: i32, arguments: &str) -> Result<Value> {
        let ended = self.command(arguments).output()?;
        let printed = result_or_error(&ended);
        ensure!(
            ended.status.code() == Some(code),
            "`{arguments}`: {}: {printed}",
            ended.status
        );
        Ok(serde_json::from_str(
            printed.lines().last().context("no output")?,
        )?)
    }

    /// Repeats a command until it ends with `code` and prints `words`.
    fn until(&self, code: i32, arguments: &str, words: &str) -> Result<()> {
        let attempt = || self.run(code, arguments)?.says(words).map(drop);
        block_on(soon(attempt)).with_context(|| format!("`{arguments}`"))
    }

    /// Repeats a command until it refuses its input with these words.
    fn refuses(&self, arguments: &str, words: &str) -> Result<()> {
        self.until(2, arguments, words)
    }

    /// Repeats `admin status --check` until it ends with `code` and prints `words`.
    fn checks(&self, code: i32, words: &str) -> Result<()> {
        self.until(code, "admin status --check", words)
    }

    fn ok(&self, arguments: &str) -> Result<Value> {
        self.run(0, arguments)
    }

    fn read(&self, name: &str) -> Result<String> {
        Ok(fs::read_to_string(self.path(name))?)
    }

    fn write(&self, name: &str, text: &str) -> Result<()> {
        Ok(fs::write(self.path(name), text)?)
    }

    /// Sells one person's whole ration at the first terminal.
    fn sell(&self, code: i32) -> Result<()> {
        let mut command = self.command(&format!("sell - --qty 2 {}", recovery::TILL));
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        let id = citizens::number(1);
        writeln!(child.stdin.take().context("a pipe")?, "{id}")?;
        let ended = child.wait_with_output()?;
        ensure!(ended.status.code() == Some(code), "{ended:?}");
        Ok(())
    }

    /// Writes a directory from which a new operator can run `open`, and which has founded nothing.
    fn directory_of(&self, operator: &str, role: &str) -> Result<()> {
        self.ok(&format!(
            "pki issue operator {operator} --roles {role} --out {operator}"
        ))?;
        let cluster = |directory| self.place.path().join(directory).join("cluster.toml");
        fs::copy(cluster("quorate-cluster"), cluster(operator))?;
        Ok(())
    }

    fn start(&mut self) -> Result<()> {
        self.start_some(&PROCESSES)
    }

    fn start_some(&mut self, processes: &[(&str, &str)]) -> Result<()> {
        for (machine, kind) in processes {
            let log = File::create(self.place.path().join(format!("{machine}-{kind}.log")))?;
            let arguments = format!(
                "{kind} --config {machine}/{kind}.toml --parent {}",
                std::process::id()
            );
            let child = self
                .command(&arguments)
                .stdout(Stdio::null())
                .stderr(log)
                .spawn()?;
            self.processes.push(Running(child));
        }
        Ok(())
    }

    fn deploy(&self) -> Result<()> {
        self.ok("deploy --ssh ./login")?;
        let mut processes = self.processes.iter();
        Ok(processes.try_for_each(|child| kill_process(Pid::from_child(&child.0), Signal::HUP))?)
    }

    fn lose_disks(&mut self) -> Result<()> {
        self.processes.clear();
        for (machine, _) in PROCESSES {
            let data = self.path(machine).join("data");
            if data.exists() {
                fs::remove_dir_all(data)?;
            }
        }
        Ok(())
    }
}
