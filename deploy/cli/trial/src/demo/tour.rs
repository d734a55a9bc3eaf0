//! The commands that the demo suggests, ready to paste.

use std::{collections::BTreeMap, path::Path};

use quorate_common::{
    context_file::DEMO_CONTEXT,
    exit::Failure,
    ui::output::{self, Painter, Style},
};
use quorate_link::Env;
use quorate_setup::cluster_dir::shell_word;
use serde::Serialize;

use super::selling::{self, Selling, Step};
use crate::local_cluster::{
    children::Children,
    example,
    layout::{Layout, ProcessId},
    populate::Populated,
};

/// The running processes, and the suggested commands.
#[derive(Serialize)]
pub(super) struct Tour {
    ready: &'static str,
    dir: String,
    context: String,
    gateways: Vec<String>,
    pages: Pages,
    /// Process ids by name.
    processes: BTreeMap<String, u32>,
    #[serde(skip)]
    setup: Vec<String>,
    #[serde(skip)]
    steps: Vec<Step>,
}

/// Addresses for a browser.
#[derive(Serialize)]
struct Pages {
    public: String,
    till: String,
    /// Works once.
    console: String,
}

impl Tour {
    pub(super) fn new(
        layout: &Layout,
        children: &Children,
        console: String,
        cluster: &Populated,
        env: &Env,
    ) -> Result<Self, Failure> {
        let here = std::env::current_dir().map_err(|error| {
            Failure::unexpected(format!("cannot read the current directory: {error}"))
        })?;
        let processes = layout.nodes().chain(layout.gateways());
        let processes = processes.filter_map(|who| Some((who.name(), children.pid(who)?)));
        let gateways = layout.gateways().map(|who| layout.address(who));
        let context = here.join(layout.context_file());
        Ok(Self {
            ready: "demo",
            dir: layout.root.display().to_string(),
            context: context.display().to_string(),
            gateways: gateways.collect(),
            pages: Pages {
                public: page(layout.public_port(ProcessId::Gateway(1))),
                till: page(layout.tills_port(ProcessId::Gateway(1))),
                console,
            },
            processes: processes.collect(),
            setup: setup(&here, &context),
            steps: steps(layout, children, cluster, env),
        })
    }

    pub(super) fn render(&self, painter: Painter) -> String {
        let mut text = format!(
            "\n{}\n\n",
            painter.paint(
                Style::Strong,
                "Ready. Ctrl-C here stops everything. In a browser:"
            )
        );
        let Pages {
            public,
            till,
            console,
        } = &self.pages;
        text.push_str(&output::facts([
            ("for everybody", public.clone()),
            ("for a clerk", format!("{till} (with a code: see below)")),
            (
                "for you",
                format!("{console} (once; then run `quorate console`)"),
            ),
        ]));
        text.push_str("\n\nIn another terminal:\n\n");
        for line in &self.setup {
            text.push_str(&format!("  {line}\n"));
        }
        for step in &self.steps {
            text.push('\n');
            let about = format!("# {}", step.about);
            text.push_str(&format!("  {}\n", painter.paint(Style::Faint, &about)));
            for command in &step.commands {
                text.push_str(&format!("  {command}\n"));
            }
        }
        text
    }
}

fn page(port: u16) -> String {
    format!("http://localhost:{port}")
}

/// Commands that prepare another shell.
fn setup(here: &Path, context: &Path) -> Vec<String> {
    let mut lines = vec![format!("cd {}", shell_word(here))];
    let invoked_as = std::env::args_os().next().unwrap_or_default();
    let invoked_as = Path::new(&invoked_as);
    // A bare name was found in the PATH.
    if invoked_as.components().count() > 1 {
        lines.push(format!(
            "alias quorate={}",
            shell_word(&here.join(invoked_as))
        ));
    }
    if here.join(DEMO_CONTEXT) != context {
        lines.push(format!("export QUORATE_CONTEXT={}", shell_word(context)));
    }
    lines
}

fn steps(layout: &Layout, children: &Children, cluster: &Populated, env: &Env) -> Vec<Step> {
    let Selling {
        mut steps,
        at_the_till,
        another,
    } = match &cluster.invented {
        Some(invented) => selling::of(invented, layout, env),
        None => selling::of_example(layout, env),
    };
    let (step, status) = (Step::new, &cluster.status);
    let till = "a code that turns a browser into a till";
    steps.extend([
        step(
            "receive goods, and look at what the public sees",
            vec![
                "quorate stock receive 50".to_owned(),
                format!(
                    "curl -s http://{}/v1/sites/{}",
                    layout.public_address(ProcessId::Gateway(1)),
                    example::SITE
                ),
            ],
        ),
        step(
            &at_the_till.map_or_else(|| till.to_owned(), |what| format!("{till}; there, {what}")),
            vec!["quorate admin device code --site 11000003".to_owned()],
        ),
    ]);
    let busiest = status.nodes.iter().max_by_key(|node| node.leaders);
    let busiest = busiest.and_then(|node| {
        let who = ProcessId::Node(u16::try_from(node.node_id).ok()?);
        Some((who, children.pid(who)?, node.leaders))
    });
    if let Some((who, pid, leaders)) = busiest {
        let config = layout.config_file(who);
        steps.push(step(
            &format!(
                "kill {}, which leads {}{}",
                who.name(),
                output::counted(leaders, "shard"),
                if another.is_some() {
                    ", and sell on"
                } else {
                    ""
                }
            ),
            [format!("kill -9 {pid}")]
                .into_iter()
                .chain(another)
                .chain(["quorate admin status".to_owned()])
                .collect(),
        ));
        steps.push(step(
            "bring it back, in the background: `kill %1` stops it",
            vec![format!(
                "quorate node --config {} &>> {} &",
                shell_word(&config),
                shell_word(&layout.log_file(who))
            )],
        ));
    }
    steps.push(step(
        "do all replicas hold the same?",
        vec!["quorate admin verify".to_owned()],
    ));
    steps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_can_be_pasted() {
        assert_eq!(
            shell_word(Path::new("/tmp/quorate-demo")),
            "/tmp/quorate-demo"
        );
        assert_eq!(
            shell_word(Path::new("/tmp/my demo's")),
            r"'/tmp/my demo'\''s'"
        );
    }

    #[test]
    fn the_context_is_exported_only_if_it_is_not_the_default() {
        let here = Path::new("/tmp/x");
        let usual = setup(here, &here.join(DEMO_CONTEXT));
        assert!(usual.iter().all(|line| !line.starts_with("export")));
        let other = setup(here, Path::new("/tmp/y/context.toml"));
        assert!(other.iter().any(|line| line.starts_with("export")));
    }
}
