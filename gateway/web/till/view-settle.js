// The form for what was handed over, and the grants that still wait for it.

import { isAuthorised, linesOf, productOf } from "./books.js";
import { customerName, html, productName, soldName, soldQuantity, time, unitName } from "./format.js";
import { CONFIRM_KEY, OVERRULE_KEY } from "./machine.js";
import { lineDrafted, settleAsked, settleConfirmed } from "./settling.js";
import { dispatch, till } from "./store.js";
import { taskClosed } from "./tasks.js";
import { words } from "./words.js";

/** @import { Sale } from "./types.js" */

/** @param {Sale} sale */
const summary = (sale) =>
  `${customerName(sale.name)} · ${sale.orLess ? words.ration.upTo(soldQuantity(sale)) : soldQuantity(sale)}`;

/** A phone's keyboard covers the lower half of the screen when it opens. */
const showForm = () => document.querySelector(".settle:focus-within")?.scrollIntoView({ block: "nearest" });
visualViewport?.addEventListener("resize", showForm);

/** @param {HTMLFormElement | null} form */
function focus(form) {
  if (!till.value.isInTask || !form || form.contains(document.activeElement)) return;
  form.querySelector("input")?.select();
  form.querySelector("input")?.focus();
  showForm();
}

export function Settlement() {
  const { task, books, isInTask, sold } = till.value;
  if (!task?.sale || !task.texts) return null;
  const { sale, texts, problem } = task;
  const overrules = problem === "beyondGrant" || problem === "farBeyond";
  const fields = linesOf(sale).map((line, at) => {
    const product = productOf(books, line.product);
    const name = `${productName(product)}${product.unit ? ` (${unitName(product.unit)})` : ""}`;
    /** @param {{ target: HTMLInputElement }} event */
    const type = ({ target }) => dispatch(lineDrafted, { at, text: target.value });
    return html`<label>${(sale.orLess ? words.ration.handedOver : words.ration.kept)(name)}
      <input autocomplete="off" inputmode=${product.decimals ? "decimal" : "numeric"} value=${texts[at]} onInput=${type} /></label>`;
  });
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    dispatch(settleConfirmed, { overrules });
  };
  const key = isInTask && html`<kbd>${overrules ? OVERRULE_KEY : CONFIRM_KEY}</kbd>`;
  return html`<form class="task settle" key=${sale.requestId} ref=${(/** @type {any} */ form) => focus(form)} onSubmit=${submit}>
    ${sold?.requestId !== sale.requestId && html`<p><b>${summary(sale)}</b></p>`}${fields}
    ${problem && html`<p role="alert">${words.problems[problem]}</p>`}
    <button class="confirms">${overrules ? words.ration.saveAnyway : words.save}${key}</button>
    <button type="button" onClick=${() => dispatch(taskClosed)}>${words.close}</button></form>`;
}

/** One attendant can serve several pumps. */
export function Grants() {
  const { books, task } = till.value;
  const open = books.sales.filter((sale) => isAuthorised(sale) && sale.requestId !== task?.sale?.requestId);
  const rows = open.toReversed().map(
    (sale) => html`<li key=${sale.requestId}><time>${time(sale.soldAtMs)}</time>
      <span>${summary(sale)}<small>${soldName(sale)}</small></span>
      <button onClick=${() => dispatch(settleAsked, sale)}>${words.ration.settle}</button></li>`,
  );
  return rows.length > 0 && html`<section class="grants"><h2>${words.ration.open}</h2><ul>${rows}</ul></section>`;
}
