// The stock, and the forms beside the counter.

import { hasOpenGrant, notice, onSale, shelf } from "./books.js";
import { isScreen } from "./counter.js";
import { decimalMark, described, html, measured, productName, unitName, wordFor } from "./format.js";
import { CONFIRM_KEY, pressed, TASK_KEYS } from "./machine.js";
import { readQuantity, textOf } from "./quantity.js";
import { dispatch, till } from "./store.js";
import { drafted, needsId, taskClosed, taskConfirmed } from "./tasks.js";
import { words } from "./words.js";

/** @import { State, Task } from "./types.js" */

/** What the public sees of the site once the ledger has everything that waits here. */
export function Stock() {
  const { books } = till.value;
  if (!books.stock) return null;
  const { product } = onSale(books);
  const { available, held, isStopped } = shelf(books, product.id);
  const left = product.unit ? `${unitName(product.unit)} ${words.ration.left}` : words.left;
  const reserved = words.ration.held(measured(held, product));
  return html`<p><small>${productName(product)}</small></p>
    <p class="stock"><b>${textOf(available, product.decimals).replace(".", decimalMark)}</b> ${left} ${held > 0 && html`<small>${reserved}</small>`}</p>
    ${isStopped && html`<p class="warning">${words.stopped}</p>`}
    ${notice(books) && html`<p><small>${words.notice}: ${notice(books)}</small></p>`}`;
}

export function Tasks() {
  const { books, task } = till.value;
  const buttons = [
    [words.goodsIn, TASK_KEYS.goodsIn],
    [words.count, TASK_KEYS.count],
    [words.tickets, TASK_KEYS.tickets],
    [shelf(books, onSale(books).product.id).isStopped ? words.resume : words.stop, "F8"],
    [words.notice, TASK_KEYS.notice],
    [words.closing.title, TASK_KEYS.closing],
    [words.statement.title, TASK_KEYS.statement],
  ].map(([label, key]) => html`<button onClick=${() => dispatch(pressed, key)}>${label}<kbd>${key}</kbd></button>`);
  return html`<div class="tasks">${buttons}</div>${task && !isScreen(task) && form(till.value, task)}`;
}

/**
 * @param {State} state
 * @param {Task} task
 */
function form(state, task) {
  const { sale, kind, text, problem } = task;
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    dispatch(taskConfirmed);
  };
  /** @param {HTMLFormElement | null} element */
  const focus = (element) => {
    const first = element?.querySelector("input") ?? element;
    if (!till.value.isInTask || element?.contains(document.activeElement)) return;
    first?.focus();
    element?.scrollIntoView({ block: "nearest" });
  };
  /** @param {{ target: HTMLInputElement }} event */
  const type = ({ target }) => dispatch(drafted, target.value);
  const isEarly = kind === "count" && hasOpenGrant(state.books, onSale(state.books).product.id);
  const digits = onSale(state.books).product.decimals ? "decimal" : "numeric";
  const field = html`<label>${sale ? words.whoseSale : labelOf(state, task)}
    <input name="value" autocomplete="off" inputmode=${sale || kind === "notice" ? "text" : digits}
      data-field=${kind === "undo" || kind === "notice" ? kind : "stock"} value=${text} onInput=${type} /></label>`;
  return html`<form class="task" key=${sale?.requestId ?? kind} tabindex="-1" ref=${focus} onSubmit=${submit}>
    ${sale && html`<p><b>${words.undoWhom(described(sale))}</b></p>`}
    ${(!sale || needsId(state, sale)) && field}
    ${kind === "goodsIn" && html`<p><small>${words.howToCorrect}</small></p>`}
    ${kind === "count" && (!state.isOnline || state.isBusy) && html`<p class="warning">${words.countOffline}</p>`}
    ${kind === "count" && difference(state, text)}
    ${isEarly && !problem && html`<p class="warning">${words.problems.openGrant}</p>`}
    ${problem && html`<p role="alert">${wordFor(words.problems, problem) ?? words.refusals.INVALID_FIELD}</p>`}
    <button class="confirms">${sale ? words.undoIt : words.save}${state.isInTask && html`<kbd>${CONFIRM_KEY}</kbd>`}</button>
    <button type="button" onClick=${() => dispatch(taskClosed)}>${words.close}</button></form>`;
}

/**
 * How far a count is from the stock, before it is saved.
 * @param {State} state
 * @param {string} text
 */
function difference({ books }, text) {
  const { product } = onSale(books);
  const counted = readQuantity(text, product, decimalMark);
  const steps = typeof counted === "number" ? counted - shelf(books, product.id).onHand : 0;
  return (
    steps !== 0 && html`<p class="warning">${words.countDiffers(`\u200e${steps > 0 ? "+" : ""}${measured(steps, product)}`)}</p>`
  );
}

/**
 * @param {State} state
 * @param {Task} task
 */
function labelOf({ books }, { kind }) {
  if (kind === "notice") return words.notice;
  const { product } = onSale(books);
  const counted = product.unit ? words.ration.counted : words.counted;
  const unit = product.unit ? ` (${unitName(product.unit)})` : "";
  return `${kind === "count" ? counted : wordFor(words, kind)}: ${productName(product)}${unit}`;
}
