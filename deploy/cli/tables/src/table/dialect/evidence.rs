//! Settles an option that the user has not given, such as the order of dates.
//!
//! Each cell is read under every value of the option. A value under which a cell has no reading is out. If the values that are left
//! read all cells alike, the option does not matter. Otherwise custom decides, or the user is asked.

use std::fmt::{self, Display};

/// What the cells show about an option with `N` values, which are named by their indices.
pub(super) struct Evidence<const N: usize> {
    /// For each value, the first cell that has a reading only under others.
    against: [Option<Place>; N],
    /// For each pair of values, the first cell that they read differently.
    differing: [[Option<Place>; N]; N],
}

/// A cell that shows something.
#[derive(Clone, Copy, Debug)]
pub(super) struct Place {
    pub(super) line: u64,
    pub(super) column: &'static str,
}

/// Two readings of a table remain.
pub(super) struct Question {
    /// Where, and what is unclear. It repeats no cell.
    pub(super) what: String,
    /// The options that decide, as they are typed.
    pub(super) options: Vec<String>,
    /// What decides without an option.
    pub(super) remedy: String,
}

impl<const N: usize> Default for Evidence<N> {
    fn default() -> Self {
        Self {
            against: [None; N],
            differing: [[None; N]; N],
        }
    }
}

impl<const N: usize> Evidence<N> {
    /// Adds what a cell is under each value. Returns whether two of its readings differ.
    pub(super) fn add<T: PartialEq>(&mut self, place: Place, readings: &[Option<T>; N]) -> bool {
        let mut is_open = false;
        for (one, reading) in readings.iter().enumerate() {
            for (other, rival) in readings.iter().enumerate() {
                if rival.is_some() && reading.is_none() {
                    self.against[one].get_or_insert(place);
                } else if rival.is_some() && reading != rival {
                    self.differing[one][other].get_or_insert(place);
                    is_open = true;
                }
            }
        }
        is_open
    }

    pub(super) const fn rules_out(&self, value: usize) -> bool {
        self.against[value].is_some()
    }

    /// The values under which the table can be read. They all read it alike. `is_usual` says which values are the custom.
    ///
    /// # Errors
    /// What is unclear about the `noun` of a cell, and the values among which the user must choose.
    pub(super) fn settle(
        &self,
        given: Option<usize>,
        is_usual: impl Fn(usize) -> bool,
        noun: &str,
    ) -> Result<Vec<usize>, (String, Vec<usize>)> {
        let all: Vec<_> = (0..N).collect();
        let left: Vec<_> = (0..N).filter(|value| !self.rules_out(*value)).collect();
        let Some(open) = self.first_differing(&all) else {
            return Ok(given.map_or(left, |given| vec![given]));
        };
        if let Some(given) = given {
            // A saved option must not outlive a change of the export.
            return match self.against[given].filter(|_| !left.is_empty()) {
                Some(place) => Err((format!("{place}: the {noun} contradicts the option"), left)),
                None => Ok(vec![given]),
            };
        }
        let usual = left.iter().copied().filter(|value| is_usual(*value));
        let agree = |values: &Vec<_>| !values.is_empty() && self.first_differing(values).is_none();
        let agreed = [left.clone(), usual.collect()].into_iter().find(agree);
        agreed.ok_or_else(|| match self.first_differing(&left) {
            Some(open) => {
                let what = format!("{open}: the {noun} has two readings, and no row shows which is meant");
                (what, left)
            }
            None => {
                let lines = self.against.iter().flatten().take(2);
                let lines: Vec<_> = lines.map(|place| place.line.to_string()).collect();
                let lines = lines.join(" and ");
                let what = format!("{open}: the {noun} has two readings, and the lines {lines} are written in different ways");
                (what, all)
            }
        })
    }

    /// The first cell that any two of these values read differently.
    fn first_differing(&self, values: &[usize]) -> Option<Place> {
        let of_one = |one: &usize| {
            values
                .iter()
                .map(|other| self.differing[*one][*other])
                .collect::<Vec<_>>()
        };
        let places = values.iter().flat_map(of_one).flatten();
        places.min_by_key(|place| place.line)
    }
}

impl Question {
    /// Asks for one of the `values` of an `option`.
    pub(super) fn new(
        what: String,
        option: &str,
        values: impl IntoIterator<Item = impl Display>,
        remedy: &str,
    ) -> Self {
        let options = values.into_iter().map(|value| format!("{option} {value}"));
        Self {
            what,
            options: options.collect(),
            remedy: remedy.to_owned(),
        }
    }

    /// `has_options`: whether the user can give options.
    pub(super) fn text(&self, has_options: bool) -> String {
        let (what, remedy) = (&self.what, &self.remedy);
        if has_options {
            format!("{what}: add {}, or {remedy}", self.options.join(" or "))
        } else {
            format!("{what}: {remedy}")
        }
    }
}

impl Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, {}", self.line, self.column)
    }
}
