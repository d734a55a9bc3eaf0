//! The harms at which `restore` and `recover` stop, and the options that accept them.

use clap::Args;
use quorate_backup_format::Recovery;
use quorate_common::hazard::Hazard;
use quorate_link::Env;

use super::report;

/// A base that is younger than this may have no log yet, milliseconds. Its first segment is normally stored within seconds.
const FIRST_SEGMENT_MS_MAX: u64 = 60_000;

/// One option for each harm.
#[derive(Args, Debug)]
pub struct AcceptArgs {
    /// Go on although the new cluster may lack keys that the old one had, and give up the cards, vouchers or slips that need them
    #[arg(long)]
    accept_missing_keys: bool,

    /// Go on although the new cluster may trust devices, cards or operators that the old one had revoked or blocked
    #[arg(long)]
    accept_lost_revocations: bool,

    /// Go on although later sales may exist elsewhere, and give them up: their holders can buy again, and their shops are not paid
    #[arg(long)]
    accept_lost_sales: bool,
}

impl AcceptArgs {
    /// The hazard of keys that the new cluster would lack.
    pub fn missing_keys(&self, effect: impl Into<String>) -> Hazard {
        Hazard::new(effect, "--accept-missing-keys", self.accept_missing_keys)
    }

    /// The hazard of revocations or blocks that it would lack.
    pub fn lost_revocations(&self, effect: impl Into<String>) -> Hazard {
        let is_given = self.accept_lost_revocations;
        Hazard::new(effect, "--accept-lost-revocations", is_given)
    }

    /// The hazard of sales that it would lack.
    pub fn lost_sales(&self, effect: impl Into<String>) -> Hazard {
        Hazard::new(effect, "--accept-lost-sales", self.accept_lost_sales)
    }

    /// The hazards of keys that cannot be compared. The archive has the revoked operators in the same file as the names of the keys.
    pub fn unknown_keys(&self, why: &str) -> Vec<Hazard> {
        let keys = format!("keys may be missing, because they cannot be compared: {why}");
        vec![
            self.missing_keys(keys),
            self.lost_revocations("revoked operators may be accepted again"),
        ]
    }

    /// The hazards that the archive itself shows.
    pub fn of_archive(&self, recovery: &Recovery, env: &Env) -> Vec<Hazard> {
        let unread = report::unread_files(recovery).map(|effect| {
            let remedy =
                "use a whole copy of the archive, or repeat the revocations and blocks afterwards";
            self.lost_revocations(effect).remedy(remedy)
        });
        let age_ms = env.unix_ms().abs_diff(recovery.newest_ms());
        let is_new_base = recovery.entries().is_some() && age_ms < FIRST_SEGMENT_MS_MAX;
        let left_out = report::sales_left_out(recovery, !is_new_base).into_iter();
        let left_out = left_out.map(|effect| self.lost_sales(effect));
        left_out.chain(unread).collect()
    }
}
