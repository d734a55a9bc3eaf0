//! How a program may change.

use super::{Program, ProgramError, Rule};

impl Program {
    /// Checks whether `newer` may replace this program. A repeated request gets its first answer again, by the rule
    /// version and time zone of that time; stock and sales are kept by product, in its steps; holders are kept by the hash of
    /// their ID, with their class. Therefore these stay:
    ///
    /// - the time zone, the unit, the first product, and all known products with their units, decimals and weights;
    /// - all classes and defined schemes of IDs, in their order;
    /// - a known rule version, its windows, and whether it is closed. Its amounts, its instant and its state may change.
    ///
    /// # Errors
    /// Names the change that is not allowed.
    pub fn check_successor(&self, newer: &Self) -> Result<(), ProgramError> {
        if newer.time_zone() != self.time_zone() {
            return Err(ProgramError::TimeZoneChanged);
        }
        if newer.first_product() != self.first_product() {
            return Err(ProgramError::FirstProductChanged);
        }
        if newer.unit() != self.unit() {
            return Err(ProgramError::UnitChanged);
        }
        for product in self.product_ids() {
            if !newer.has_product(product) {
                return Err(ProgramError::ProductRemoved { product });
            }
            if newer.measure(Some(product)) != self.measure(Some(product)) {
                return Err(ProgramError::MeasureChanged { product });
            }
        }
        if !newer.classes().starts_with(self.classes()) {
            return Err(ProgramError::ClassesChanged);
        }
        let mut later = newer.defined_schemes().iter();
        let mut schemes = self.defined_schemes().iter();
        if !schemes.all(|scheme| later.next().is_some_and(|it| scheme.is_kept_by(it))) {
            return Err(ProgramError::SchemesChanged);
        }
        let mut rules = self.rules().iter();
        rules.try_for_each(|rule| check_rule(rule, newer.rule(rule.id)))
    }
}

fn check_rule(known: &Rule, newer: Option<&Rule>) -> Result<(), ProgramError> {
    let rule = known.id;
    let newer = newer.ok_or(ProgramError::Removed { rule })?;
    if newer.window != known.window || newer.closed != known.closed {
        return Err(ProgramError::WindowChanged { rule });
    }
    let mut pairs = known.allow.iter().zip(&newer.allow);
    if known.allow.len() != newer.allow.len() || !pairs.all(|(one, other)| one.is_like(other)) {
        return Err(ProgramError::AllowChanged { rule });
    }
    Ok(())
}
