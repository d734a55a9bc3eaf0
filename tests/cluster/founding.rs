//! The life of a cluster from an inventory, on loopback: founding, operators, a new authority and keys, lost disks, a restore.

mod recovery;
mod trust;

use std::{
    fs::{self, File},
    io::Write as _,
    os::unix::fs::PermissionsExt as _,
    process::{Child, Command, Stdio},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use quorate_harness::{citizens, cluster};
use quorate_link::Env;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::{PROGRAM, demo::free_port_base};

/// Each process: its machine, and its command.
const PROCESSES: [(&str, &str); 4] = [
    ("a", "node"),
    ("b", "node"),
    ("c", "node"),
    ("a", "gateway"),
];

/// Stands in for `ssh -- HOST sudo -n quorate install -`. A machine is a directory with the name of its host.
const LOGIN: &str = "#!/bin/sh\nhost=$2\nshift 5\nexec \"$PROGRAM\" \"$@\" --to \"$host\"\n";

const PATIENCE: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[tokio::test]
async fn a_cluster_is_founded_once_and_managed_from_its_directory() -> Result<()> {
    let env = Env::system();
    let _turn = cluster::take_turn(&env).await?;
    let mut site = Site::new(free_port_base(&env)?, env)?;
    site.write_inventory("first")?;
    site.run(0, "init inventory.toml")?;
    site.run(0, "deploy --ssh ./login")?;
    site.start()?;
    site.until(5, "admin status --timeout 1s", "has not found the cluster")
        .await?;
    site.directory_of("reader", "auditor")?;
    site.until(2, "open --dir reader", "ROLE_REQUIRED").await?;
    ensure!(site.run(0, "open")?["was_open"] == false);
    site.sell(0)?;
    ensure!(site.run(0, "open")?["was_open"] == true);
    // There is no backup yet, but the inventory declares that there is no archive.
    site.until(0, "admin status --check", "").await?;

    an_operator_is_revoked(&site).await?;
    the_authority_and_keys_are_replaced(&site).await?;
    site.run(0, "pki key new backup.key")?;
    site.run(0, "admin backup create backups --key backup.key")?;

    a_gateway_that_knows_the_cluster_founds_no_other(&mut site).await?;
    site.lose_disks()?;
    site.start()?;
    site.until(5, "open --wait 1s --timeout 1s", "is not founded again")
        .await?;
    site.until(5, "admin status --timeout 1s", "has not found the cluster")
        .await?;

    site.lose_disks()?;
    site.write_inventory("second")?;
    site.run(
        0,
        "init inventory.toml --dir second --restoring quorate-cluster",
    )?;
    site.run(1, "deploy --ssh ./login --dir second")?;
    site.run(0, "deploy --ssh ./login --dir second --replace")?;
    site.start()?;
    site.run(0, "open --dir second")?;
    // An empty successor gives no final answer.
    site.until(
        5,
        "stock show --timeout 1s --context quorate-cluster/terminal/context.toml",
        "being restored",
    )
    .await?;
    site.until(5, "admin status --check", "RESTORING").await?;
    site.run(
        0,
        "restore backups --key backup.key --config second/context.toml",
    )?;
    // The terminal is as it was, and the person has had their ration.
    site.sell(3)
}

/// Every command that `init` prints after `open` is run as printed, by a shell.
#[tokio::test]
async fn the_hints_lead_to_the_first_sale_of_a_card_program() -> Result<()> {
    const FUEL: &str = "{id: fuel, time_zone: Asia/Colombo, id_schemes: [{name: PLATE, shapes: ['A{3}9{4}']}], cards: required, \
        products: [{id: petrol, name: Petrol}], classes: [car], \
        rules: [{id: weekly, from: '2020-01-01T00:00', largest_sale: 15, allow: [{for: [car], amount: 15, per: week}]}]}";
    let env = Env::system();
    let _turn = cluster::take_turn(&env).await?;
    let mut site = Site::new(free_port_base(&env)?, env)?;
    site.write_inventory("first")?;
    let (place, tills) = (site.place.path().to_owned(), site.port_base + 70);
    let more = format!(
        "program = 'fuel.yaml'\nregister = 'register.csv'\ntills = {{ url = 'http://localhost:{tills}' }}\n\
         operators = [{{ names = ['desk-1', 'desk-2'], roles = ['support'] }}]"
    );
    let inventory =
        fs::read_to_string(place.join("inventory.toml"))?.replace("program = 'mask'", &more);
    fs::write(
        place.join("inventory.toml"),
        inventory.replace("ports = {", &format!("ports = {{ tills = {tills},")),
    )?;
    fs::write(place.join("fuel.yaml"), FUEL)?;
    fs::write(place.join("register.csv"), "id,class\nCAB1234,car\n")?;
    let hints: Vec<String> =
        serde_json::from_value(site.run(0, "init inventory.toml")?["next"].take())?;
    site.run(0, "deploy --ssh ./login")?;
    site.start()?;
    ensure!(site.run(0, "open")?["next"] == serde_json::json!(hints[2..]));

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
    ensure!(card["class"] == "car", "{card}");
    follow(
        &format!("{sell} -"),
        card["text"].as_str().context("a card")?,
    )?;
    ensure!(follow(code, "")?["device_id"] == "till-2");
    ensure!(follow(letters, "")?["reprinted"] == 1);
    ensure!(
        fs::read_to_string(place.join("letters.html"))?
            .contains(&format!("http://localhost:{tills}"))
    );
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
    site.run(0, &format!("admin report irregular {desk}"))?;
    site.until(2, &format!("admin report tills {desk}"), "ROLE_REQUIRED")
        .await
}

async fn an_operator_is_revoked(site: &Site) -> Result<()> {
    const STATUS: &str = "admin status --timeout 3s --context night/context.toml";
    site.run(0, "pki issue operator night --roles auditor --out night")?;
    site.until(0, STATUS, "").await?;
    site.run(0, "pki renew night/operator.pem")?;
    let revoked = site.run(0, "pki revoke night")?;
    ensure!(
        revoked["certificates"].as_array().map(Vec::len) == Some(2),
        "{revoked}"
    );
    site.deploy()?;
    site.until(5, STATUS, "it is revoked").await?;
    site.run(2, "pki renew night/operator.pem")?;
    site.run(2, "pki revoke nobody")?;
    ensure!(site.run(0, "pki list night/operator.pem")?["certificates"][0]["state"] == "revoked");
    a_connected_system_is_no_operator_and_is_revoked(site).await?;
    site.run(0, "admin status").map(drop)
}

async fn a_connected_system_is_no_operator_and_is_revoked(site: &Site) -> Result<()> {
    const STATUS: &str =
        "admin status --timeout 3s --context quorate-cluster/integrations/app/context.toml";
    site.run(2, "pki issue gateway app --role holders")?;
    site.run(0, "pki issue integration app --role holders")?;
    site.run(2, "pki issue operator app --roles support")?;
    site.until(2, STATUS, "ROLE_REQUIRED").await?;
    site.run(
        0,
        "pki renew quorate-cluster/integrations/app/integration.pem",
    )?;
    let revoked = site.run(0, "pki revoke app")?;
    ensure!(
        revoked["certificates"].as_array().map(Vec::len) == Some(2),
        "{revoked}"
    );
    site.deploy()?;
    site.until(5, STATUS, "it is revoked").await
}

async fn the_authority_and_keys_are_replaced(site: &Site) -> Result<()> {
    let public_key = || site.run(0, "pki key sealing a/sealing-keys");
    let old_key = public_key()?;
    site.run(0, "pki authority add")?;
    site.run(2, "pki authority add")?;
    site.run(2, "pki authority retire --yes")?;
    site.run(0, "pki key add sealing-keys")?;
    site.run(0, "pki key add pepper")?;
    site.deploy()?;
    ensure!(public_key()? == old_key);
    site.until(2, "pki key retire pepper", "still needs")
        .await?;

    site.run(0, "pki renew --new-key")?;
    site.run(0, "pki key promote sealing-keys")?;
    site.deploy()?;
    for command in ["pki authority retire", "pki key retire sealing-keys"] {
        site.until(2, command, "add --yes").await?;
        site.run(0, &format!("{command} --yes"))?;
    }
    site.run(2, "pki key retire sealing-keys --yes")?;
    site.deploy()?;
    ensure!(public_key()? != old_key);
    // The operator and the terminal trust only the new authority.
    site.until(0, "admin status", "").await?;
    site.sell(3)
}

async fn a_gateway_that_knows_the_cluster_founds_no_other(site: &mut Site) -> Result<()> {
    let gateway = site.processes.pop().context("the gateway is the last")?;
    let restarted = site
        .lose_disks()
        .and_then(|()| site.start_some(&PROCESSES[..3]));
    site.processes.push(gateway);
    restarted?;
    let log = || fs::read_to_string(site.place.path().join("a-node.log"));
    let give_up = site.env.monotonic() + PATIENCE;
    while !log()?.contains("serving") {
        ensure!(site.env.monotonic() < give_up, "{}", log()?);
        site.env.sleep(POLL_INTERVAL).await;
    }
    site.directory_of("forgetful", "cluster")?;
    site.until(5, "open --dir forgetful --wait 1s --timeout 1s", "leaders")
        .await?;
    ensure!(!log()?.contains("allowed founding"), "{}", log()?);
    Ok(())
}

/// The operator's directory, and the machines below it.
struct Site {
    place: TempDir,
    port_base: u16,
    processes: Vec<Child>,
    env: Env,
}

impl Site {
    fn new(port_base: u16, env: Env) -> Result<Self> {
        let place = tempfile::tempdir()?;
        let login = place.path().join("login");
        fs::write(&login, LOGIN)?;
        fs::set_permissions(login, fs::Permissions::from_mode(0o700))?;
        Ok(Self {
            place,
            port_base,
            processes: Vec::new(),
            env,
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
        Ok(fs::write(self.place.path().join("inventory.toml"), text)?)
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
        let printed = if ended.stdout.is_empty() {
            &ended.stderr
        } else {
            &ended.stdout
        };
        let printed = String::from_utf8_lossy(printed);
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
    async fn until(&self, code: i32, arguments: &str, words: &str) -> Result<()> {
        let give_up = self.env.monotonic() + PATIENCE;
        loop {
            let ended = self.run(code, arguments).map(|json| json.to_string());
            if ended.as_ref().is_ok_and(|text| text.contains(words)) {
                return Ok(());
            }
            ensure!(
                self.env.monotonic() < give_up,
                "`{arguments}` never said {words:?}: {ended:?}"
            );
            self.env.sleep(POLL_INTERVAL).await;
        }
    }

    /// Sells one person's whole ration at the first terminal.
    fn sell(&self, code: i32) -> Result<()> {
        let mut command = self.command(
            "sell - --qty 2 --timeout 60s --context quorate-cluster/terminal/context.toml",
        );
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        writeln!(
            child.stdin.take().context("a pipe")?,
            "{}",
            citizens::number(1)
        )?;
        let ended = child.wait_with_output()?;
        ensure!(ended.status.code() == Some(code), "{ended:?}");
        Ok(())
    }

    /// Writes a directory from which a new operator can run `open`, and which has founded nothing.
    fn directory_of(&self, operator: &str, role: &str) -> Result<()> {
        self.run(
            0,
            &format!("pki issue operator {operator} --roles {role} --out {operator}"),
        )?;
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
            self.processes.push(child);
        }
        Ok(())
    }

    fn deploy(&self) -> Result<()> {
        self.run(0, "deploy --ssh ./login")?;
        let mut processes = self.processes.iter();
        Ok(processes.try_for_each(|child| kill_process(Pid::from_child(child), Signal::HUP))?)
    }

    fn lose_disks(&mut self) -> Result<()> {
        self.kill();
        for (machine, _) in PROCESSES {
            let data = self.place.path().join(machine).join("data");
            if data.exists() {
                fs::remove_dir_all(data)?;
            }
        }
        Ok(())
    }

    fn kill(&mut self) {
        for mut child in self.processes.drain(..) {
            let _ended_before = child.kill();
            let _reaped = child.wait();
        }
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.kill();
    }
}
