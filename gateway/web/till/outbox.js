// Sends what waits in the journal: slips, settlements, undoings, and changes of the stock. Each keeps its request id until it is answered.

import { fitsOnSlip, isSold, isWaiting, linesOf, withLines } from "./books.js";
import { hasWrongTime, isExplained, msOf } from "./clock.js";
import { ask } from "./connection.js";
import { undone } from "./counter.js";
import { problemText } from "./format.js";
import { ownKeys, refusal } from "./gateway.js";
import * as journal from "./journal.js";
import { limitMs } from "./line.js";
import { learned, noted } from "./machine.js";
import { sign, signedBytes, timestamp } from "./slip.js";
import { dispatch, now, remember, till } from "./store.js";
import { explain, words } from "./words.js";

/** @import { Change, Correction, Line, Problem, Sale, Slip } from "./types.js" */

/** `SlipOutcome` and `VoidRefusal` of the contract. */
const REJECTED = 4;
const NOT_DECIDED = 5;
const AWAITS_CONFIRMATION = 6;
const SALE_NOT_FOUND = 1;
const ALREADY_VOIDED = 4;
/** `SettleRefusal` of the contract: the sale is not found, too old, or smaller. A slip is recorded all the same. */
const SETTLED_BY_SLIP = [1, 3, 5];
const ALREADY_SETTLED = 4;
/** Rejections of slips, and refusals of calls, that no later try can change. */
const FINAL_REJECTIONS = [9, 10, 11];
const FINAL_REFUSALS = /^(INVALID_|REQUEST_ID_CONFLICT|UNKNOWN_PROGRAM)/;
/** A gateway allows 5 seconds for a request. These take about one at 40 kbit/s, which leaves room for a customer's check. */
const SLIPS_PER_CALL_MAX = 10;
const UPLOAD_MS = 15_000;

/** Slips go first: the ledger must know a sale before it can settle or undo it. Fails if the ledger does not answer. */
export const sendAll = () =>
  navigator.locks.request("slips", async () => {
    try {
      await correctTimes();
      await sendSlipsInTurn();
      await sendCorrections(() => true);
      for (const change of await journal.changes()) await sendChange(change);
    } catch (error) {
      await settleOnSlips();
      throw error;
    }
  });

/** Sends the slips, each after the corrections of its customer's earlier sales. Otherwise the ledger would call it over the ration. */
async function sendSlipsInTurn() {
  const corrected = [...(await journal.beingSettled()), ...(await journal.beingUndone())];
  /** @type {Slip[]} */
  let turn = [];
  for (const slip of await journal.waiting()) {
    const sale = corrected.length > 0 ? await journal.sale(slip.requestId) : undefined;
    /** @param {Sale} it */
    const isEarlier = (it) => Boolean(sale?.tag && it.tag === sale.tag && it.soldAtMs < sale.soldAtMs);
    if (corrected.some(isEarlier)) {
      await sendSlips(turn);
      turn = [];
      // What fails is tried again after the slips, which it must not hold up.
      await sendCorrections(isEarlier).catch(() => {});
    }
    turn.push(slip);
  }
  await sendSlips(turn);
}

/**
 * Sends the settlements and undoings whose sales the ledger has.
 * @param {(sale: Sale) => boolean} isWanted
 */
async function sendCorrections(isWanted) {
  const resending = new Set((await journal.resending()).map((slip) => slip.requestId));
  /** @param {Sale} sale */
  const isDue = (sale) => isWanted(sale) && !isWaiting(sale) && !resending.has(sale.requestId);
  for (const sale of await journal.beingSettled()) if (isDue(sale)) await sendSettlement(sale).catch(unlessSetAside);
  for (const sale of await journal.beingUndone()) if (isDue(sale)) await sendUndoing(sale).catch(unlessSetAside);
}

/** @param {Slip[]} slips */
async function sendSlips(slips) {
  await handInAll(slips, async (slip, { outcome, rejection, undoneAt }, isFinal) => {
    const refused = (undoneAt || outcome === REJECTED) && { kind: "notRecorded", reason: undoneAt && "SALE_UNDONE" };
    const problem = refused || (outcome === AWAITS_CONFIRMATION && { kind: "notConfirmed" });
    if (isFinal) await journal.settle(slip, outcome, now(), problem);
    else if (rejection !== (slip.rejection ?? 0)) await journal.putSlip({ ...slip, rejection });
  });
}

/** Writes slips for the settlements that wait: the ledger takes a settlement for a day, and a slip for weeks and from a file. */
export async function settleOnSlips() {
  for (const { requestId } of await journal.beingSettled()) await settleOnSlip(requestId);
}

/**
 * Returns whether the settlement of this sale is on a slip now.
 * @param {string} requestId
 * @returns {Promise<boolean>}
 */
const settleOnSlip = (requestId) =>
  navigator.locks.request("grants", async () => {
    const sale = await journal.sale(requestId);
    if (!sale?.settleId || !fitsOnSlip(sale) || !isSold(sale)) return false;
    await keepOnSlip({ ...sale, settleId: null, isRaised: true });
    return true;
  });

/**
 * Writes the slip of a sale into the journal. Returns both, and the changes of the stock that wait.
 * @param {Sale} sale
 */
export async function keepOnSlip(sale) {
  const { device, clock } = till.value.books;
  // A sale of another till, or of an earlier release, does not say which answer came before it.
  const { atMs, answeredAtMs, aheadMs } = sale.dating ?? { atMs: sale.soldAtMs, answeredAtMs: null, aheadMs: clock.aheadMs };
  const slip = {
    ...device,
    requestId: sale.requestId,
    program: sale.program,
    product: sale.product,
    quantity: sale.quantity,
    proxyGround: sale.ground ?? "",
    sealingKeyId: sale.sealed?.sealingKeyId,
    sealedCitizen: sale.sealed?.sealed,
    answeredAt: answeredAtMs === null ? undefined : timestamp(answeredAtMs),
    ...(sale.lines && { lines: sale.lines, exception: sale.exception ?? "" }),
  };
  const onPaper = { ...sale, isPaper: true, isUnsure: false, ...(sale.isSlipDue && { isSlipDue: false }) };
  return { sale: onPaper, ...(await journal.addSlip((sequence) => signed({ ...slip, sequence }, atMs, aheadMs), onPaper)) };
}

/**
 * Hands slips in, and calls `answered` for each. A slip whose answer is not final needs another try.
 * @param {Slip[]} slips
 * @param {(slip: Slip, answer: { outcome: number, rejection: number, undoneAt?: object }, isFinal: boolean) => unknown} answered
 */
export async function handInAll(slips, answered) {
  for (let at = 0; at < slips.length; at += SLIPS_PER_CALL_MAX) {
    // A repetition sends only the slips that have no answer yet.
    let batch = slips.slice(at, at + SLIPS_PER_CALL_MAX);
    /** @param {AsyncIterable<{ requestId: string, outcome: number, rejection: number }>} answers */
    const read = async (answers) => {
      for await (const answer of answers) {
        const isOpen =
          answer.outcome === NOT_DECIDED || (answer.outcome === REJECTED && !FINAL_REJECTIONS.includes(answer.rejection));
        const slip = batch.find((slip) => slip.requestId === answer.requestId);
        batch = batch.filter((other) => other !== slip);
        if (slip) await answered(slip, answer, !isOpen);
      }
    };
    await ask("Slips", "handInSlips", () => ({ slips: batch }), { timeoutMs: limitMs(UPLOAD_MS), read });
  }
}

/**
 * The slip with this time, signed.
 * @param {object} slip
 * @param {number} soldAtMs
 * @param {number} clockAheadMs how far the machine's clock was ahead of it
 */
async function signed(slip, soldAtMs, clockAheadMs) {
  const { privateKey } = await ownKeys();
  const timed = { ...slip, soldAt: timestamp(soldAtMs), clockAheadMs };
  return { ...timed, signature: await sign(privateKey, signedBytes(timed)) };
}

/**
 * Whether a slip can get another time. Its rejection means that the sale is not recorded, and the till still has its key.
 * @param {Slip} slip
 */
export const canBeRedated = (slip) => hasWrongTime(slip) && slip.deviceId === till.value.books.device?.deviceId;

/**
 * @param {Slip} slip
 * @param {number} soldAtMs
 */
async function redate({ rejection: _, ...slip }, soldAtMs) {
  await journal.changeSale(slip.requestId, (sale) => (sale ? { ...sale, soldAtMs } : null));
  await journal.putSlip(await signed(slip, soldAtMs, till.value.books.clock.aheadMs));
}

/** Gives slips the right time that were rejected because this machine's clock was wrong. */
async function correctTimes() {
  const { clock } = till.value.books;
  for (const slip of await journal.waiting()) {
    if (canBeRedated(slip) && isExplained(slip, clock)) await redate(slip, msOf(slip.soldAt) + slip.clockAheadMs - clock.aheadMs);
  }
}

/**
 * Gives a slip the time that the clerk has entered. It no longer has the time of an answer to compare this with.
 * @param {number} sequence
 * @param {number} soldAtMs
 */
export const correctTime = (sequence, soldAtMs) =>
  navigator.locks.request("slips", async () => {
    // It may have been recorded meanwhile.
    const slip = (await journal.waiting()).find((slip) => slip.sequence === sequence && canBeRedated(slip));
    if (slip) await redate({ ...slip, answeredAt: undefined }, soldAtMs);
  });

/**
 * The reason of a refusal that is final. Any other error is thrown again.
 * @param {unknown} error
 */
function finalRefusal(error) {
  const reason = refusal(error);
  if (reason === null || !FINAL_REFUSALS.test(reason)) throw error;
  return reason;
}

/**
 * A record that is set aside concerns one holder: their request waits for the next round, and the others are sent.
 * @param {unknown} error
 */
export function unlessSetAside(error) {
  if (refusal(error) !== "RECORD_SET_ASIDE") throw error;
}

/**
 * Whether the ledger counts what a settlement says, also because another request has said the same.
 * @param {Line[]} lines
 * @param {{ settled?: boolean, refusal?: number, lines?: Line[] }} answer
 */
const isSettledAs = (lines, answer) =>
  Boolean(answer.settled) ||
  (answer.refusal === ALREADY_SETTLED &&
    lines.every((line) => Number(answer.lines?.find((it) => it.product === line.product)?.quantity) === Number(line.quantity)));

/**
 * @param {"settle" | "void"} method
 * @param {object} request
 */
const correct = (method, request) => ask("Ration", method, request).catch((error) => ({ reason: finalRefusal(error) }));

/**
 * The request that settles or undoes a sale. An undoing makes its settlement unnecessary.
 * @param {Sale} sale
 * @returns {Correction}
 */
export const correctionOf = ({ undoId, settleId, requestId, program, sealed, lines }) => ({
  requestId: String(undoId ?? settleId),
  saleRequestId: requestId,
  program,
  sealedCitizen: sealed,
  ...(!undoId && { lines }),
});

/**
 * Sends a correction from the file of another till, or one that the cluster may have lost. Returns whether the ledger has it now.
 * @param {Correction} correction
 */
export async function sendCorrection(correction) {
  if (correction.lines) {
    const answer = await correct("settle", correction);
    const isAbsent = answer.refusal === SALE_NOT_FOUND && correction.isUnsure === true;
    return isAbsent ? correction.lines.every((line) => Number(line.quantity) === 0) : isSettledAs(correction.lines, answer);
  }
  const { voided, refusal } = await correct("void", correction);
  return Boolean(voided) || refusal === ALREADY_VOIDED || (refusal === SALE_NOT_FOUND && correction.isUnsure === true);
}

/** @param {Sale} sale */
export async function sendSettlement(sale) {
  const { requestId } = sale;
  const answer = await correct("settle", correctionOf({ ...sale, undoId: null }));
  if (SETTLED_BY_SLIP.includes(answer.refusal) && (await settleOnSlip(requestId))) {
    return sendSlips((await journal.waiting()).filter((slip) => slip.requestId === requestId));
  }
  const isSettled = isSettledAs(linesOf(sale), answer);
  if (isSettled && !sale.isUndone) await journal.keepCorrection({ ...sale, undoId: null }, now());
  // After a refusal, the list shows what the ledger counts.
  const counted = withLines(answer.lines?.length ? answer.lines : (sale.granted ?? linesOf(sale)));
  /** @type {Sale["problem"]} */
  const problem = isSettled || !isSold(sale) ? null : { kind: "notSettled", reason: answer.reason, lines: linesOf(sale) };
  await journal.changeSale(requestId, (kept = sale) => ({ ...kept, ...counted, settleId: null, answeredAtMs: now(), problem }));
  if (isSettled) dispatch(undone, requestId);
}

/** @param {Sale} sale */
export async function sendUndoing(sale) {
  const answer = await correct("void", correctionOf(sale));
  const wasNeverRecorded = answer.refusal === SALE_NOT_FOUND && (sale.isUnsure || sale.outcome === REJECTED);
  const isUndone = Boolean(answer.voided || answer.refusal === ALREADY_VOIDED || wasNeverRecorded);
  // The void of a slip is sent again from that slip.
  const hasSlip = sale.isPaper && !sale.isForeign;
  if (isUndone) await (hasSlip || wasNeverRecorded ? journal.forgetCorrections([sale]) : journal.keepCorrection(sale, now()));
  /** @type {Problem} */
  const problem = { kind: "notUndone", reason: answer.reason, refusal: answer.refusal };
  const answered = { undoId: null, isUndone, isRefused: !isUndone, answeredAtMs: now(), problem: isUndone ? null : problem };
  // The ID that was entered for another till's sale may be the wrong one, unless the ledger has accepted it before.
  const isForgotten = sale.isForeign && !isUndone && !sale.isUndone;
  await journal.changeSale(sale.requestId, (kept = sale) => (isForgotten ? null : { ...kept, ...answered }));
  if (isUndone) dispatch(undone, sale.requestId);
  else if (isForgotten) dispatch(noted, problemText(sale, problem));
}

/** @param {Change} change */
async function sendChange({ method, request, wasSent }) {
  let answer;
  try {
    answer = await ask("Stock", method, request);
  } catch (error) {
    dispatch(noted, `${words.changeRefused}: ${explain(finalRefusal(error))}`);
  }
  const changes = await journal.removeChange(request.requestId);
  const { stock } = till.value.books;
  if (answer && stock) {
    const others = stock.products.filter((it) => it.product !== answer.stock?.product);
    remember("stock", { products: answer.stock ? [...others, answer.stock] : others, notice: request.notice ?? stock.notice });
  }
  dispatch(learned, { changes });
  if (wasSent && answer?.repeatedAnswer) dispatch(noted, words.wasRecorded);
}
