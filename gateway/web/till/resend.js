// Sends settled slips, settlements and undoings again when the cluster may have lost them, and removes them when they are old.

import { ask } from "./connection.js";
import { refusal, watchHistory } from "./gateway.js";
import * as journal from "./journal.js";
import { afterUpload, isVoid } from "./kept.js";
import { noted } from "./machine.js";
import { horizonMs } from "./memory.js";
import { correctionOf, handInAll, sendCorrection, sendSettlement, sendUndoing, unlessSetAside } from "./outbox.js";
import { dispatch, now, till } from "./store.js";
import { words } from "./words.js";

/** @import { KeptCorrection, Slip } from "./types.js" */

const EXPIRY_INTERVAL_MS = 3600_000;
/** Each takes a call, and new slips and settlements wait meanwhile. */
const CORRECTIONS_PER_ROUND_MAX = 50;

/** By `performance.now()`. */
let expiredAt = -Infinity;

/** Marks the slips and corrections that the cluster may have lost. Returns whether its history has changed. */
export async function followHistory() {
  const { answeredAtMs } = till.value.books.clock;
  const historyId = await watchHistory();
  const hasChanged = Boolean(historyId) && historyId !== (await journal.fact("history"));
  if (hasChanged) await navigator.locks.request("slips", () => journal.noteHistory(historyId));
  // Only now: a till that was switched off for days must first learn of a restore in that time.
  if (answeredAtMs !== null && performance.now() - expiredAt > EXPIRY_INTERVAL_MS) {
    expiredAt = performance.now();
    // Both clocks must agree: a slip that was removed cannot be sent again.
    const nowMs = Math.min(now(), answeredAtMs);
    await navigator.locks.request("slips", () => journal.expire(nowMs));
    await journal.forget((program) => horizonMs(till.value.books.rules[program], nowMs), nowMs);
  }
  return hasChanged;
}

/** Sends what is marked, and returns whether some is left for the next round. Fails if the ledger does not answer. */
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
      return await resendCorrections();
    } finally {
      if (counts.recovered > 0) dispatch(noted, words.recovered(counts.recovered));
      if (counts.refused > 0) dispatch(noted, words.notRecovered(counts.refused));
    }
  });

/** Returns whether some are left for the next round. */
async function resendCorrections() {
  // The ledger must have a sale before it can correct it.
  const resending = new Set((await journal.resending()).map((slip) => slip.requestId));
  const due = (await journal.correctionsInDoubt()).filter(({ sale }) => !resending.has(sale.requestId));
  for (const kept of due.slice(0, CORRECTIONS_PER_ROUND_MAX)) await correctAgain(kept).catch(unlessSetAside);
  return due.length > CORRECTIONS_PER_ROUND_MAX;
}

/**
 * The request keeps its id, so a ledger that still has it repeats its answer, however late.
 * @param {KeptCorrection} correction
 */
async function correctAgain({ sale: sent, atMs }) {
  if (await sendCorrection({ ...correctionOf(sent), isUnsure: true })) return journal.keepCorrection(sent, atMs);
  // The sale returns to the list, where a refusal leads to a slip or a problem as it does the first time.
  const { requestId, undoId, settleId } = sent;
  // Its shift has counted it already.
  const returned = { ...sent, isUncounted: true };
  await journal.changeSale(requestId, (kept = returned) => ({ ...kept, ...(undoId ? { undoId } : { settleId }) }));
  await journal.forgetCorrections([sent]);
  const sale = (await journal.sale(requestId)) ?? sent;
  await (undoId ? sendUndoing(sale) : sendSettlement(sale));
}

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
