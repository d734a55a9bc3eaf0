//! Says why a load was granted nothing, and what to change.

use quorate_client::ReadError;
use quorate_common::{exit::Failure, quantity::with_largest_sale};
use quorate_proto::{ids::ProgramId, quantity::Amount, v1::DenialReason};

use super::{player::Played, tally::Tally};

/// `None`: something was granted, or may have been, or nothing was sent.
pub(super) async fn why(Played { tally, testbed, .. }: &Played) -> Option<String> {
    if tally.unknown.left > 0 {
        return None;
    }
    if tally.answered() > 0 {
        let why = denied(tally, testbed.program)?;
        let more = testbed.customers.stand_ins.as_ref();
        return Some(more.map_or_else(|| why.clone(), |more| format!("{why}. {more}")));
    }
    let Some(rejection) = &tally.rejection else {
        let why = "no request was answered; see `quorate admin status`";
        return (!tally.not_answered.is_empty()).then(|| why.to_owned());
    };
    let failure = Failure::from(ReadError::Rejected(rejection.clone()));
    let terminal = testbed.any_terminal(0);
    let failure = with_largest_sale(failure, testbed.program, &terminal, testbed.time_limit);
    Some(failure.await.to_string())
}

/// Explains the most frequent denial, if no sale was granted. A load without sales is judged by its checks.
fn denied(tally: &Tally, program: ProgramId) -> Option<String> {
    let answers = [&tally.sales, &tally.checks]
        .into_iter()
        .find(|answers| answers.answered() > 0);
    let answers = answers.filter(|it| it.granted == 0)?;
    let (reason, _) = answers.denied.iter().max_by_key(|(_, count)| **count)?;
    let why = match reason {
        DenialReason::OverLimit if answers.left_max > Amount::ZERO => &format!(
            "none of these holders has more than {} left; lower --qty",
            answers.left_max
        ),
        DenialReason::OverLimit | DenialReason::AlreadyVisited => {
            "these holders have no ration left; try another --seed"
        }
        DenialReason::NotYourDay => "it is not the day of these holders; try more of them",
        DenialReason::ProgramClosed => {
            &format!("the program sells nothing now; see `quorate admin program show {program}`")
        }
        DenialReason::SiteTypeNotAllowed => {
            "sites of this type may not sell; name others with --sites"
        }
        DenialReason::SiteSuspended => "the site is suspended",
        DenialReason::IdSchemeNotAccepted => "the program does not accept the IDs of these holders",
        other => other.short_name(),
    };
    Some(why.to_owned())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_advice_fits_the_denials() {
        let advice = |reason, left, granted| {
            let mut tally = Tally::default();
            tally.sales.denied.insert(reason, 10);
            (tally.sales.left_max, tally.sales.granted) = (Amount::whole(left), granted);
            denied(&tally, "fuel".parse().unwrap())
        };
        for (reason, left, end) in [
            (
                DenialReason::ProgramClosed,
                0,
                "`quorate admin program show fuel`",
            ),
            (DenialReason::OverLimit, 35, "35 left; lower --qty"),
            (DenialReason::OverLimit, 0, "try another --seed"),
        ] {
            let why = advice(reason, left, 0).unwrap();
            assert!(why.ends_with(end), "{why}");
            assert_eq!(advice(reason, left, 1), None);
        }
    }
}
