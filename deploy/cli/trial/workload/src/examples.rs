//! The holders of a demo: a few of every class, with short IDs that are easy to type.
//!
//! Invariant: a program's examples never change. A demo that an earlier release has started has them in its register.

use quorate_proto::{
    id_scheme::{DefinedScheme, IdScheme},
    ids::ClassId,
    national_id::{self, Reading},
    program::Program,
    register::Entitlement,
};

use crate::{
    Holder,
    ids::{DIGITS, LETTERS, alphabet},
    people::Population,
    prng::Prng,
    rations,
};

/// Holders of each class. Their last digits are odd and even in turn, so that it is somebody's day.
const PER_CLASS: usize = 2;

/// Holders of a program with few classes, or none. They have all ten last digits.
const HOLDERS_MIN: usize = 10;

/// Random IDs that are tried for one holder. One in 97 passes the strictest check, and one in ten has the wanted last digit.
const ATTEMPTS_MAX: usize = 20_000;

/// All are of one scheme. Empty if the program takes only vouchers, or no ID could be found that passes its checks.
pub fn holders(program: &Program, now_ms: i64) -> Vec<Holder> {
    let Some(scheme) = scheme(program) else {
        return Vec::new();
    };
    let classes = program.classes();
    let households = rations::household_sizes(program);
    let defined = program.defined_scheme(scheme);
    let may_have_digit = defined.is_some_and(|it| it.shapes[0].runs().any(|(kind, _)| kind != 'A'));
    let mut random = Prng::new(1);
    let mut holders: Vec<Holder> = Vec::new();
    for index in 0..HOLDERS_MIN.max(PER_CLASS * classes.len()) {
        let mut found = None;
        for _ in 0..ATTEMPTS_MAX {
            let candidate = candidate(program, scheme, &mut random, now_ms);
            let is_new = |(id, _): &(String, Reading)| holders.iter().all(|it| it.id != *id);
            let Some((id, reading)) = candidate.filter(is_new) else {
                continue;
            };
            let digit = reading.claims.id_digit;
            found = Some((id, reading.claims));
            if digit.map_or(!may_have_digit, |digit| usize::from(digit) == index % 10) {
                break;
            }
        }
        let Some((id, claims)) = found else { break };
        let class = classes.iter().cycle().nth(index / PER_CLASS);
        holders.push(Holder {
            scheme: scheme.to_owned(),
            id,
            claims,
            entitlement: Entitlement {
                class: class.copied().unwrap_or_else(ClassId::other),
                members: households[index % households.len()],
                ..Entitlement::default()
            },
        });
    }
    holders
}

/// The first scheme whose IDs can be invented: only a gateway makes vouchers.
pub fn scheme(program: &Program) -> Option<&str> {
    let mut names = program.id_scheme_names();
    names.find(|name| *name != IdScheme::Voucher.name())
}

/// A random ID, if it passes the checks of its scheme.
fn candidate(
    program: &Program,
    scheme: &str,
    random: &mut Prng,
    now_ms: i64,
) -> Option<(String, Reading)> {
    if let Some(defined) = program.defined_scheme(scheme) {
        let id = of_shape(defined, random);
        return defined.read(&id).ok().map(|reading| (id, reading));
    }
    let scheme = scheme.parse().ok()?;
    let id = if scheme == IdScheme::KrRrn {
        Population::new(random.u64()).number(0).to_text()
    } else {
        let (region, sex) = (pick(LETTERS, random), pick(b"12", random));
        format!("{region}{sex}{:08}", random.below(100_000_000))
    };
    let reading = national_id::read(scheme, &national_id::normalize(&id), now_ms).ok();
    Some((id, reading.filter(|it| it.check_digit_fits)?))
}

/// A text of the first shape, with runs of middle length.
fn of_shape(scheme: &DefinedScheme, random: &mut Prng) -> String {
    let mut id = String::new();
    for (kind, counts) in scheme.shapes[0].runs() {
        for _ in 0..(counts.start() + counts.end()).div_ceil(2) {
            let characters = match kind {
                // A spreadsheet program would drop a zero at the beginning.
                '9' if id.is_empty() => &DIGITS[1..],
                _ => alphabet(kind),
            };
            id.push(pick(characters, random));
        }
    }
    id
}

fn pick(characters: &[u8], random: &mut Prng) -> char {
    char::from(*random.pick(characters))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::tests::{NOW_MS, shipped, with_schemes};

    #[test]
    fn every_class_and_every_last_digit_has_a_holder() {
        let checked = [
            "[VOUCHER, KR-RRN]",
            "[{name: LUHN, shapes: ['9{8}'], check: [luhn]}]",
            "[{name: BOTH, shapes: ['9{12}'], check: [luhn, verhoeff]}]",
        ];
        for program in shipped().chain(checked.map(with_schemes)) {
            let holders = holders(&program, NOW_MS);
            let digits: BTreeSet<_> = holders.iter().map(|it| it.claims.id_digit).collect();
            let has_digits = holders[0].claims.id_digit.is_some();
            assert_eq!(digits.len(), if has_digits { 10 } else { 1 });
            for class in program.classes() {
                assert!(holders.iter().any(|it| it.entitlement.class == *class));
            }
        }
    }

    #[test]
    fn a_scheme_with_few_ids_has_fewer_holders() {
        let count = |schemes| holders(&with_schemes(schemes), NOW_MS).len();
        assert_eq!(count("[{name: DIGIT, shapes: ['9']}]"), 9);
        assert_eq!(count("[VOUCHER]"), 0);
    }
}
