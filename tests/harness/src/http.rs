//! A blocking HTTP client for metrics, probes and Prometheus.

use std::{
    io::{Read as _, Write as _},
    net::TcpStream,
    time::Duration,
};

use anyhow::Context as _;

/// A server on a busy machine answers long before this.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(30);

/// Gets a path from `host:port` as plain text. Returns the status and the body.
///
/// # Errors
/// Nothing answers there.
pub fn get(address: &str, path: &str) -> anyhow::Result<(u16, String)> {
    let exchange = || {
        let mut socket = TcpStream::connect(address)?;
        socket.set_read_timeout(Some(ANSWER_TIME_MAX))?;
        // With this version, the body is not chunked and ends with the connection.
        let request = format!("GET {path} HTTP/1.0\r\nAccept: text/plain\r\n\r\n");
        socket.write_all(request.as_bytes())?;
        let mut answer = String::new();
        socket.read_to_string(&mut answer)?;
        let (head, body) = answer.split_once("\r\n\r\n").context("no answer")?;
        let status = head.split(' ').nth(1).context("no status")?;
        anyhow::Ok((status.parse()?, body.to_owned()))
    };
    exchange().with_context(|| format!("GET {address}{path}"))
}

/// The value of a series, such as `sales_total{result="failed"}`, at `host:port`; `None` if there is no such series.
///
/// # Errors
/// Nothing answers there.
pub fn metric(address: &str, series: &str) -> anyhow::Result<Option<f64>> {
    let (_, text) = get(address, "/metrics")?;
    let mut lines = text.lines();
    let value = lines.find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
    Ok(value.map(str::parse).transpose()?)
}
