// Takes what waits in one till to another till of the site, in a file.

import { isAuthorised } from "./books.js";
import { reference } from "./format.js";
import * as journal from "./journal.js";
import { noted } from "./machine.js";
import { correctionOf, handInAll, sendCorrection, settleOnSlips } from "./outbox.js";
import * as saved from "./saved.js";
import { dispatch, till } from "./store.js";
import { readJournal } from "./sync.js";
import { words } from "./words.js";

/** @import { Correction, Slip } from "./types.js" */

/** `SlipOutcome` of the contract. */
const REJECTED = 4;

/** The text of a file with all sales, settlements and undoings that wait. */
export async function fileText() {
  await settleOnSlips();
  await readJournal();
  const corrected = till.value.books.sales.filter((sale) => sale.undoId || sale.settleId);
  const corrections = corrected.map((sale) => ({ ...correctionOf(sale), ...(sale.isUnsure && { isUnsure: true }) }));
  return saved.write(await journal.waiting(), corrections);
}

export async function saveFile() {
  try {
    saved.download("slips.json", await fileText());
  } catch {
    return dispatch(noted, words.notKept);
  }
  if (till.value.books.sales.some((sale) => isAuthorised(sale) || sale.isUnsure)) dispatch(noted, words.notInFile);
}

/**
 * Hands in what another till of this site has saved, and tells the clerk the result.
 * @param {string} text
 */
export async function handInFile(text) {
  /** @type {[Slip[], Correction[]]} */
  let content;
  try {
    content = [saved.read(text), saved.readCorrections(text)];
  } catch {
    return dispatch(noted, words.notSlips);
  }
  const [slips, corrections] = content;
  const open = new Set([...slips.map((it) => it.requestId), ...corrections.map((it) => it.requestId)]);
  /** @type {string[]} */
  const refused = [];
  try {
    await handInAll(slips, ({ requestId }, { outcome, undoneAt }, isFinal) => {
      if (isFinal) open.delete(requestId);
      const isUndoneElsewhere = undoneAt && !corrections.some((it) => it.saleRequestId === requestId && !it.lines);
      if (isUndoneElsewhere || (isFinal && outcome === REJECTED)) refused.push(words.notRecorded(reference(requestId)));
    });
    // The ledger must have a sale before it can correct it.
    for (const correction of corrections.filter((it) => !open.has(it.saleRequestId))) {
      const sale = reference(correction.saleRequestId);
      const isMade = await sendCorrection(correction);
      if (!isMade) refused.push(correction.lines ? words.ration.notSettled(sale) : `${words.undoRefused}: ${sale}.`);
      open.delete(correction.requestId);
    }
  } catch {
    // What is still open is reported below.
  }
  for (const text of refused) dispatch(noted, `${text} ${words.askOperator}`);
  if (open.size > 0 || refused.length === 0) dispatch(noted, open.size > 0 ? words.slipsLeft(open.size) : words.slipsDone);
}
