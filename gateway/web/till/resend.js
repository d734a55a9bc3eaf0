// Sends settled slips again when the cluster may have lost them, and removes them when it can no longer record them.

import { ask } from "./connection.js";
import { refusal, watchHistory } from "./gateway.js";
import * as journal from "./journal.js";
import { afterUpload, isVoid } from "./kept.js";
import { noted } from "./machine.js";
import { horizonMs } from "./memory.js";
import { handInAll } from "./outbox.js";
import { dispatch, now, till } from "./store.js";
import { words } from "./words.js";

/** @import { Slip } from "./types.js" */

const EXPIRY_INTERVAL_MS = 3600_000;

/** By `performance.now()`. */
let expiredAt = -Infinity;

/** Marks the slips that the cluster may have lost. Returns whether its history has changed. */
export async function followHistory() {
  const { answeredAtMs } = till.value.books.clock;
  if (answeredAtMs !== null && performance.now() - expiredAt > EXPIRY_INTERVAL_MS) {
    expiredAt = performance.now();
    // Both clocks must agree: a slip that was removed cannot be sent again.
    const nowMs = Math.min(now(), answeredAtMs);
    await navigator.locks.request("slips", () => journal.expire(nowMs));
    await journal.forget((program) => horizonMs(till.value.books.rules[program], nowMs), nowMs);
  }
  const historyId = await watchHistory();
  if (!historyId || historyId === (await journal.fact("history"))) return false;
  await navigator.locks.request("slips", () => journal.noteHistory(historyId));
  return true;
}

/** Sends the marked slips, or their voids. Fails if the ledger does not answer. */
export const resendAll = () =>
  navigator.locks.request("slips", async () => {
    const counts = { recovered: 0, refused: 0 };
    try {
      await handInAll(await journal.resending("slip"), async (sent, answer) => {
        // The till may have noted its undoing since.
        const { slip, news } = afterUpload(await journal.slip(sent.sequence), answer);
        if (slip.resend !== "slip" || slip.rejection !== sent.rejection) await journal.putSlip(slip);
        if (news) counts[news] += 1;
      });
      for (const slip of await journal.resending("void")) if ((await voidAgain(slip)) === false) counts.refused += 1;
    } finally {
      if (counts.recovered > 0) dispatch(noted, words.recovered(counts.recovered));
      if (counts.refused > 0) dispatch(noted, words.notRecovered(counts.refused));
    }
  });

/**
 * Returns whether the sale is undone. Null: the gateway has refused the call, as without the sealing key, so the void waits.
 * @param {Slip} slip
 */
async function voidAgain({ resend: _, ...slip }) {
  const { requestId: saleRequestId, program, sealingKeyId, sealedCitizen: sealed } = slip;
  const request = { requestId: crypto.randomUUID(), saleRequestId, program, sealedCitizen: { sealingKeyId, sealed } };
  const answer = await ask("Ration", "void", request).catch((error) => (refusal(error) ? null : Promise.reject(error)));
  if (!answer) return null;
  const isUndone = isVoid(slip, answer);
  await journal.changeSale(saleRequestId, (sale) => (sale ? { ...sale, undoId: null, isUndone, isRefused: !isUndone } : null));
  await journal.putSlip(slip);
  return isUndone;
}
