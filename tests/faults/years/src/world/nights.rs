//! A nightly job: files of consecutive days that hardly differ, of which some turn out to be wrong.

use rand::{
    RngExt as _,
    seq::{IteratorRandom as _, SliceRandom as _},
};

use super::{HOLDERS, World, register::File};
use crate::{
    failure::Checked,
    model::{Request, Slip},
};

/// More than a row has marks for.
const NIGHTS_MAX: usize = 6;

impl World {
    pub(super) fn run_nightly_job(&mut self) -> Checked {
        let program = self.any_program();
        if !self.begin_eighth() || self.loss.is_some() || self.scheme(program).classes == 0 {
            return Ok(());
        }
        self.happen("nightly jobs");
        let nights = self.random.random_range(2..=NIGHTS_MAX);
        // The job catches up on the last days, so that a sweep seldom lies between its files.
        let mut day = self.today() - nights as i64;
        let since_ms = self.model.zone.start_ms(day);
        let mut right = Vec::new();
        for holder in 0..HOLDERS {
            right.push((holder, self.any_entitlement(program)));
        }
        let (mut rows, mut imports) = (right.clone(), Vec::new());
        for _ in 0..nights {
            if self.chance(0.4) {
                rows.clone_from(&right);
            }
            for _ in 0..self.random.random_range(0..4) {
                let index = self.random.random_range(0..rows.len());
                if self.chance(0.3) && rows.len() > 1 {
                    rows.remove(index);
                } else {
                    rows[index].1 = self.any_entitlement(program);
                }
            }
            // Now and then, a second file of the same day corrects the first.
            day += i64::from(self.chance(0.85));
            let file = File {
                dated_ms: self.model.zone.start_ms(day),
                rows: rows.clone(),
            };
            imports.push(self.import_numbered(program, file)?);
            self.pause();
            if self.chance(0.3) {
                self.correct()?;
            }
        }
        if self.chance(0.3) {
            self.wait()?;
        }
        imports.shuffle(&mut self.random);
        imports.truncate(self.random.random_range(1..=nights));
        for import in &imports {
            self.undo(program, import, true)?;
            self.upload_list(program, since_ms)?;
        }
        // Nothing that an undo leaves behind may keep a record or a lapsed row from being erased.
        if self.probations.are_over() {
            return self.audit();
        }
        Ok(())
    }

    /// Slips of some holders, sold since this instant.
    fn upload_list(&mut self, program: usize, since_ms: i64) -> Checked {
        for holder in (0..HOLDERS).sample(&mut self.random, HOLDERS / 2) {
            let (who, now_ms) = ((program, holder), self.now_ms());
            let slip = Slip {
                number: self.new_request(),
                request: Request {
                    or_less: false,
                    ..self.any_request(who)
                },
                sold_ms: self.random.random_range(since_ms..=now_ms),
                uploaded_ms: now_ms,
            };
            self.upload(who, slip, false)?;
            self.pause();
        }
        Ok(())
    }
}
