//! A real object store on loopback: MinIO, with one bucket that locks its objects.

pub(crate) mod front;

use std::{
    fs::{self, File},
    net::{SocketAddr, TcpListener},
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context as _, anyhow, bail, ensure};
use quorate_harness::need;
use quorate_link::Env;
use tempfile::TempDir;

use crate::setup::Running;

/// The only bucket.
pub(crate) const BUCKET: &str = "backups";
const ACCESS_KEY: &str = "test-key";
const SECRET_KEY: &str = "test-secret";

const START_TIME_MAX: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Another process may take the port before the server does.
const START_ATTEMPTS: usize = 3;

const LOCK: &str = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>\
    <Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";

/// Serves until it is dropped.
pub(crate) struct BucketServer {
    pub(crate) address: SocketAddr,
    process: Running,
    dir: TempDir,
}

impl BucketServer {
    pub(crate) fn start() -> anyhow::Result<Self> {
        let program = need("minio")?;
        let mut log = String::new();
        for _ in 0..START_ATTEMPTS {
            let mut server = Self::spawn(&program)?;
            if server.create_bucket()? {
                server.put("?object-lock=", LOCK.as_bytes())?;
                return Ok(server);
            }
            log = fs::read_to_string(server.dir.path().join("log"))?;
        }
        bail!("MinIO does not start: {log}")
    }

    /// It looks for no updates, reports to nobody, and has no console.
    fn spawn(program: &Path) -> anyhow::Result<Self> {
        let dir = TempDir::new()?;
        let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        let log = File::create(dir.path().join("log"))?;
        let process = Command::new(program)
            .args(["server", "objects", "--address", &address.to_string()])
            .current_dir(dir.path())
            .env_clear()
            .env("HOME", dir.path())
            .envs([
                ("MINIO_ROOT_USER", ACCESS_KEY),
                ("MINIO_ROOT_PASSWORD", SECRET_KEY),
                ("MINIO_UPDATE", "off"),
                ("MINIO_CALLHOME_ENABLE", "off"),
                ("MINIO_BROWSER", "off"),
            ])
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()?;
        Ok(Self {
            address,
            process: Running(process),
            dir,
        })
    }

    /// Waits until the server can do so. `false`: it has ended.
    #[expect(clippy::disallowed_methods, reason = "it waits for a real process")]
    fn create_bucket(&mut self) -> anyhow::Result<bool> {
        let env = Env::system();
        let give_up = env.monotonic() + START_TIME_MAX;
        let locks = "x-amz-bucket-object-lock-enabled: true";
        while self.process.0.try_wait()?.is_none() {
            // It prints its address once it listens there.
            let log = fs::read_to_string(self.dir.path().join("log"))?;
            let created = if log.contains("API: ") {
                self.request("", &["--request", "PUT", "--header", locks])
            } else {
                Err(anyhow!("MinIO does not listen: {log}"))
            };
            if created.is_ok() || env.monotonic() >= give_up {
                return created.map(|_| true);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(false)
    }

    /// A place for backups.
    pub(crate) fn url(&self) -> String {
        format!("s3://{BUCKET}/quorate")
    }

    /// The environment of a command that uses it.
    pub(crate) fn variables(&self) -> Vec<(String, String)> {
        variables(&format!("http://{}", self.address))
    }

    /// The names of all objects, in order.
    pub(crate) fn names(&self) -> anyhow::Result<Vec<String>> {
        let list = String::from_utf8(self.get("?list-type=2")?)?;
        let keys = list.split("<Key>").skip(1);
        let names = keys.filter_map(|rest| Some(rest.split_once("</Key>")?.0.to_owned()));
        Ok(names.collect())
    }

    pub(crate) fn get(&self, name: &str) -> anyhow::Result<Vec<u8>> {
        self.request(name, &[])
    }

    pub(crate) fn put(&self, name: &str, content: &[u8]) -> anyhow::Result<()> {
        let file = self.dir.path().join("upload");
        fs::write(&file, content)?;
        let body = format!("@{}", file.display());
        self.request(name, &["--request", "PUT", "--data-binary", &body])?;
        Ok(())
    }

    /// A request of another client than ours. `target`: a name in the bucket, percent-encoded, or a query.
    fn request(&self, target: &str, options: &[&str]) -> anyhow::Result<Vec<u8>> {
        let output = Command::new("curl")
            .args(["--disable", "--silent", "--show-error", "--fail-with-body"])
            .args(["--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3"])
            .args(["--user", &format!("{ACCESS_KEY}:{SECRET_KEY}")])
            .args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"])
            .args(["--header", "content-type: application/octet-stream"])
            .args(options)
            .arg(format!("http://{}/{BUCKET}/{target}", self.address))
            .output()
            .context("cannot run curl")?;
        let [answer, error] =
            [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
        ensure!(output.status.success(), "{target}: {error}{answer}");
        Ok(output.stdout)
    }
}

/// The environment of a command that uses the store at this endpoint, whatever the tester's own variables say.
pub(crate) fn variables(endpoint: &str) -> Vec<(String, String)> {
    let variables = [
        ("AWS_ACCESS_KEY_ID", ACCESS_KEY),
        ("AWS_SECRET_ACCESS_KEY", SECRET_KEY),
        ("AWS_SESSION_TOKEN", ""),
        ("AWS_CA_BUNDLE", ""),
        ("AWS_ENDPOINT_URL", endpoint),
        ("AWS_ENDPOINT_URL_S3", endpoint),
        ("NO_PROXY", "127.0.0.1"),
    ];
    let variables = variables.into_iter();
    variables
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}
