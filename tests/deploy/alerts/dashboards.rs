//! Runs the queries of the shipped dashboards.

use std::fs;

use anyhow::{Context as _, ensure};
use serde_json::Value;

use crate::{
    files,
    prometheus::{Prometheus, items},
};

/// Grafana's variables, and the values that it would give them.
const VARIABLES: [(&str, &str); 2] = [("$cluster", ".*"), ("$__rate_interval", "30s")];

/// Fails unless every query of every panel and variable returns a number. Returns how many there are.
pub(crate) fn check(prometheus: &Prometheus) -> anyhow::Result<usize> {
    let mut count = 0;
    for file in fs::read_dir(files::path("deploy/monitoring/dashboards"))? {
        let file = file?.path();
        let dashboard: Value = serde_json::from_slice(&fs::read(&file)?)?;
        let queries = queries(&dashboard);
        ensure!(!queries.is_empty(), "{} has no query", file.display());
        for query in queries {
            let fill = |query: String, (name, value)| query.replace(name, value);
            let query = VARIABLES.into_iter().fold(query.to_owned(), fill);
            let values = prometheus.query(&query).context(query.clone())?;
            let has_data = values.iter().any(|value| value.is_finite());
            ensure!(has_data, "{}: no data for {query}", file.display());
            count += 1;
        }
    }
    Ok(count)
}

fn queries(dashboard: &Value) -> Vec<&str> {
    let targets = items(&dashboard["panels"]).flat_map(|panel| items(&panel["targets"]));
    let of_panels = targets.filter_map(|target| target["expr"].as_str());
    let of_variables = items(&dashboard["templating"]["list"]).filter_map(|variable| {
        let arguments = variable["query"].as_str()?.strip_prefix("label_values(")?;
        Some(arguments.rsplit_once(',')?.0)
    });
    of_panels.chain(of_variables).collect()
}
