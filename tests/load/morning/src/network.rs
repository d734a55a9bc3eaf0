//! The kernel counts the connections of a whole network namespace, so runs with shares have a namespace of their own.

use std::{env, os::unix::process::CommandExt as _, process::Command};

use anyhow::Context as _;

/// All terminals have one address. With the usual range of ports, the search for a free one takes a quarter of a generator's time.
const SET_UP: &str = r#"ip link set lo up && echo 20000 65535 >/proc/sys/net/ipv4/ip_local_port_range \
    && echo 0 >/proc/sys/net/ipv4/tcp_max_tw_buckets && exec "$0" "$@""#;

/// Replaces this process by the same command in a new namespace, with one more flag. Returns only if that fails.
pub(crate) fn isolate(flag: &str) -> anyhow::Result<()> {
    let error = Command::new("unshare")
        .args(["--net", "sh", "-c", SET_UP])
        .arg(env::current_exe()?)
        .args(env::args_os().skip(1))
        .arg(flag)
        .exec();
    Err(error).with_context(|| format!("`unshare` cannot be started; {flag} does without it"))
}
