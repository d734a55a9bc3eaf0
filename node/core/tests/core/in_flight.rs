//! Rules that change while sales are being decided: programs replaced in the middle of a batch, rules that come into
//! force between two batches, and replicas rebuilt from a snapshot in between. Every verdict must name the rule in
//! force at its own time, by the program that the shard had when it decided.

use std::collections::BTreeMap;

use proptest::{
    collection::vec,
    prelude::{Just, Strategy, any, prop_oneof},
};
use quorate_core::StateReader as _;
use quorate_proto::{ids::RuleId, program::RuleState};

use crate::common::*;

/// Rules that a program may list, by number; each has a limit of its own.
const RULES: usize = 5;

#[derive(Clone, Copy, Debug)]
enum Action {
    Sell {
        who: u64,
        quantity: u32,
    },
    /// Undoes the request made this many requests ago.
    Void {
        back: u64,
    },
    /// Repeats the request made this many requests ago.
    Repeat {
        back: u64,
    },
    Slip {
        who: u64,
        age_ms: i64,
    },
    Check {
        who: u64,
    },
    /// Sets the state and the instant of one rule, in milliseconds from [`NINE_MS`].
    ChangeRule {
        rule: usize,
        state: RuleState,
        at_ms: i64,
    },
}

fn action() -> impl Strategy<Value = Action> {
    let state = prop_oneof![
        4 => Just(RuleState::Active),
        1 => Just(RuleState::Shadow),
        1 => Just(RuleState::Withdrawn),
    ];
    prop_oneof![
        6 => (0..3u64, 1..=3u32).prop_map(|(who, quantity)| Action::Sell { who, quantity }),
        3 => (1..6u64).prop_map(|back| Action::Void { back }),
        2 => (1..9u64).prop_map(|back| Action::Repeat { back }),
        1 => (0..3u64, -5..30i64).prop_map(|(who, age_ms)| Action::Slip { who, age_ms }),
        1 => (0..3u64).prop_map(|who| Action::Check { who }),
        2 => (1..RULES, state, -5..40i64)
            .prop_map(|(rule, state, at_ms)| Action::ChangeRule { rule, state, at_ms }),
    ]
}

/// The rules of the program. The first one never changes, so there is always one in force.
#[derive(Clone, Debug)]
struct Plan {
    rules: Vec<Rule>,
    version: u64,
}

impl Plan {
    fn new() -> Self {
        let mut rules = vec![rule("r0", MONDAY_MS, 3, 3)];
        for number in 1..RULES {
            let mut later = rule(&format!("r{number}"), NINE_MS, 3 + number as u32, 3);
            later.state = RuleState::Withdrawn;
            rules.push(later);
        }
        Self { rules, version: 1 }
    }

    fn limit(&self, id: &RuleId) -> u32 {
        let found = self.rules.iter().find(|rule| rule.id == *id);
        found.unwrap().limit
    }

    /// The plan after a change; `None`: two active rules would share an instant.
    fn changed(&self, number: usize, state: RuleState, at_ms: i64) -> Option<Self> {
        let mut next = self.clone();
        let wanted = RuleId::parse(&format!("r{number}")).unwrap();
        let changed = next.rules.iter_mut().find(|rule| rule.id == wanted)?;
        (changed.state, changed.effective_from_ms) = (state, NINE_MS + at_ms);
        next.rules.sort_by_key(|rule| rule.effective_from_ms);
        let active = next.rules.iter();
        let active: Vec<_> = active
            .filter(|rule| rule.state == RuleState::Active)
            .map(|rule| rule.effective_from_ms)
            .collect();
        next.version += 1;
        active
            .is_sorted_by(|one, other| one < other)
            .then_some(next)
    }

    /// The rule in force, found without relying on the order of the rules.
    fn at(&self, at_ms: i64) -> RuleId {
        let mut active: Vec<_> = self.rules.iter().collect();
        active.retain(|rule| rule.state == RuleState::Active && rule.effective_from_ms <= at_ms);
        active
            .into_iter()
            .max_by_key(|rule| rule.effective_from_ms)
            .unwrap()
            .id
    }
}

/// A replica that installed a snapshot: every row of the shard's ranges, and nothing else.
fn rebuilt(shard: &Shard) -> Shard {
    let mut rows = Rows::new();
    for (first, end) in keys::ranges(SHARD, Some(RingRange::FULL)) {
        shard
            .rows
            .scan(&first, &end, &mut |key, value| {
                assert!(rows.insert(key.to_vec(), value.to_vec()).is_none());
                Ok(())
            })
            .unwrap();
    }
    Shard {
        rows,
        now_ms: shard.now_ms,
    }
}

/// A request, and the plan by which it must be decided.
#[derive(Clone, Debug)]
struct Request {
    id: u64,
    who: u64,
    body: CommandBody,
    plan: Plan,
}

struct World {
    shard: Shard,
    plan: Plan,
    next_id: u64,
    /// By request id: citizen and command.
    requests: BTreeMap<u64, (u64, CommandBody)>,
    first_outcomes: BTreeMap<u64, Outcome>,
    /// Request id, citizen, and the rule that the recorded slip must name.
    slips: Vec<(u64, u64, RuleId)>,
}

impl World {
    fn new_request(&mut self, who: u64, body: impl FnOnce(u64) -> CommandBody) -> Request {
        self.next_id += 1;
        let (id, body) = (self.next_id, body(self.next_id));
        self.requests.insert(id, (who, body.clone()));
        Request {
            id,
            who,
            body,
            plan: self.plan.clone(),
        }
    }

    fn request(&mut self, action: Action) -> Option<Request> {
        let now_ms = self.shard.now_ms;
        match action {
            Action::Sell { who, quantity } => {
                Some(self.new_request(who, |id| sale(id, who, quantity, 1)))
            }
            Action::Void { back } => {
                let sale_id = self.next_id.checked_sub(back)?;
                let who = self.requests.get(&sale_id)?.0;
                Some(self.new_request(who, |id| void(id, who, sale_id, 1)))
            }
            Action::Repeat { back } => {
                let id = self.next_id.checked_sub(back)?;
                let (who, body) = self.requests.get(&id)?.clone();
                Some(Request {
                    id,
                    who,
                    body,
                    plan: self.plan.clone(),
                })
            }
            Action::Slip { who, age_ms } => {
                let body = |id| CommandBody::RecordSlip(slip(id, who, 1, now_ms - age_ms));
                Some(self.new_request(who, body))
            }
            Action::Check { .. } | Action::ChangeRule { .. } => None,
        }
    }

    /// Runs one batch at one instant, on this replica and on one that was rebuilt from its rows.
    fn batch(&mut self, actions: &[Action]) {
        let (mut bodies, mut requests) = (Vec::new(), Vec::new());
        for action in actions {
            if let Action::ChangeRule { rule, state, at_ms } = *action {
                let Some(plan) = self.plan.changed(rule, state, at_ms) else {
                    continue;
                };
                let put = program(&plan.rules, plan.version);
                bodies.push(CommandBody::PutProgram(put));
                requests.push(None);
                self.plan = plan;
            } else if let Some(request) = self.request(*action) {
                bodies.push(request.body.clone());
                requests.push(Some(request));
            }
        }
        let mut replica = rebuilt(&self.shard);
        assert_eq!(replica.summary(), self.shard.summary());
        let outcomes = self.shard.batch(bodies.clone());
        assert_eq!(replica.batch(bodies), outcomes);
        assert_eq!(replica.rows, self.shard.rows);
        assert_eq!(replica.summary().digest, self.shard.summary().digest);
        for (request, outcome) in requests.iter().zip(outcomes) {
            match request {
                None => assert_eq!(outcome, Outcome::Done),
                Some(request) => self.check_outcome(request, outcome),
            }
        }
        for action in actions {
            if let Action::Check { who } = action {
                let verdict = self.shard.check(*who, 1);
                let named = verdict.rule.unwrap();
                assert_eq!(named, self.plan.at(verdict.decided_at_ms));
                assert_eq!(verdict.limit, self.plan.limit(&named));
                assert_eq!(replica.check(*who, 1), verdict);
            }
        }
    }

    fn check_outcome(&mut self, request: &Request, outcome: Outcome) {
        let first = self.first_outcomes.get(&request.id).cloned();
        match (&request.body, &outcome) {
            (CommandBody::RecordSale(_), Outcome::Record(record)) => {
                assert_eq!(record.repeated, first.is_some());
                if let Some(first) = first {
                    let first = recorded(first).verdict;
                    assert_eq!(record.verdict, first, "rule changes do not affect a repeat");
                    return;
                }
                let (verdict, now_ms) = (&record.verdict, self.shard.now_ms);
                assert!((now_ms..now_ms + 100).contains(&verdict.decided_at_ms));
                let named = verdict.rule.unwrap();
                assert_eq!(named, request.plan.at(verdict.decided_at_ms));
                assert_eq!(verdict.limit, request.plan.limit(&named));
            }
            (CommandBody::RecordSlip(command), Outcome::Slip(_)) => {
                // The latest version goes by the plan of the slip's own time, which the simulation of years checks.
                if first.is_none() && !is_latest() {
                    let named = request.plan.at(command.sold_at_ms.min(self.shard.now_ms));
                    self.slips.push((request.id, request.who, named));
                }
            }
            (CommandBody::VoidSale(_), Outcome::Void(void)) => {
                // A void that found no sale is decided again.
                if let Some(first) = first.map(voided).filter(|_| void.repeated) {
                    assert_eq!(
                        (void.refused, void.remaining),
                        (first.refused, first.remaining)
                    );
                }
            }
            other => panic!("not the outcome of this command: {other:?}"),
        }
        self.first_outcomes.entry(request.id).or_insert(outcome);
    }
}

fn run(batches: &[(i64, bool, Vec<Action>)]) {
    let plan = Plan::new();
    let mut shard = Shard::with_rules(&plan.rules);
    shard.apply(put_site(1, "one"));
    // Rows of another shard in the same store are not part of a snapshot.
    let foreign = keys::facts(ShardId(2));
    shard.rows.insert(foreign.clone(), b"foreign".to_vec());
    assert!(!rebuilt(&shard).rows.contains_key(&foreign));
    shard.rows.remove(&foreign);
    let mut world = World {
        shard,
        plan,
        next_id: 0,
        requests: BTreeMap::new(),
        first_outcomes: BTreeMap::new(),
        slips: Vec::new(),
    };
    for (pause_ms, rebuild, actions) in batches {
        if *rebuild {
            world.shard = rebuilt(&world.shard);
        }
        world.shard.now_ms += pause_ms;
        world.batch(actions);
    }
    for (id, who, rule) in &world.slips {
        let sales = world.shard.sales(*who);
        let stored = sales.iter().find(|sale| sale.request_id == request(*id));
        assert_eq!(stored.unwrap().rule, Some(*rule));
    }
    assert_eq!(world.shard.summary().records.records_over_limit, 0);
}

#[test]
fn every_verdict_names_the_rule_in_force_at_its_time() {
    also_by(ClusterVersion::FIFTH, || {
        let actions = vec(action(), 1..10);
        let pause = prop_oneof![6 => 0..6i64, 1 => 0..DAY_MS];
        let case = vec((pause, any::<bool>(), actions), 1..12);
        run_random([(41, 750), (42, 750)], &case, |batches| run(batches));
    });
}

/// Selling and voiding in one millisecond stamps each sale a little later than now, possibly after the next rule has
/// come into force.
#[test]
fn a_sale_stamped_after_a_rule_change_is_decided_by_the_new_rule() {
    let rules = [
        rule("two", MONDAY_MS, 2, 2),
        rule("five", NINE_MS + 2, 5, 2),
    ];
    let mut shard = Shard::with_rules(&rules);
    let mut decided = Vec::new();
    for turn in 0..4 {
        let outcomes = shard.batch(vec![
            sale(2 * turn, 7, 2, 1),
            void(2 * turn + 1, 7, 2 * turn, 1),
        ]);
        let verdict = recorded(outcomes[0].clone()).verdict;
        let named = verdict.rule.unwrap().to_string();
        decided.push((verdict.decided_at_ms - NINE_MS, verdict.limit, named));
    }
    let expected = [(0, 2, "two"), (1, 2, "two"), (2, 5, "five"), (3, 5, "five")];
    let expected = expected.map(|(ms, limit, rule)| (ms, limit, rule.to_owned()));
    assert_eq!(decided, expected);
}
