// The stock, and the forms beside the counter.

import { notice, onSale, shelf } from "./books.js";
import { described, html, productName, wordFor } from "./format.js";
import { CONFIRM_KEY, pressed, TASK_KEYS } from "./machine.js";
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
  return html`<p><small>${productName(product)}</small></p>
    <p class="stock"><b>${available}</b> ${words.left} ${held > 0 && html`<small>${words.held(held)}</small>`}</p>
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
  ].map(([label, key]) => html`<button onClick=${() => dispatch(pressed, key)}>${label}<kbd>${key}</kbd></button>`);
  return html`<div class="tasks">${buttons}</div>${task && form(till.value, task)}`;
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
    if (till.value.isInTask && !element?.contains(document.activeElement)) first?.focus();
  };
  /** @param {{ target: HTMLInputElement }} event */
  const type = ({ target }) => dispatch(drafted, target.value);
  const field = html`<label>${sale ? words.whoseSale : labelOf(state, task)}
    <input name="value" autocomplete="off" inputmode=${sale || kind === "notice" ? "text" : "numeric"}
      value=${text} onInput=${type} /></label>`;
  return html`<form class="task" key=${sale?.requestId ?? kind} tabindex="-1" ref=${focus} onSubmit=${submit}>
    ${sale && html`<p><b>${words.undoWhom(described(sale))}</b></p>`}
    ${(!sale || needsId(state, sale)) && field}
    ${kind === "goodsIn" && html`<p><small>${words.howToCorrect}</small></p>`}
    ${kind === "count" && !state.isOnline && html`<p class="warning">${words.countOffline}</p>`}
    ${problem && html`<p role="alert">${wordFor(words.problems, problem) ?? words.refusals.INVALID_FIELD}</p>`}
    <button class="confirms">${sale ? words.undoIt : words.save}${state.isInTask && html`<kbd>${CONFIRM_KEY}</kbd>`}</button>
    <button type="button" onClick=${() => dispatch(taskClosed)}>${words.close}</button></form>`;
}

/**
 * @param {State} state
 * @param {Task} task
 */
function labelOf({ books }, { kind }) {
  if (kind === "notice") return words.notice;
  return `${kind === "count" ? words.counted : wordFor(words, kind)}: ${productName(onSale(books).product)}`;
}
