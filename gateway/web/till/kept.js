// The slips, settlements and undoings that a till keeps after their final answer, in case the cluster loses them. Pure.
//
// Invariants: a slip that was undone is not handed in again, so it cannot come back as a sale; neither is one that was rejected; a
// slip that is handed in again keeps its time, because the ledger may have it.

import { isSold } from "./books.js";
import { msOf } from "./clock.js";

/** @import { KeptCorrection, Sale, Slip } from "./types.js" */

/** As long as a cluster that has lost a slip can record it again. */
const KEPT_MS = 35 * 86_400_000;
/** The 1,000 slips that a device may record in a day by default, for that time. */
const KEPT_MAX = 35_000;
/** For a settlement or an undoing: enough for a restore from the daily backup before the last one. */
const CORRECTION_KEPT_MS = 2 * 86_400_000;

/** `SlipOutcome` of the contract. */
const DUPLICATE = 2;
const REJECTED = 4;
const NOT_DECIDED = 5;
const AWAITS_CONFIRMATION = 6;
/** Rejections that end a second upload: too old, the final ones, and an operator's. */
const LAST_REJECTIONS = [1, 9, 10, 11, 12];
/** `VoidRefusal` of the contract. */
const SALE_NOT_FOUND = 1;
const ALREADY_VOIDED = 4;

/**
 * The slips whose sales were to be undone, marked so. The till forgets a sale after its day, and keeps its slip.
 * @param {Slip[]} slips
 * @param {Sale[]} sales
 * @returns {Slip[]}
 */
export function undoneAmong(slips, sales) {
  const undone = new Set(sales.filter((sale) => !isSold(sale) || sale.isRefused).map((sale) => sale.requestId));
  return slips.filter((slip) => undone.has(slip.requestId)).map((slip) => ({ ...slip, isUndone: true }));
}

/**
 * The slips that must be sent again when the cluster's history changes, with what is sent of each.
 * @param {Slip[]} slips
 * @param {Sale[]} sales
 * @returns {Slip[]}
 */
export function inDoubt(slips, sales) {
  const undone = new Set(undoneAmong(slips, sales).map((slip) => slip.sequence));
  // An upload of a slip that is being sent again may be under way, so a void must not overtake it.
  const accepted = slips.filter(({ outcome, resend }) => outcome !== undefined && outcome !== REJECTED && !resend);
  return accepted.map((slip) =>
    slip.isUndone || undone.has(slip.sequence) ? { ...slip, isUndone: true, resend: "void" } : { ...slip, resend: "slip" },
  );
}

/**
 * A slip after the answer to its second upload, and what the clerk must be told.
 * @param {Slip} slip
 * @param {{ outcome: number, rejection: number }} answer
 * @returns {{ slip: Slip, news?: "recovered" | "refused" }}
 */
export function afterUpload({ resend, rejection: _, ...slip }, { outcome, rejection }) {
  if (outcome === NOT_DECIDED || (outcome === REJECTED && !LAST_REJECTIONS.includes(rejection))) {
    return { slip: { ...slip, resend, rejection } };
  }
  if (outcome === REJECTED) return { slip: { ...slip, outcome }, news: "refused" };
  const wasUnconfirmed = slip.outcome === AWAITS_CONFIRMATION;
  const isKnown = outcome === DUPLICATE || (wasUnconfirmed && outcome === AWAITS_CONFIRMATION);
  if (isKnown) return { slip: wasUnconfirmed ? { ...slip, outcome } : slip };
  // It was undone while it waited for this upload.
  if (slip.isUndone) return { slip: { ...slip, outcome, resend: "void" } };
  return { slip: { ...slip, outcome }, news: "recovered" };
}

/**
 * Whether the answer to a repeated void means that the sale does not count. A slip that awaits confirmation is not found either,
 * although the cluster has it.
 * @param {Slip} slip
 * @param {{ voided?: boolean, refusal?: number }} answer
 */
export const isVoid = ({ outcome }, { voided, refusal }) =>
  Boolean(voided) || refusal === ALREADY_VOIDED || (refusal === SALE_NOT_FOUND && outcome !== AWAITS_CONFIRMATION);

/**
 * The slips that are of no more use at this time, and the oldest if there are too many. One without a final answer always stays.
 * @param {Slip[]} slips oldest first
 * @param {number} nowMs
 */
export function expired(slips, nowMs) {
  const settled = slips.filter((slip) => slip.outcome !== undefined);
  return settled.filter((slip, at) => at < settled.length - KEPT_MAX || nowMs - msOf(slip.soldAt) >= KEPT_MS);
}

/**
 * What the till keeps of a sale whose settlement or undoing is acknowledged: enough to send that again, or to write its slip.
 * @param {Sale} sale
 * @param {number} atMs
 * @returns {KeptCorrection}
 */
export function keptCorrection(sale, atMs) {
  const { requestId, program, product, quantity, lines, granted, soldAtMs, sealed, ground, exception } = sale;
  const { isPaper, isForeign, outcome, orLess, isSettled, settleId, undoId } = sale;
  const sold = { requestId, program, product, quantity, lines, granted, soldAtMs, sealed, ground, exception };
  const request = undoId ? { undoId, isUndone: true } : { settleId };
  return { sale: { ...sold, isPaper, isForeign, outcome, orLess, isSettled, name: { ending: "" }, ...request }, atMs };
}

/**
 * The corrections that are of no more use at this time. One in doubt stays for as long as the ledger knows its sale.
 * @param {KeptCorrection[]} corrections
 * @param {number} nowMs
 */
export const expiredCorrections = (corrections, nowMs) =>
  corrections.filter(({ sale, atMs, isInDoubt }) =>
    isInDoubt ? nowMs - sale.soldAtMs >= KEPT_MS : nowMs - atMs >= CORRECTION_KEPT_MS,
  );
