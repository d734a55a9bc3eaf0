// Changes of the stock that the clerk has confirmed, and the reports that show them. A change is in the journal first, and goes out
// when there is a connection.

import { onSale, shelf, todayMs } from "./books.js";
import { call, isOverload, refusal } from "./gateway.js";
import * as journal from "./journal.js";
import { learned, noted } from "./machine.js";
import { statementRead } from "./statement.js";
import { dispatch, now, remember, till } from "./store.js";
import { readJournal, refreshExactly, syncNow } from "./sync.js";
import { corrections, taskClosed } from "./tasks.js";
import { words } from "./words.js";

/** @import { Change, Dates } from "./types.js" */

/** @param {{ change: Change }} effect */
export async function change({ change }) {
  try {
    const earlier = await sentByEarlierRelease(change);
    dispatch(learned, { changes: await journal.addChange(earlier ?? change) });
    if (earlier) await journal.setFact("open change", null);
    syncNow();
  } catch {
    dispatch(noted, words.notKept);
  }
}

/** @param {{ product: string, units: number }} effect */
export async function count({ product, units }) {
  // Another till may have sold since the stock was read.
  if (till.value.isOnline) await refreshExactly();
  const { books } = till.value;
  const ofToday = books.counts.filter(({ atMs }) => atMs >= todayMs(till.value));
  remember("counts", [...ofToday, { product, atMs: now(), counted: units, expected: shelf(books, product).onHand }]);
  for (const correction of corrections(books, product, units)) await change({ change: correction });
}

/** @param {{ nowMs: number }} effect */
export async function closeShift({ nowMs }) {
  try {
    await journal.closeShift(nowMs);
    await readJournal();
  } catch {
    dispatch(taskClosed);
    dispatch(noted, words.notKept);
  }
}

/** @param {{ period: Dates }} effect */
export async function readStatement({ period }) {
  try {
    const { lines } = await call("Stock", "getStatement", period);
    dispatch(statementRead, { period, lines });
  } catch (error) {
    dispatch(statementRead, { period, refusal: isOverload(error) ? "OVERLOADED" : refusal(error) });
  }
}

/**
 * Earlier releases asked the clerk to enter a change again that had no answer. It must keep its request id.
 * @param {Change} change
 * @returns {Promise<Change | null>}
 */
async function sentByEarlierRelease({ method, request }) {
  const open = await journal.fact("open change");
  if (!open) return null;
  const isFirst = request.product === onSale(till.value.books).program.products[0].id;
  const isSame = open.content === JSON.stringify([method, isFirst ? { ...request, product: "" } : request]);
  return isSame ? { method, request: { ...request, requestId: open.requestId }, wasSent: true } : null;
}
