//! Stops a command that would give a wrong result, lose data or leak it.
//!
//! A command first computes its effect and its hazards, passes all of them to [`confirm`], and only then changes anything.
//!
//! Invariant: a [`Hazard`] has no `Display` and no getters, so it cannot be printed as a warning and then be ignored.

use std::io::{self, IsTerminal as _, Write as _};

use crate::exit::Failure;

/// A harm that a command would do, and the option with which an operator accepts exactly that harm.
#[derive(Clone)]
#[must_use = "pass it to `hazard::confirm`"]
pub struct Hazard {
    effect: String,
    remedy: Option<String>,
    /// Empty: nothing accepts it.
    option: String,
    is_accepted: bool,
}

impl Hazard {
    /// `effect` says what would go wrong, without a full stop. `option` is as it is typed, such as `--accept cut-off`, and `is_given`
    /// says whether the command has it.
    pub fn new(effect: impl Into<String>, option: impl Into<String>, is_given: bool) -> Self {
        Self {
            effect: effect.into(),
            remedy: None,
            option: option.into(),
            is_accepted: is_given,
        }
    }

    /// A harm that this command offers no way to accept. Give it a [remedy](Self::remedy).
    pub fn without_option(effect: impl Into<String>) -> Self {
        Self::new(effect, "", false)
    }

    /// Says how to avoid the harm, which is shown before the option that accepts it.
    pub fn remedy(self, remedy: impl Into<String>) -> Self {
        Self {
            remedy: Some(remedy.into()),
            ..self
        }
    }

    /// What a person types to accept this hazard. A habitual `y` must not be enough.
    fn answer(&self) -> &str {
        let last_word = self.option.rsplit(' ').next().unwrap_or_default();
        last_word.trim_start_matches('-')
    }

    fn ask(&self) -> bool {
        let remedy = self.remedy.as_ref().map(|it| format!("; {it}"));
        let question = format!(
            "stop: {}{}.\nTo go on despite that, type `{}`: ",
            self.effect,
            remedy.unwrap_or_default(),
            self.answer()
        );
        let mut typed = String::new();
        let asked =
            write!(io::stderr(), "{question}").and_then(|()| io::stdin().read_line(&mut typed));
        asked.is_ok() && typed.trim().eq_ignore_ascii_case(self.answer())
    }
}

/// Fails unless every hazard is accepted, by its option or by the person at the terminal. Without a terminal, nobody is asked.
pub fn confirm(hazards: impl IntoIterator<Item = Hazard>) -> Result<(), Failure> {
    let hazards: Vec<_> = hazards.into_iter().collect();
    let is_final = hazards.iter().any(|hazard| hazard.option.is_empty());
    if is_final || !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        return refuse(hazards);
    }
    let mut open = hazards.into_iter().filter(|hazard| !hazard.is_accepted);
    if open.all(|hazard| hazard.ask()) {
        Ok(())
    } else {
        Err(Failure::usage("you did not agree; nothing was changed"))
    }
}

/// [`confirm`] where no question makes sense: in a dry run, which must fail as the real run would, and in a server.
///
/// The failure names all hazards that are not accepted, so that one further run is enough.
pub fn refuse(hazards: impl IntoIterator<Item = Hazard>) -> Result<(), Failure> {
    check(hazards).map_err(|stop| Failure {
        what: format!("nothing was changed: {}", stop.what),
        ..stop
    })
}

/// [`refuse`] for a caller that says itself what was changed, such as the report of a dry run.
pub fn check(hazards: impl IntoIterator<Item = Hazard>) -> Result<(), Failure> {
    let (mut effects, mut steps, mut options) = (Vec::new(), Vec::new(), Vec::new());
    for hazard in hazards.into_iter().filter(|hazard| !hazard.is_accepted) {
        effects.push(hazard.effect);
        steps.extend(hazard.remedy.filter(|remedy| !steps.contains(remedy)));
        if !options.contains(&hazard.option) {
            options.push(hazard.option);
        }
    }
    if effects.is_empty() {
        return Ok(());
    }
    if options.iter().all(|option| !option.is_empty()) {
        steps.push(format!("to go on despite that, add {}", options.join(" ")));
    }
    Err(Failure::usage(effects.join("; ")).next(steps.join("; ")))
}

/// [`confirm`] for the console, whose page has a checkbox for each hazard that is not accepted: its option, and its effect.
pub fn checkboxes(hazards: impl IntoIterator<Item = Hazard>) -> Vec<(String, String)> {
    let open = hazards.into_iter().filter(|hazard| !hazard.is_accepted);
    open.map(|hazard| (hazard.option, hazard.effect)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exit::Exit;

    #[test]
    fn an_option_accepts_only_its_own_hazard() {
        let hazards = |is_given| {
            [
                Hazard::new("the file is cut off", "--accept cut-off", true),
                Hazard::new("rows are hidden", "--accept hidden-rows", is_given)
                    .remedy("remove the filter"),
                Hazard::new("verdicts change today", "--now", is_given),
            ]
        };
        assert!(refuse(hazards(true)).is_ok());
        let failure = refuse(hazards(false)).err();
        assert_eq!(failure.as_ref().map(|it| it.exit), Some(Exit::Usage));
        assert_eq!(
            failure.map(|it| it.to_string()).as_deref(),
            Some(
                "nothing was changed: rows are hidden; verdicts change today; remove the filter; \
                 to go on despite that, add --accept hidden-rows --now"
            )
        );
    }

    #[test]
    fn a_person_types_the_name_of_the_hazard() {
        for (option, answer) in [
            ("--accept cut-off", "cut-off"),
            ("--without-archive", "without-archive"),
        ] {
            assert_eq!(Hazard::new("", option, false).answer(), answer);
        }
    }
}
