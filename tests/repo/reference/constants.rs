//! Computes constants from their source, and writes them with their units. Most are private to their crates.

use std::{fmt, ptr, time::Duration};

use syn::{BinOp, Expr, Lit};

use super::source::{Scope, last_name};

const TIME_UNITS: [(u128, &str); 6] = [
    (86_400_000_000, "days"),
    (3_600_000_000, "h"),
    (60_000_000, "min"),
    (1_000_000, "s"),
    (1_000, "ms"),
    (1, "µs"),
];

const BYTE_UNITS: [(u128, &str); 4] = [
    (1 << 30, "GiB"),
    (1 << 20, "MiB"),
    (1 << 10, "KiB"),
    (1, "bytes"),
];

/// The value of a constant.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Value {
    Integer(u128),
    Float(f64),
    Time(Duration),
    Bytes(u128),
    Text(String),
    List(Vec<Value>),
}

impl Value {
    /// The constant with this name, in the unit that the name gives; `None`: the scope has none.
    ///
    /// # Panics
    /// It cannot be computed.
    pub(super) fn of_constant(name: &str, scope: &Scope) -> Option<Value> {
        let expression = *scope.constants(name).first()?;
        let value = Value::of(expression, scope);
        let value = value.unwrap_or_else(|| panic!("extend {} to compute {name}", file!()));
        let names = |unit| name.split('_').any(|word| word == unit);
        Some(match value {
            Value::Integer(ms) if names("MS") => Value::Time(Duration::from_millis(ms as u64)),
            Value::Integer(bytes) if names("BYTES") => Value::Bytes(bytes),
            value => value,
        })
    }

    /// `None`: it is more than literals, other constants, arithmetic and durations.
    pub(super) fn of(expression: &Expr, scope: &Scope) -> Option<Value> {
        let of = |expression: &Expr| Value::of(expression, scope);
        let integer = |expression: &Expr| match of(expression)? {
            Value::Integer(number) => Some(number),
            _ => None,
        };
        Some(match expression {
            Expr::Lit(literal) => match &literal.lit {
                Lit::Int(number) => Value::Integer(number.base10_parse().ok()?),
                Lit::Float(number) => Value::Float(number.base10_parse().ok()?),
                Lit::Str(text) => Value::Text(text.value()),
                _ => return None,
            },
            Expr::Paren(inner) => of(&inner.expr)?,
            Expr::Cast(cast) => Value::Integer(integer(&cast.expr)?),
            Expr::MethodCall(call) if call.method == "to_owned" => of(&call.receiver)?,
            Expr::MethodCall(call) if call.method == "pow" => {
                let exponent = u32::try_from(integer(call.args.first()?)?).ok()?;
                Value::Integer(integer(&call.receiver)?.pow(exponent))
            }
            Expr::Array(list) => Value::List(list.elems.iter().map(of).collect::<Option<_>>()?),
            Expr::Path(path) => {
                // A constant may be defined as that of the same name in another crate.
                let mut others = scope.constants(&last_name(&path.path)).into_iter();
                of(others.find(|other| !ptr::eq(*other, expression))?)?
            }
            Expr::Binary(binary) => {
                let (left, right) = (integer(&binary.left)?, integer(&binary.right)?);
                Value::Integer(match binary.op {
                    BinOp::Add(_) => left + right,
                    BinOp::Sub(_) => left - right,
                    BinOp::Mul(_) => left * right,
                    BinOp::Div(_) => left / right,
                    BinOp::Shl(_) => left << right,
                    _ => return None,
                })
            }
            Expr::Call(call) => {
                let Expr::Path(function) = &*call.func else {
                    return None;
                };
                let count = u64::try_from(integer(call.args.first()?)?).ok()?;
                Value::Time(match &*last_name(&function.path) {
                    "from_secs" => Duration::from_secs(count),
                    "from_millis" => Duration::from_millis(count),
                    "from_micros" => Duration::from_micros(count),
                    _ => return None,
                })
            }
            _ => return None,
        })
    }

    /// As it is written for a key of a file, in the unit that the key's name gives.
    pub(super) fn for_key(&self, key: &str) -> String {
        let names = |unit| key.split('_').any(|word| word == unit);
        match self {
            Value::Time(time) if names("ms") => time.as_millis().to_string(),
            Value::Time(time) if names("seconds") => time.as_secs().to_string(),
            Value::Bytes(bytes) if names("mib") => (bytes >> 20).to_string(),
            Value::Integer(number) => number.to_string(),
            value => value.to_string(),
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&match self {
            Value::Integer(number) => grouped(*number),
            Value::Float(number) if number.fract() == 0.0 => grouped(*number as u128),
            Value::Float(number) => number.to_string(),
            Value::Time(time) => with_unit(time.as_micros(), &TIME_UNITS),
            Value::Bytes(bytes) => with_unit(*bytes, &BYTE_UNITS),
            Value::Text(text) => text.clone(),
            Value::List(list) => {
                let list: Vec<String> = list.iter().map(Value::to_string).collect();
                list.join(", ")
            }
        })
    }
}

/// In the largest unit that gives a whole number. One day is written as 24 h.
fn with_unit(count: u128, units: &[(u128, &str)]) -> String {
    let mut units = units.iter().filter(|unit| **unit != (count, "days"));
    let unit = units.find(|(size, _)| count.is_multiple_of(*size));
    let (size, name) = unit.expect("the last unit is 1");
    format!("{} {name}", grouped(count / size))
}

/// With commas between thousands.
fn grouped(number: u128) -> String {
    match number {
        ..1000 => number.to_string(),
        _ => format!("{},{:03}", grouped(number / 1000), number % 1000),
    }
}

#[test]
fn constants_have_the_values_that_the_compiler_gives_them() {
    use quorate_core::limits;

    let scope = Scope::of_files(["node/core/src/limits.rs", "proto/src/limits.rs"]);
    let ms = |ms: i64| Value::Time(Duration::from_millis(ms.unsigned_abs()));
    let moves = limits::MOVES_TO_NODE_AT_ONCE;
    for (name, compiled) in [
        ("DELETION_MS", ms(limits::DELETION_MS)),
        ("WINDOW_MS_MAX", ms(limits::WINDOW_MS_MAX)),
        ("SITE_SALES_KEPT_MS", ms(limits::SITE_SALES_KEPT_MS)),
        ("MOVES_TO_NODE_AT_ONCE", Value::Integer(moves as u128)),
        (
            "RESTORED_BYTES",
            Value::Bytes(limits::RESTORED_BYTES as u128),
        ),
        (
            "RETRY_AFTER_DEFAULT",
            Value::Time(limits::RETRY_AFTER_DEFAULT),
        ),
    ] {
        assert_eq!(Value::of_constant(name, &scope), Some(compiled), "{name}");
    }
}

#[test]
#[should_panic(expected = "to compute ROWS_MAX")]
fn a_constant_that_cannot_be_computed_is_not_left_out() {
    Value::of_constant("ROWS_MAX", &Scope::of_text("const ROWS_MAX: u32 = rows();"));
}
