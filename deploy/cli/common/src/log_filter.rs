//! The value of `--log`.
//!
//! A filter names modules. Up to release 0.3.0, all commands were modules of the crate `quorate`, and filters with those names
//! still select the same events.

/// The modules that log: their name in release 0.3.0 below `quorate::`, and their name today.
const MOVED: [(&str, &str); 18] = [
    ("archive", "quorate_archive::place"),
    ("archive::copy", "quorate_archive::copy"),
    ("commands::archiver", "quorate_archive::archiver"),
    ("commands::args", "quorate::counter::args"),
    ("commands::load", "quorate_trial::load"),
    ("commands::replay", "quorate_trial::replay"),
    ("commands::restore", "quorate_archive::restore"),
    ("commands::sale", "quorate::counter::sale"),
    ("commands::sandbox", "quorate_trial::sandbox"),
    ("commands::terminal", "quorate::counter::terminal"),
    ("config", "quorate_setup::config"),
    ("config::file", "quorate_common::config_file"),
    ("config::program", "quorate_policy"),
    ("local_cluster", "quorate_trial::local_cluster"),
    ("process", "quorate_common::process"),
    ("sites_file", "quorate_common::sites_file"),
    ("streams", "quorate_common::streams"),
    ("threads", "quorate_common::threads"),
];

/// Adds a directive for today's name of each moved module that the filter selects.
pub(crate) fn with_moved_modules(filter: &str) -> String {
    let mut selecting: Vec<_> = filter
        .split(',')
        .filter_map(|directive| directive.trim().strip_prefix("quorate::"))
        .map(|rest| rest.split_at(rest.find(['=', '[']).unwrap_or(rest.len())))
        .collect();
    // Of two directives for one module the last wins, so the more specific one must come later.
    selecting.sort_by_key(|(target, _)| target.len());
    let mut directives = Vec::new();
    for (target, level) in selecting {
        for (then, now) in MOVED {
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
            ("quorate::commands::admin=off", ""),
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
