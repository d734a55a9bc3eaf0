//! Keeps proving that the archive can be restored, and has a new base made if it cannot.

use std::time::Duration;

use quorate_backup_format::{BackupError, Prover};

use super::{Archiver, Inbox, Retry, limits};

pub(super) async fn prove_all(archiver: &Archiver, inbox: &Inbox) -> ! {
    let (env, status) = (&archiver.context.env, &archiver.status);
    let mut retry = Retry::new("check the archive", limits::RETRY_PAUSE_MAX);
    let (mut prover, mut failures) = (Prover::default(), 0_u32);
    let (mut proven_changes, mut due) = (None, Duration::ZERO);
    loop {
        env.sleep(limits::CHECK_INTERVAL).await;
        let Some(claim) = status.claim() else {
            continue;
        };
        if proven_changes != Some(claim.changes) {
            prover.forget_reach();
        } else if env.monotonic() < due {
            continue;
        }
        let (archive, base) = (&archiver.archive, &claim.base);
        let proof = prover.prove(archive, base, claim.next_segment, claim.last_gap);
        let proof = proof.await;
        // A prune may have deleted what this proof was looking for.
        if status
            .claim()
            .is_none_or(|now| now.changes != claim.changes)
        {
            continue;
        }
        match proof {
            Ok(proof) => {
                failures = 0;
                status.note_proof(proof);
            }
            Err(BackupError::Store(error)) if !error.is_in_cold_storage() => {
                status.count_store_error(&error);
                retry.after(&error, env).await;
                continue;
            }
            Err(error) => {
                tracing::error!(%error, "the archive cannot be restored; it needs a new base backup");
                status.note_damage(&error);
                failures += 1;
                // A store that damages every base is not sent one after each proof.
                if failures.is_power_of_two() {
                    inbox.received.lock().note_gap();
                }
            }
        }
        retry.reset();
        proven_changes = Some(claim.changes);
        due = env.monotonic() + archiver.settings.prove_every;
    }
}
