//! A program together with its file, so that errors and warnings can name lines.

use std::path::{Path, PathBuf};

use quorate_common::config_file::{self, ConfigError};
use quorate_proto::{
    ids::RuleId,
    limits::ENDED_RULE_KEPT_MS,
    program::{Program, ProgramDraft},
    text::composed,
};

use crate::{
    doubts,
    draft::{Drafted, draft},
    lines::Lines,
    remark::{Loss, Remark, Review, Warning},
    schema::ProgramFile,
    starts::{self, Start},
    successor, syntax,
};

/// A valid program from a file. Parts of it depend on the cluster: see [`Self::among`].
pub struct ProgramInFile {
    path: PathBuf,
    lines: Lines,
    program: Program,
    /// The version that it would replace.
    stored: Option<Program>,
    names_id_schemes: bool,
    starts: Vec<Start>,
    /// Those that the program alone does not show.
    doubts: Vec<Remark>,
}

impl ProgramInFile {
    /// Reads and validates a file.
    ///
    /// # Errors
    /// Names the file, the line and the rule.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        Self::parse(path, &config_file::read_text(path)?)
    }

    /// Reads and validates the text of a file. `path` names it in errors and in its [review](Self::review), and is not opened.
    ///
    /// # Errors
    /// Names the file, the line and the rule.
    pub fn parse(path: &Path, text: &str) -> Result<Self, ConfigError> {
        // Files from templates and forms often quote every value, so "10" is also a number.
        let options = serde_saphyr::options! { coerce_quoted_scalars: true };
        let file: ProgramFile = serde_saphyr::from_str_with_options(text, options)
            .map_err(|error| syntax::error(path, text, &error))?;
        let lines = Lines::of(text);
        let refuse = |fault: Remark| ConfigError::Syntax {
            path: path.to_owned(),
            line: lines.line(&fault.key),
            message: fault.message,
        };
        let Drafted {
            draft,
            mut starts,
            doubts,
        } = draft(&file, &lines).map_err(refuse)?;
        let program = starts::validate(&draft, &mut starts)
            .map_err(|error| refuse(Remark::of_error(error, &draft)))?;
        Ok(Self {
            path: path.to_owned(),
            lines,
            program,
            stored: None,
            names_id_schemes: file.id_schemes.is_some(),
            starts,
            doubts,
        })
    }

    /// [`Self::among`], with all warnings about the version that it replaces. `abandoned_ms`: the sales before this instant were
    /// abandoned with a pepper.
    ///
    /// # Errors
    /// The program is new, and does not say which IDs it accepts.
    pub fn check_against(
        self,
        programs: &[Program],
        abandoned_ms: Option<i64>,
        now_ms: i64,
    ) -> Result<Self, ConfigError> {
        let mut file = self.among(programs, now_ms);
        if let Some(stored) = file.stored.clone() {
            file.question_as_successor(&stored, now_ms);
            file.question_abandoned_sales(&stored, abandoned_ms, now_ms);
        } else if !file.names_id_schemes {
            return Err(ConfigError::Syntax {
                line: file.lines.line("id"),
                path: file.path,
                message: "a new program needs `id_schemes`, the IDs that give a right to the ration: add a line such as \
                          `id_schemes: [KR-RRN]`"
                    .to_owned(),
            });
        }
        Ok(file)
    }

    /// The program as it would join the `programs` of a cluster, or replace its version there. `now_ms` is the cluster's time.
    pub fn among(mut self, programs: &[Program], now_ms: i64) -> Self {
        let shared = doubts::shared_goods(&self.program, programs, now_ms);
        self.doubts.extend(shared);
        let Some(stored) = programs.iter().find(|it| it.id() == self.program.id()) else {
            return self;
        };
        self.stored = Some(stored.clone());
        let mut draft = self.program.to_draft();
        if !self.names_id_schemes {
            draft.id_schemes = stored.id_schemes().to_vec();
            draft.defined_schemes = stored.defined_schemes().to_vec();
        }
        let beyond = successor::beyond_kept_sales(stored, &self.program, now_ms);
        self.doubts.extend(beyond);
        keep_spelling_of_notes(&mut draft, stored);
        let with_stored_period = ProgramDraft {
            erase_after_days: draft.erase_after_days.or(stored.erase_after_days()),
            ..draft.clone()
        };
        match Program::new(with_stored_period) {
            Ok(program) => draft = program.to_draft(),
            Err(error) => self.doubts.push(Remark::new(
                "id",
                format!("the cluster refuses this: {error}"),
            )),
        }
        let mut starts = self.starts.clone();
        starts::keep_begun(&draft, &mut starts, stored, now_ms);
        self.program = match starts::validate(&draft, &mut starts) {
            Ok(program) => {
                self.starts = starts;
                program
            }
            Err(_) => Program::new(draft).expect("its parts are those of valid programs"),
        };
        self
    }

    /// Adds a warning if the cluster will not replace its `stored` version by this one. The cluster's own error has no line.
    pub(super) fn question_as_successor(&mut self, stored: &Program, now_ms: i64) {
        let wanted = self.program.without_rules_dropped_from(stored, now_ms);
        let shorter = wanted.erase_after_days();
        if let Some(days) = shorter.filter(|_| wanted.erase_after_ms() < stored.erase_after_ms()) {
            let message = format!(
                "the period becomes shorter: stored sales that are older than {days} days will be erased for good"
            );
            let doubt = Remark::new("erase_after_days", message);
            self.doubts.push(doubt.causing(Some(Loss::ErasedSales)));
        }
        let stored = stored.without_ended_rules(&wanted, now_ms - ENDED_RULE_KEPT_MS);
        if let Err(error) = stored.check_successor(&wanted) {
            let refusal = successor::refusal(error, &stored, &self.program);
            self.doubts.push(refusal);
        }
        self.doubts.extend(successor::cards(&stored, &wanted));
    }

    /// Adds a warning if a new period reaches back to sales of the `stored` version that were abandoned with a pepper, which are
    /// those before `abandoned_ms`.
    pub fn question_abandoned_sales(
        &mut self,
        stored: &Program,
        abandoned_ms: Option<i64>,
        now_ms: i64,
    ) {
        let beyond =
            |at_ms| successor::beyond_abandoned_sales(stored, &self.program, now_ms, at_ms);
        let doubts = abandoned_ms.map(beyond).unwrap_or_default();
        self.doubts.extend(doubts);
    }

    /// The validated program.
    pub const fn program(&self) -> &Program {
        &self.program
    }

    /// The line at which a rule begins, from 1; that of the first rule if the file has no such rule.
    pub fn line_of_rule(&self, id: Option<RuleId>) -> Option<usize> {
        let index = self.program.rules().iter().position(|it| Some(it.id) == id);
        self.lines.line(&format!("rules.{}", index.unwrap_or(0)))
    }

    /// Its warnings and its losses. `accepted` has the [names](Loss::name) of the losses that the operator accepts.
    pub fn review(&self, accepted: &[String]) -> Review {
        Review::of(self.remarks(), |remark| self.placed(remark), accepted)
    }

    /// The warnings about a file whose rules will decide no sale, and so cause no loss.
    pub fn warnings_in_shadow(&self) -> Vec<Warning> {
        let remarks = self.remarks().into_iter();
        remarks.map(|remark| self.placed(remark)).collect()
    }

    fn placed(&self, remark: Remark) -> Warning {
        let line = self.lines.line(&remark.key);
        Warning::of(remark, Some(&self.path), line)
    }

    /// What its author probably does not mean, in the order of the lines.
    fn remarks(&self) -> Vec<Remark> {
        let mut all = self.doubts.clone();
        if !self.names_id_schemes && self.program.id_scheme_names().count() > 1 {
            let message = format!(
                "program {} has no `id_schemes`, which a new program needs. With several schemes, a person has one ration for each: add a line such as `id_schemes: [KR-RRN]`",
                self.program.id()
            );
            all.push(Remark::new("id", message));
        }
        all.extend(starts::doubts(&self.program, &self.starts));
        all.extend(doubts::of(&self.program, self.stored.as_ref()));
        all.sort_by_key(|remark| self.lines.line(&remark.key));
        all
    }
}

/// Earlier releases stored notes without composing their letters. That alone must not change a rule that has begun.
fn keep_spelling_of_notes(draft: &mut ProgramDraft, stored: &Program) {
    for rule in &mut draft.rules {
        let known = stored.rule(rule.id).map_or(&[][..], |it| &it.proxies);
        for (proxy, known) in rule.proxies.iter_mut().zip(known) {
            if composed(&known.note) == proxy.note {
                proxy.note.clone_from(&known.note);
            }
        }
    }
}
