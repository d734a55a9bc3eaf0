//! Numbers the IDs of a scheme: different indexes give different valid IDs, and none is kept in memory.
//!
//! Most characters of an ID spell its index. The others are searched until the ID passes the checks of its scheme.

use quorate_proto::{
    id_scheme::{CheckDigit, DefinedScheme, IdScheme, Shape},
    national_id,
    program::{Digits, Program},
    sale::Claims,
};

use crate::{
    examples,
    people::{PERSONS_MAX, Population},
    prng::{Prng, hash},
};

/// Without those that look like digits.
pub(crate) const LETTERS: &[u8] = b"ABCDEFGHJKLMNPRSTUVWXYZ";
pub(crate) const DIGITS: &[u8] = b"0123456789";
const BOTH: &[u8] = b"0123456789ABCDEFGHJKLMNPRSTUVWXYZ";

/// Further characters that are searched if one character must meet several conditions, or a check may ask for a character that
/// the shape forbids. Each divides the number of IDs by ten or more.
const SPARE_CHARACTERS: usize = 2;

/// Candidates that are tried for one ID, so that contradictory checks end the search.
const CANDIDATES_MAX: u64 = 100_000;

/// Every invented Korean is born before this instant, Unix milliseconds: 2 January 2020.
const ALL_BORN_MS: i64 = 1_577_923_200_000;

/// The source of a program's IDs.
pub(crate) enum Ids {
    Korean(Population),
    /// Korean numbers that the caller makes.
    Given(fn(u64) -> String),
    Spelled(Spelling),
    /// Only a gateway can make them.
    Vouchers,
}

/// The IDs of one shape.
pub(crate) struct Spelling {
    /// `None`: Taiwanese numbers.
    scheme: Option<DefinedScheme>,
    /// The characters of each position, in an order that depends on the seed.
    alphabets: Vec<Vec<u8>>,
    /// The positions that spell the index, the least significant first.
    counted: Vec<usize>,
    /// The other positions.
    searched: Vec<usize>,
    last_digits: Digits,
}

impl Ids {
    /// Korean numbers if the program accepts them, or else IDs of its first scheme that end with one of `last_digits`.
    pub(crate) fn new(program: &Program, seed: u64, last_digits: Digits) -> Self {
        if program.accepts(IdScheme::KrRrn) {
            return Self::Korean(Population::new(seed));
        }
        examples::scheme(program).map_or(Self::Vouchers, |name| {
            Self::Spelled(Spelling::new(
                program.defined_scheme(name),
                seed,
                last_digits,
            ))
        })
    }

    pub(crate) fn scheme(&self) -> &str {
        match self {
            Self::Korean(_) | Self::Given(_) => IdScheme::KrRrn.name(),
            Self::Spelled(it) => it
                .scheme
                .as_ref()
                .map_or(IdScheme::TwNid.name(), |it| &it.name),
            Self::Vouchers => IdScheme::Voucher.name(),
        }
    }

    /// Indexes below this have different IDs.
    pub(crate) fn count(&self) -> u64 {
        match self {
            Self::Spelled(it) => it.combinations(&it.counted).min(PERSONS_MAX),
            _ => PERSONS_MAX,
        }
    }

    /// `None` for a voucher.
    pub(crate) fn get(&self, index: u64) -> Option<String> {
        match self {
            Self::Korean(population) => Some(population.number(index).to_text()),
            Self::Given(number) => Some(number(index)),
            Self::Spelled(spelling) => Some(spelling.get(index)),
            Self::Vouchers => None,
        }
    }

    /// What one of its IDs says; `None`: it is not valid.
    pub(crate) fn read(&self, id: &str) -> Option<Claims> {
        match self {
            Self::Korean(_) | Self::Given(_) => {
                read_built_in(IdScheme::KrRrn, &national_id::normalize(id))
            }
            Self::Spelled(spelling) => spelling.read(id),
            Self::Vouchers => Some(Claims::default()),
        }
    }
}

impl Spelling {
    fn new(scheme: Option<&DefinedScheme>, seed: u64, last_digits: Digits) -> Self {
        let taiwanese = || [[LETTERS, b"12"].as_slice(), &[DIGITS; 8]].concat();
        let size = |alphabets: &Vec<&[u8]>| product(alphabets.iter().map(|it| it.len()));
        let largest = scheme.and_then(|it| it.shapes.iter().map(alphabets).max_by_key(size));
        let alphabets = largest.unwrap_or_else(taiwanese);
        let searched = searched(scheme, &alphabets, last_digits);
        let mut prng = Prng::new(seed);
        let shuffled = |alphabet: &&[u8]| {
            let mut alphabet = alphabet.to_vec();
            prng.shuffle(&mut alphabet);
            alphabet
        };
        Self {
            scheme: scheme.cloned(),
            counted: (0..alphabets.len())
                .rev()
                .filter(|at| !searched.contains(at))
                .collect(),
            alphabets: alphabets.iter().map(shuffled).collect(),
            searched,
            last_digits,
        }
    }

    /// If no candidate is valid, the last one is returned, and a gateway will refuse it.
    fn get(&self, index: u64) -> String {
        let mut id = vec![0; self.alphabets.len()];
        self.spell(index, &self.counted, &mut id);
        let candidates = self.combinations(&self.searched).min(CANDIDATES_MAX);
        let first = hash(index) % candidates;
        for candidate in first..first + candidates {
            self.spell(candidate, &self.searched, &mut id);
            let claims = self.read(&String::from_utf8_lossy(&id));
            if claims.is_some_and(|it| {
                it.id_digit
                    .is_none_or(|digit| self.last_digits.contains(digit))
            }) {
                break;
            }
        }
        id.into_iter().map(char::from).collect()
    }

    fn spell(&self, mut number: u64, positions: &[usize], id: &mut [u8]) {
        for &at in positions {
            let base = self.alphabets[at].len() as u64;
            id[at] = self.alphabets[at][(number % base) as usize];
            number /= base;
        }
    }

    fn combinations(&self, positions: &[usize]) -> u64 {
        product(positions.iter().map(|at| self.alphabets[*at].len()))
    }

    fn read(&self, id: &str) -> Option<Claims> {
        match &self.scheme {
            Some(scheme) => Some(scheme.read(id).ok()?.claims),
            None => read_built_in(IdScheme::TwNid, id),
        }
    }
}

/// The positions whose characters must meet a condition, and spare ones if they cannot always do so alone.
fn searched(
    scheme: Option<&DefinedScheme>,
    alphabets: &[&[u8]],
    last_digits: Digits,
) -> Vec<usize> {
    let last = alphabets.len() - 1;
    let mut positions = Vec::from_iter(scheme.is_none().then_some(last));
    let mut needs_spares = false;
    for check in scheme.iter().flat_map(|it| &it.checks) {
        if let CheckDigit::Weighted { weights, map } = check {
            needs_spares |= !map.bytes().all(|it| alphabets[weights.len()].contains(&it));
            positions.push(weights.len());
        } else {
            positions.push(last);
        }
    }
    let first_checked = positions.iter().copied().min().unwrap_or(0);
    if last_digits != Digits::ALL {
        positions.extend(alphabets.iter().rposition(|it| *it != LETTERS));
    }
    let conditions = positions.len();
    positions.sort_unstable();
    positions.dedup();
    if needs_spares || positions.len() < conditions {
        // Every check covers the characters before the first check digit.
        let spares = (0..first_checked)
            .rev()
            .filter(|at| !positions.contains(at));
        let count = SPARE_CHARACTERS + (conditions - positions.len()).saturating_sub(1);
        positions.extend(spares.take(count).collect::<Vec<_>>());
    }
    positions
}

/// The characters of each position in the longest IDs of a shape.
fn alphabets(shape: &Shape) -> Vec<&'static [u8]> {
    let runs = shape.runs();
    runs.flat_map(|(kind, counts)| vec![alphabet(kind); *counts.end()])
        .collect()
}

/// The characters that `9`, `A` or `X` stands for in a shape.
pub(crate) const fn alphabet(kind: char) -> &'static [u8] {
    match kind {
        '9' => DIGITS,
        'A' => LETTERS,
        _ => BOTH,
    }
}

fn product(sizes: impl Iterator<Item = usize>) -> u64 {
    sizes.fold(1, |product, size| product.saturating_mul(size as u64))
}

fn read_built_in(scheme: IdScheme, id: &str) -> Option<Claims> {
    let reading = national_id::read(scheme, id, ALL_BORN_MS).ok()?;
    reading.check_digit_fits.then_some(reading.claims)
}
