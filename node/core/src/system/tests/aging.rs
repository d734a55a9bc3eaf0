//! Programs over the years: old rules are dropped, and time zones change.

use quorate_proto::program::{Rule, ZoneRules};

use super::*;

const WEEK_MS: i64 = 7 * limits::DAY_MS;

fn weekly(week: i64) -> Rule {
    rule(&format!("week-{week}"), week * WEEK_MS, 2)
}

/// Proposes the rules of these weeks, a day before the last one begins.
fn propose(weeks: std::ops::RangeInclusive<i64>) -> SystemCommand {
    let proposed_at_ms = weeks.end() * WEEK_MS - limits::DAY_MS;
    SystemCommand::ChangeSetting(SettingChange::Protected {
        change: ProtectedChange::Program {
            program: Program::new(sample::draft(weeks.map(weekly).collect())).unwrap(),
            expected_version: 0,
            immediate: false,
        },
        operator: "kim".to_owned(),
        proposed_at_ms,
    })
}

#[test]
fn a_program_can_have_a_new_rule_every_week_for_years() {
    let kept = limits::ENDED_RULE_KEPT_MS / WEEK_MS + 2;
    let mut cluster = Cluster::current(1, 3);
    for week in 1..=150 {
        let first = (week - kept).max(1);
        cluster.apply(propose(first..=week)).unwrap();
    }
    let too_young = cluster.apply(propose(153 - kept..=151)).unwrap_err();
    let named = format!("week-{}", 152 - kept);
    assert!(too_young.contains(&named), "{too_young}");
}

#[test]
fn no_rule_is_dropped_while_a_node_may_run_the_release_before() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    cluster.apply(propose(1..=30)).unwrap();
    assert!(cluster.apply(propose(2..=31)).is_err());
}

#[test]
fn the_rules_of_a_time_zone_outlive_a_change_of_the_program() {
    let mut cluster = Cluster::current(1, 3);
    cluster.apply(put(program(2))).unwrap();
    let rules = ZoneRules::bundled("Asia/Seoul").unwrap();
    let update = |time_zone: &str| SystemCommand::UpdateZoneRules {
        time_zone: time_zone.to_owned(),
        rules: rules.clone(),
    };
    let stored = |cluster: &Cluster| cluster.view().unwrap().programs.remove(0);
    cluster.apply(update("Asia/Taipei")).unwrap();
    assert_eq!(stored(&cluster).zone_rules(), None);

    let version = cluster.apply(update("Asia/Seoul")).unwrap();
    assert_eq!(stored(&cluster).version(), 1);
    assert_eq!(cluster.apply(put(program(2))), Ok(version), "unchanged");
    cluster.apply(put(program(3))).unwrap();
    assert_eq!(stored(&cluster).zone_rules(), Some(&rules));
}
