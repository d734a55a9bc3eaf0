//! Writes a program as the text of a program file. Pure.
//!
//! Invariant: the text is read as the same program.

use jiff::Timestamp;
use quorate_proto::{
    admin::{self, rule_version::Window},
    program::{BirthYears, Limit, OwnSite, Period, Program, Rule},
    v1::{self, id_check::Kind},
};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};
use serde_saphyr::{FlowMap, FlowSeq};

use crate::text::years;

const WEEKDAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// A part of the file. Unlike a [`Value`], it keeps the order of its keys, and says where lines end.
#[derive(Serialize)]
#[serde(untagged)]
enum Node {
    Scalar(Value),
    ListInLine(FlowSeq<Vec<Node>>),
    List(Vec<Node>),
    KeysInLine(FlowMap<Keys>),
    Keys(Keys),
}

/// Keys and their values. Those whose value says nothing are left out.
struct Keys(Vec<(String, Node)>);

macro_rules! keys {
    ($($key:tt: $value:expr),* $(,)?) => {
        Keys(vec![$((stringify!($key).to_owned(), Node::from($value))),*])
    };
}

/// A program file that reads back as this program.
pub fn write(program: &Program) -> String {
    let stored = admin::Program::from(program);
    let cards = match stored.cards() {
        v1::CardUse::Unspecified => "",
        v1::CardUse::Optional => "optional",
        v1::CardUse::Required => "required",
    };
    let defined = stored.id_scheme_definitions.into_iter().map(scheme);
    let exceptions = stored.exceptions.into_iter();
    let rules = stored.rules.into_iter().zip(program.rules());
    let file = keys! {
        id: stored.id,
        time_zone: stored.time_zone,
        icon: stored.icon,
        id_schemes: in_line(stored.id_schemes.into_iter().map(Node::from).chain(defined)),
        cards: cards,
        unit: stored.unit,
        decimals: stored.decimals,
        products: items(stored.products.into_iter().map(product)),
        classes: stored.classes,
        exceptions: items(exceptions.map(|entry| keys! { ground: entry.ground, lifts_limits: entry.lifts_limits })),
        holidays: stored.holidays,
        erase_after_days: stored.erase_after_days,
        languages: items(stored.languages.into_iter().map(names)),
        rules: items(rules.map(|(message, checked)| rule(program, message, checked))),
    };
    serde_saphyr::to_string(&file).expect("all keys are texts")
}

fn scheme(scheme: v1::IdSchemeDefinition) -> Node {
    let checks = scheme.checks.into_iter().map(|check| match check.kind() {
        Kind::Luhn => Node::from("luhn"),
        Kind::Verhoeff => "verhoeff".into(),
        Kind::Weighted | Kind::Unspecified => {
            keys! { weights: check.weights, map: check.map }.into()
        }
    });
    keys! { name: scheme.name, shapes: scheme.shapes, check: in_line(checks) }.into()
}

fn product(product: admin::Product) -> Keys {
    let levels = product
        .levels
        .map(|levels| keys! { few: levels.few, some: levels.some, plenty: levels.plenty });
    keys! {
        id: product.id,
        name: product.name,
        unit: product.unit,
        decimals: product.decimals,
        weight: decimal(product.weight),
        levels: optional(levels),
    }
}

fn names(names: v1::Names) -> Node {
    Node::Keys(keys! {
        language: names.language,
        program: names.program,
        products: json!(names.products),
        classes: json!(names.classes),
        site_types: json!(names.site_types),
        grounds: json!(names.grounds),
        units: json!(names.units),
        id_schemes: json!(names.id_schemes),
    })
}

fn rule(program: &Program, rule: admin::RuleVersion, checked: &Rule) -> Node {
    let state = match rule.state() {
        admin::RuleState::Active => "",
        admin::RuleState::Shadow => "shadow",
        admin::RuleState::Withdrawn => "withdrawn",
    };
    let window = rule
        .window
        .filter(|_| rule.allow.is_empty())
        .map(|window| match window {
            Window::CalendarWeek(_) => json!("calendar-week"),
            Window::RollingDays(rolling) => json!({ "rolling_days": rolling.days }),
            Window::FixedDates(dates) => {
                json!({ "dates": { "first": dates.first, "last": dates.last } })
            }
        });
    let limits = checked.birth_year_limits.iter();
    let limits = limits.map(|entry| keys! { born: years(entry.born), limit: entry.limit });
    let proxies = checked.proxies.iter().map(|proxy| {
        let born = (proxy.born != BirthYears::default()).then(|| years(proxy.born));
        keys! { ground: proxy.id.as_str(), born: born, note: &*proxy.note }
    });
    Node::Keys(keys! {
        id: rule.id,
        from: start(program, rule.effective_from_ms),
        state: state,
        closed: rule.closed,
        limit: positive(rule.limit),
        limits: in_line(limits.map(Node::from)),
        largest_sale: positive(rule.sale_quantity_max),
        window: window,
        visit: rule.single_visit.then_some("single"),
        allow: items(checked.allow.iter().map(limit)),
        rotation: optional(rule.rotation.map(rotation)),
        site_types: rule.site_types,
        own_site: optional(checked.own_site.as_ref().map(own_site)),
        proxies: items(proxies),
        proxy_day: rule.proxy_either_day.then_some("either"),
    })
}

fn own_site(own: &OwnSite) -> Node {
    fn names(ids: &[impl ToString]) -> Value {
        ids.iter().map(ToString::to_string).collect()
    }
    if *own == OwnSite::default() {
        return "required".into();
    }
    Node::from(keys! {
        for: names(&own.classes),
        except_site_types: names(&own.except_site_types),
        except_grounds: names(&own.except_grounds),
    })
}

/// With its offset only if the local time occurs twice.
fn start(program: &Program, at_ms: i64) -> String {
    let at = Timestamp::from_millisecond(at_ms).unwrap_or_default();
    let at = at.to_zoned_datetime(program.zone().clone());
    let local = at.datetime().to_string();
    let local = local.strip_suffix(":00").unwrap_or(&local);
    let reading = program.zone().to_ambiguous_timestamp(at.datetime());
    if reading.is_ambiguous() {
        format!("{local}{}", at.strftime("%:z"))
    } else {
        local.to_owned()
    }
}

fn limit(checked: &Limit) -> Keys {
    let limit = v1::Limit::from(checked);
    let per = limit.per.map(|per| match checked.per {
        Period::DAY => Node::from("day"),
        Period::WEEK => "week".into(),
        Period::MONTH => "month".into(),
        _ => {
            keys! { days: positive(per.days), months: positive(per.months), from: per.from }.into()
        }
    });
    keys! {
        for: limit.classes,
        of: limit.products,
        amount: decimal(limit.amount),
        times: limit.per_member.then_some("members"),
        sales: positive(limit.sales),
        per: optional(per),
    }
}

fn rotation(rotation: admin::Rotation) -> Keys {
    let is_by_id = rotation.digit() == admin::rotation::Digit::Id;
    let days = (1..).zip(WEEKDAYS).filter_map(|(weekday, name)| {
        let day = rotation.days.iter().find(|day| day.weekday == weekday)?;
        Some((name.to_owned(), day.digits.clone().into()))
    });
    keys! {
        digit: if is_by_id { "id" } else { "birth-year" },
        holidays_open: rotation.holidays_open,
        dates: rotation.odd_even_dates.then_some("odd-even"),
        days: optional((!rotation.odd_even_dates).then(|| Keys(days.collect()))),
    }
}

/// A number with decimals stays a text, because a float could be written as `1e-6`.
fn decimal(text: String) -> Value {
    text.parse::<u64>().map_or(text.into(), Value::from)
}

fn positive(number: u32) -> Option<u32> {
    (number > 0).then_some(number)
}

fn optional(node: Option<impl Into<Node>>) -> Node {
    node.map_or(Node::Scalar(Value::Null), Into::into)
}

fn in_line(nodes: impl Iterator<Item = Node>) -> Node {
    Node::ListInLine(FlowSeq(nodes.collect()))
}

fn items(nodes: impl Iterator<Item = impl Into<Node>>) -> Node {
    Node::List(nodes.map(Into::into).collect())
}

impl<T: Into<Value>> From<T> for Node {
    fn from(value: T) -> Self {
        match value.into() {
            Value::Array(values) => in_line(values.into_iter().map(Self::from)),
            Value::Object(keys) if keys.is_empty() => Self::Scalar(Value::Null),
            Value::Object(keys) => Keys(
                keys.into_iter()
                    .map(|(key, value)| (key, value.into()))
                    .collect(),
            )
            .into(),
            scalar => Self::Scalar(scalar),
        }
    }
}

impl From<Keys> for Node {
    fn from(keys: Keys) -> Self {
        Self::KeysInLine(FlowMap(keys))
    }
}

impl Serialize for Keys {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let says_something = |(key, node): &&(String, Node)| match node {
            // A product needs its `name`, even an empty one.
            Node::Scalar(Value::String(text)) => !text.is_empty() || key == "name",
            Node::Scalar(value) => !matches!(value, Value::Null | Value::Bool(false)),
            Node::ListInLine(FlowSeq(nodes)) | Node::List(nodes) => !nodes.is_empty(),
            Node::KeysInLine(_) | Node::Keys(_) => true,
        };
        serializer.collect_map(
            self.0
                .iter()
                .filter(says_something)
                .map(|(key, node)| (key, node)),
        )
    }
}
