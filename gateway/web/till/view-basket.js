// The quantities of a visit: a field for each product, the number pad, and an exception.

import { amountTyped, ERASE, padPressed, rowChosen } from "./basket.js";
import { onSale } from "./books.js";
import { chosen } from "./counter.js";
import { decimalMark, html, measured, named, productName, unitName } from "./format.js";
import { focusCounter } from "./keyboard.js";
import { rowsOf } from "./ration.js";
import { dispatch, till } from "./store.js";
import { words } from "./words.js";

/** @import { Product } from "./types.js" */

/** @typedef {{ target: HTMLInputElement }} Edit */

/** The field that has last become active. It takes the focus once, so that the clerk can move that elsewhere. */
let focused = /** @type {HTMLInputElement | null} */ (null);

/** @param {HTMLInputElement | null} field */
function focusOnce(field) {
  queueMicrotask(keepQuantityInView);
  if (!field || field === focused) return;
  focused = field;
  queueMicrotask(() => {
    if (document.activeElement === field || (till.value.isInTask && !field.form)) return;
    field.focus();
    field.select();
  });
}

/**
 * A product with its field. The till has a number pad of its own, so a phone keeps its keyboard closed.
 * @param {{ product: Product, label: string, hint?: string, text: string, isActive: boolean, choose: () => void,
 *   write: (text: string) => void }} props
 */
export const Quantity = ({ product, label, hint, text, isActive, choose, write }) =>
  html`<label class="product ${isActive ? "active" : ""}"><span><b>${label}</b>${hint && html` <small>${hint}</small>`}</span>
    <span class="amount"><input id=${isActive ? "amount" : undefined} class=${isActive ? "active" : ""} data-field="quantity" inputmode="none"
      autocomplete="off" value=${text} ref=${(/** @type {any} */ field) => isActive && focusOnce(field)}
      onFocus=${() => isActive || choose()} onInput=${(/** @type {Edit} */ { target }) => write(target.value)} />
    <i>${unitName(product.unit)}</i></span></label>`;

export function Products() {
  const state = till.value;
  const rows = rowsOf(state);
  const fields = rows.map(({ product, left, isShared, isActive }) => {
    const hint = left === null ? undefined : (isShared ? words.visit.leftShared : words.visit.left)(measured(left, product));
    return html`<${Quantity} key=${product.id} product=${product} label=${productName(product)} hint=${hint}
      text=${state.choices.amounts[product.id] ?? ""} isActive=${isActive} choose=${() => dispatch(rowChosen, product.id)}
      write=${(/** @type {string} */ text) => dispatch(amountTyped, { product: product.id, text })} />`;
  });
  return html`<div class="products" key=${state.customer?.id.number}>${fields}</div>`;
}

/**
 * The style of a main button with this label. Below a pad the button cannot grow, so a longer label gets smaller letters.
 * @param {string} label
 */
export const fitted = (label) => ({ "--characters": String(label.length) });

/** The list of quantities and its layout when it was last scrolled. Until they change, the clerk can scroll elsewhere. */
let last = { list: /** @type {Element | null} */ (null), layout: "" };

/** Scrolls the active quantity, and a warning about it, out from behind the dock, which has the pad and the main button. */
export function keepQuantityInView() {
  const [main, row, dock, warning] = ["main", ".product.active", ".dock", ".settle [role=alert]"].map(
    (selector) => /** @type {HTMLElement | null} */ (document.querySelector(selector)),
  );
  if (!main || !row || !dock || document.activeElement?.closest("#id, [data-field=buyer], aside")) return;
  const layout = [row.offsetTop, row.offsetHeight, row.querySelector("input")?.value, warning?.offsetHeight, innerHeight].join();
  if (row.parentElement !== last.list) main.scrollTop = 0;
  else if (layout === last.layout) return;
  last = { list: row.parentElement, layout };
  for (const element of warning ? [warning, row] : [row]) {
    element.style.scrollMarginBottom = `${dock.offsetHeight}px`;
    element.scrollIntoView({ block: "nearest" });
  }
}

addEventListener("resize", keepQuantityInView);

/** @param {{ hasDecimals: boolean }} props */
export function Pad({ hasDecimals }) {
  const keys = ["1", "2", "3", ERASE, "4", "5", "6", decimalMark, "7", "8", "9", "0"].map(
    (key) => html`<button type="button" tabindex="-1" disabled=${key === decimalMark && !hasDecimals}
      aria-label=${key === ERASE ? words.visit.erase : undefined} onClick=${() => dispatch(padPressed, { key, isSelected: focused?.selectionStart !== focused?.selectionEnd })}>
      ${key === ERASE ? html`<svg viewBox="0 0 24 24" aria-hidden="true"><path d="M9 5h12v14H9l-6-7zm3 4l6 6m0-6l-6 6" /></svg>` : key}</button>`,
  );
  return html`<div class="pad" role="group" aria-label=${words.visit.pad}>${keys}</div>`;
}

export function Exception() {
  const { books, choices } = till.value;
  const { exceptions = [] } = onSale(books).program;
  if (exceptions.length === 0) return null;
  /** @param {Edit} event */
  const choose = ({ target }) => {
    dispatch(chosen, { exception: target.value });
    focusCounter();
  };
  return html`<label class="exception"><select aria-label=${words.ration.exception} value=${choices.exception} onChange=${choose}>
      <option value="">${words.ration.exception}: ${words.ration.noException}</option>
      ${exceptions.map(({ ground }) => html`<option value=${ground}>${named("grounds", ground) ?? ground}</option>`)}
    </select></label>`;
}
