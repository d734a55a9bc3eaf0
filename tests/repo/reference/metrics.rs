//! `metrics.md`: what nodes and gateways register, as their endpoints print it.

use prometheus_client::{encoding::text::encode, registry::Registry};

use super::markdown::{Page, code, sentence};

pub(super) fn page() -> Page {
    let mut page = Page::new("Metrics", "the metrics.rs of the node and of the gateway");
    page.text(
        "A node, gateway or archiver with `metrics_listen` in its [configuration](configuration.md) serves `GET /metrics` there, in the\n\
         OpenMetrics text format. The endpoint has neither TLS nor authentication, so choose an internal address. No name, label\n\
         or value identifies a citizen, a site or a device.",
    );
    page.text("A histogram is published as the series `_bucket`, `_sum` and `_count`.");
    for (title, registry) in [
        ("Nodes", quorate_node::metric_registry()),
        ("Gateways", quorate_gateway::metric_registry()),
        (
            "The archiver",
            quorate_archive::archiver::metrics_page().into(),
        ),
    ] {
        page.heading(2, title);
        page.table(["name", "type", "meaning"], rows(&registry));
    }
    page
}

fn rows(registry: &Registry) -> Vec<[String; 3]> {
    let mut text = String::new();
    encode(&mut text, registry).expect("encoding into memory does not fail");
    let lines = |prefix: &'static str| {
        let lines = text.lines();
        lines.filter_map(move |line| line.strip_prefix(prefix)?.split_once(' '))
    };
    let described = lines("# TYPE ").zip(lines("# HELP "));
    let rows = described.map(|((name, kind), (_, help))| {
        let suffix = if kind == "counter" { "_total" } else { "" };
        [
            code(format_args!("{name}{suffix}")),
            kind.to_owned(),
            sentence(help),
        ]
    });
    let rows: Vec<_> = rows.collect();
    // The text leaves out a metric with labels while it has no series, and a registry has no list of its metrics.
    let registered = format!("{registry:?}").matches("Descriptor {").count();
    assert_eq!(
        rows.len(),
        registered,
        "give each metric with labels a series in `metric_registry`"
    );
    rows
}

#[test]
#[should_panic(expected = "give each metric with labels a series")]
fn a_metric_without_series_is_not_left_out() {
    use prometheus_client::metrics::{counter::Counter, family::Family};

    let mut registry = Registry::default();
    let sales = Family::<Vec<(String, String)>, Counter>::default();
    registry.register("sales", "Sales", sales);
    rows(&registry);
}
