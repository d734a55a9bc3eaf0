//! The value of `--log`.
//!
//! A filter names modules. One that was written for an earlier release still selects the same events, although they have moved.

/// The modules that log: their name in a release, and their name today.
#[rustfmt::skip]
const MOVED: &[(&str, &str)] = &[
    // Up to 0.3.0.
    ("quorate::archive", "quorate_archive::place"),
    ("quorate::archive::copy", "quorate_archive::copy"),
    ("quorate::commands::archiver", "quorate_archive::archiver"),
    ("quorate::commands::args", "quorate::counter::args"),
    ("quorate::commands::load", "quorate_trial::load"),
    ("quorate::commands::replay", "quorate_trial::replay"),
    ("quorate::commands::restore", "quorate_archive::restore"),
    ("quorate::commands::sale", "quorate::counter::sale"),
    ("quorate::commands::sandbox", "quorate_trial::sandbox"),
    ("quorate::commands::terminal", "quorate::counter::terminal"),
    ("quorate::config", "quorate_setup::config"),
    ("quorate::config::file", "quorate_common::config_file"),
    ("quorate::config::program", "quorate_policy"),
    ("quorate::local_cluster", "quorate_trial::local_cluster"),
    ("quorate::process", "quorate_common::process"),
    ("quorate::sites_file", "quorate_common::sites_file"),
    ("quorate::streams", "quorate_common::streams"),
    ("quorate::threads", "quorate_common::threads"),
    // Up to 1.1.0.
    ("quorate::commands::admin", "quorate::admin"),
    ("quorate::commands::version", "quorate::version"),
    ("quorate::commands::gateway", "quorate::serve::gateway"),
    ("quorate::commands::node", "quorate::serve::node"),
    ("quorate_shell", "quorate_common"),
    ("quorate_signin", "quorate_console"),
    ("quorate_gateway::http", "quorate_gateway_http"),
    ("quorate_gateway::public", "quorate_gateway_public"),
    ("quorate_gateway::directory", "quorate_gateway_view::directory"),
    ("quorate_gateway::sites", "quorate_gateway_view::sites"),
    ("quorate_gateway::dispatch", "quorate_gateway_router::dispatch"),
    ("quorate_gateway::nodes", "quorate_gateway_router::nodes"),
    ("quorate_gateway::admission", "quorate_gateway_access::admission"),
    ("quorate_gateway::auth", "quorate_gateway_access::auth"),
    ("quorate_gateway::metrics", "quorate_gateway_access::metrics"),
    ("quorate_gateway::readiness", "quorate_gateway_access::readiness"),
    ("quorate_gateway::service", "quorate_gateway_api::service"),
    ("quorate_gateway::service::admin", "quorate_gateway_admin"),
    ("quorate_gateway::service::server", "quorate_gateway::listeners::server"),
    ("quorate_gateway::service::http1_clients", "quorate_gateway::listeners::http1_clients"),
];

/// Adds a directive for today's name of each moved module that the filter selects.
pub(crate) fn with_moved_modules(filter: &str) -> String {
    let mut selecting: Vec<_> = filter
        .split(',')
        .map(str::trim)
        .map(|it| it.split_at(it.find(['=', '[']).unwrap_or(it.len())))
        .collect();
    // Of two directives for one module the last wins, so the more specific one must come later.
    selecting.sort_by_key(|(target, _)| target.len());
    let mut directives = Vec::new();
    for (target, level) in selecting {
        // A target that is a prefix of the new name selects the module already.
        for (then, now) in MOVED.iter().filter(|(_, now)| !now.starts_with(target)) {
            let below = target
                .strip_prefix(then)
                .or_else(|| then.starts_with(target).then_some(""));
            directives.extend(below.map(|below| format!("{now}{below}{level}")));
        }
    }
    directives.push(filter.to_owned());
    directives.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_released_filter_selects_the_same_modules() {
        for (filter, added) in [
            ("warn,quorate=info,quorate_node::run=debug", ""),
            ("quorate::commands::admin=off", "quorate::admin=off,"),
            (
                "quorate_gateway::nodes::sites=debug",
                "quorate_gateway_router::nodes::sites=debug,",
            ),
            ("quorate_gateway=debug", ""),
            (
                "warn,quorate::commands::archiver::follow=debug",
                "quorate_archive::archiver::follow=debug,",
            ),
            (
                "quorate::archive",
                "quorate_archive::place,quorate_archive::copy,",
            ),
        ] {
            assert_eq!(with_moved_modules(filter), format!("{added}{filter}"));
        }
    }

    #[test]
    fn the_more_specific_directive_wins() {
        let filter = with_moved_modules("quorate::config::program=off,quorate::config=info");
        let last = filter
            .split(',')
            .rfind(|it| it.starts_with("quorate_policy"));
        assert_eq!(last, Some("quorate_policy=off"));
    }
}
