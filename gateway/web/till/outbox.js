// Sends what waits in the journal: slips, settlements, undoings, and changes of the stock. Each keeps its request id until it is answered.

import { isWaiting, linesOf, withLines } from "./books.js";
import { hasWrongTime, isExplained, msOf } from "./clock.js";
import { ask, watched } from "./connection.js";
import { undone } from "./counter.js";
import { described } from "./format.js";
import { handIn, isUnimplemented, ownKeys, refusal } from "./gateway.js";
import * as journal from "./journal.js";
import { learned, noted } from "./machine.js";
import { sign, signedBytes, timestamp } from "./slip.js";
import { dispatch, now, remember, till } from "./store.js";
import { explain, words } from "./words.js";

/** @import { Change, ProductStock, Sale, Slip } from "./types.js" */

/** `SlipOutcome` and `VoidRefusal` of the contract. */
const REJECTED = 4;
const NOT_DECIDED = 5;
const SALE_NOT_FOUND = 1;
const ALREADY_VOIDED = 4;
/** Rejections of slips, and refusals of calls, that no later try can change. */
const FINAL_REJECTIONS = [9, 10, 11];
const FINAL_REFUSALS = /^(INVALID_|REQUEST_ID_CONFLICT|UNKNOWN_PROGRAM)/;
const SLIPS_PER_CALL_MAX = 100;

/** Slips go first: the ledger must know a sale before it can settle or undo it. Fails if the ledger does not answer. */
export const sendAll = () =>
  navigator.locks.request("slips", async () => {
    await correctTimes();
    await handInAll(await journal.waiting(), async (slip, { outcome, rejection }, isFinal) => {
      if (isFinal) await journal.settle(slip, outcome, now());
      else if (rejection !== (slip.rejection ?? 0)) await journal.putSlip({ ...slip, rejection });
    });
    const resending = new Set((await journal.resending()).map((slip) => slip.requestId));
    /** @param {Sale} sale */
    const isInLedger = (sale) => !isWaiting(sale) && !resending.has(sale.requestId);
    for (const sale of await journal.beingSettled()) if (isInLedger(sale)) await sendSettlement(sale).catch(unlessSetAside);
    for (const sale of await journal.beingUndone()) if (isInLedger(sale)) await sendUndoing(sale).catch(unlessSetAside);
    for (const change of await journal.changes()) await sendChange(change);
  });

/**
 * Hands slips in, and calls `answered` for each. A slip whose answer is not final needs another try.
 * @param {Slip[]} slips
 * @param {(slip: Slip, answer: { outcome: number, rejection: number }, isFinal: boolean) => unknown} answered
 */
export async function handInAll(slips, answered) {
  for (let at = 0; at < slips.length; at += SLIPS_PER_CALL_MAX) {
    const batch = slips.slice(at, at + SLIPS_PER_CALL_MAX);
    /** @param {{ requestId: string, outcome: number, rejection: number }} answer */
    const note = async (answer) => {
      const isOpen =
        answer.outcome === NOT_DECIDED || (answer.outcome === REJECTED && !FINAL_REJECTIONS.includes(answer.rejection));
      const slip = batch.find((slip) => slip.requestId === answer.requestId);
      if (slip) await answered(slip, answer, !isOpen);
    };
    await watched(handIn(batch, note));
  }
}

/**
 * The slip with this time, signed.
 * @param {object} slip
 * @param {number} soldAtMs
 */
export async function signed(slip, soldAtMs) {
  const { privateKey } = await ownKeys();
  const timed = { ...slip, soldAt: timestamp(soldAtMs), clockAheadMs: till.value.books.clock.aheadMs };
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
  await journal.putSlip(await signed(slip, soldAtMs));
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
function unlessSetAside(error) {
  if (refusal(error) !== "RECORD_SET_ASIDE") throw error;
}

/** @param {Sale} sale */
async function sendSettlement(sale) {
  const { settleId: requestId, requestId: saleRequestId, program, sealed: sealedCitizen, lines } = sale;
  const request = { requestId, saleRequestId, program, sealedCitizen, lines };
  const answer = await ask("Ration", "settle", request).catch((error) => ({ reason: finalRefusal(error) }));
  // After a refusal, the list shows what the ledger counts.
  const counted = withLines(answer.lines?.length ? answer.lines : (sale.granted ?? linesOf(sale)));
  await journal.changeSale(saleRequestId, (kept = sale) => ({ ...kept, ...counted, settleId: null, answeredAtMs: now() }));
  if (answer.settled) return dispatch(undone, saleRequestId);
  dispatch(noted, `${words.ration.notSettled(described(sale))} ${answer.reason ? explain(answer.reason) : words.askOperator}`);
}

/** @param {Sale} sale */
async function sendUndoing(sale) {
  const request = { requestId: sale.undoId, saleRequestId: sale.requestId, program: sale.program, sealedCitizen: sale.sealed };
  const answer = await ask("Ration", "void", request).catch((error) => ({ reason: finalRefusal(error) }));
  const wasNeverRecorded = answer.refusal === SALE_NOT_FOUND && (sale.isUnsure || sale.outcome === REJECTED);
  const isUndone = Boolean(answer.voided || answer.refusal === ALREADY_VOIDED || wasNeverRecorded);
  const answered = { undoId: null, isUndone, isRefused: !isUndone, answeredAtMs: now() };
  // The ID that was entered for another till's sale may be the wrong one.
  await journal.changeSale(sale.requestId, (kept = sale) => (sale.isForeign && !isUndone ? null : { ...kept, ...answered }));
  if (isUndone) return dispatch(undone, sale.requestId);
  const why = answer.reason ? explain(answer.reason) : (words.whyNotUndone[answer.refusal] ?? words.askOperator);
  dispatch(noted, `${words.undoRefused}: ${described(sale)}. ${why}`);
}

/** @param {Change} change */
async function sendChange({ method, request, wasSent }) {
  let answer;
  try {
    answer = await ask("Stock", method, request);
  } catch (error) {
    const isUnknown = isUnimplemented(error) || refusal(error) === "INVALID_FIELD";
    if (method === "changeHeld" && isUnknown && !request.decimalDelta) return setHeldInstead(request);
    dispatch(noted, `${words.changeRefused}: ${explain(finalRefusal(error))}`);
  }
  const changes = await journal.replaceChange(request.requestId, null);
  const { stock } = till.value.books;
  if (answer && stock) {
    const others = stock.products.filter((it) => it.product !== answer.stock?.product);
    remember("stock", { products: answer.stock ? [...others, answer.stock] : others, notice: request.notice ?? stock.notice });
  }
  dispatch(learned, { changes });
  if (wasSent && answer?.repeatedAnswer) dispatch(noted, words.wasRecorded);
}

/**
 * A cluster before version 3 can only set the held units. The number is kept first, so that every try sends the same.
 * @param {Change["request"]} request
 * @returns {Promise<void>}
 */
async function setHeldInstead({ requestId, product, delta = 0 }) {
  /** @type {{ products: ProductStock[] }} */
  const { products } = await ask("Stock", "getStock", {});
  const held = Math.max(0, (products.find((it) => it.product === product)?.held ?? 0) + delta);
  const change = { method: "setHeld", request: { requestId, product, held } };
  await journal.replaceChange(requestId, change);
  await sendChange(change);
}
