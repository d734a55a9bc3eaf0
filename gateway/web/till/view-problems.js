// What the clerk must know or put right. Nothing here is a dialog of the browser, which a scanner's Enter would close.

import { undecided } from "./books.js";
import { fromZone, isExplained, msOf, toZone } from "./clock.js";
import { isClockKnown } from "./connection.js";
import { handedOver, saleInQuestion, saleOnScreen } from "./counter.js";
import { isKept } from "./enrol.js";
import { customerName, described, html, moment, objectionText, problemText, refusalText, timeZone, wordFor } from "./format.js";
import { isInstalled } from "./install.js";
import { focusCounter } from "./keyboard.js";
import { objectionDismissed, objectionTo } from "./late.js";
import { dismissed, noted } from "./machine.js";
import { canBeRedated, correctTime } from "./outbox.js";
import { dismissProblem } from "./selling.js";
import { dispatch, now, till } from "./store.js";
import { syncNow } from "./sync.js";
import { undoAsked } from "./tasks.js";
import { explain, words } from "./words.js";

/** @import { Note, Sale } from "./types.js" */

/**
 * @param {string} text
 * @param {() => void} close
 */
const note = (text, close) =>
  html`<div class="note"><p role="alert">${text}</p><button class="confirms" onClick=${close}>${words.close}</button></div>`;

export function Notes() {
  const state = till.value;
  const objections = state.unchecked.map(({ requestId = "" }) => {
    // The answer itself shows that of the sale on the screen.
    const objection = requestId !== saleOnScreen(state)?.requestId && objectionTo(state, requestId);
    const sale = objection && state.books.sales.find((it) => it.requestId === requestId);
    const text = sale && `${described(sale)}. ${objectionText(objection)}`;
    return text && note(text, () => dispatch(objectionDismissed, requestId));
  });
  const problems = state.books.sales.map(
    (sale) => sale.problem && note(problemText(sale, sale.problem), () => dismissProblem(sale.requestId)),
  );
  const notes = state.notes.map((it) => note(textOf(it), () => dispatch(dismissed, it)));
  const asked = saleInQuestion(state);
  return [asked && question(asked, undecided(state).length), ...objections, ...problems, ...notes].filter(Boolean);
}

/**
 * @param {Sale} sale
 * @param {number} count of all questions
 */
function question(sale, count) {
  return html`<div class="note unsure" key=${sale.requestId}>
    <p role="alert">${moment(sale.soldAtMs)} · ${described(sale)}. ${sale.isUnsure ? words.unsure : words.unseen}
      ${count > 1 && html`<bdi>(1/${count})</bdi>`}</p>
    <button class="confirms" onClick=${() => dispatch(handedOver, sale)}>${words.handedOver}</button>
    <button onClick=${() => dispatch(undoAsked, sale)}>${words.undo}</button></div>`;
}

/** @param {Note} it */
const textOf = (it) => ("text" in it ? it.text : `${words.notSold}: ${customerName(it.notSoldTo)}. ${refusalText(it.answer)}`);

export function Problems() {
  const { books, refused } = till.value;
  const rejections = new Set([...books.slips, ...books.resending].map((slip) => wordFor(words.rejections, slip.rejection)));
  const warnings = [
    refused && explain(refused),
    !isInstalled.value && (navigator.serviceWorker ? words.notInstalled : words.offline[1]),
    isKept.value === false && words.kept[1],
    isKept.value === false && books.slips.length > 0 && words.slipsAtRisk(books.slips.length),
    books.resending.length > 0 && words.resending(books.resending.length),
    [...books.slips, ...books.resending].some((slip) => slip.deviceId !== books.device?.deviceId) && words.earlierSlips,
    ...[...rejections].map((rejection) => rejection && `${words.paper}: ${rejection}`),
  ];
  return html`<${Misdated} />${warnings.filter(Boolean).map((warning) => html`<p class="warning">${warning}</p>`)}`;
}

/** Asks for the time of one slip after the other whose right time only the clerk can tell. */
function Misdated() {
  const { slips, sales, clock } = till.value.books;
  const slip = slips.find((slip) => isClockKnown && canBeRedated(slip) && !isExplained(slip, clock));
  const sale = sales.find((sale) => sale.requestId === slip?.requestId);
  if (!slip || !sale) return null;
  const proposedMs = sale.dating?.earliestMs ?? msOf(slip.soldAt);
  /** @param {Event & { target: HTMLFormElement }} event */
  const submit = async (event) => {
    event.preventDefault();
    const soldAtMs = fromZone(String(new FormData(event.target).get("value")), timeZone());
    if (soldAtMs > now()) return dispatch(noted, words.inFuture);
    focusCounter();
    await correctTime(slip.sequence, soldAtMs);
    syncNow();
  };
  return html`<form class="misdated" key=${slip.sequence} onSubmit=${submit}>
    <label>${words.soldWhen(described(sale))}
      <input name="value" data-field="notice" type="datetime-local" required defaultValue=${toZone(proposedMs, timeZone())} /></label>
    <button class="confirms">${words.save}</button></form>`;
}
