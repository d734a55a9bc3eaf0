// What the clerk can choose for a basket: the quantity, further products, and an exception.

import { amountTyped, furtherLine, lineAdded, lineRemoved } from "./basket.js";
import { onSale } from "./books.js";
import { chosen } from "./counter.js";
import { html, named, quantities, unitName } from "./format.js";
import { focusId } from "./keyboard.js";
import { LINE_KEY } from "./machine.js";
import { dispatch, till } from "./store.js";
import { words } from "./words.js";

/** @typedef {{ target: HTMLInputElement }} Edit */

export function Amount() {
  const { books, choices } = till.value;
  const { product } = onSale(books);
  /** @param {Edit} event */
  const type = ({ target }) => dispatch(amountTyped, target.value);
  return html`<label class="amount">
    <input id="amount" aria-label=${`${words.quantity} ${unitName(product.unit)}`} placeholder=${words.quantity}
      inputmode=${product.decimals ? "decimal" : "numeric"} autocomplete="off" value=${choices.amount} onInput=${type} />
    ${unitName(product.unit)}</label>`;
}

export function Lines() {
  const state = till.value;
  const lines = state.choices.basket.map((line) => {
    const text = quantities([line], true);
    return html`<button class="line" aria-label=${words.ration.removeLine(text)}
      onClick=${() => dispatch(lineRemoved, line.product)}>${text} ✕</button>`;
  });
  const add = html`<button class="add" onClick=${() => dispatch(lineAdded)}>${words.ration.addLine}<kbd>${LINE_KEY}</kbd></button>`;
  return [...lines, furtherLine(state) && add];
}

export function Exception() {
  const { books, choices } = till.value;
  const { exceptions = [] } = onSale(books).program;
  if (exceptions.length === 0) return null;
  /** @param {Edit} event */
  const choose = ({ target }) => {
    dispatch(chosen, { exception: target.value });
    focusId();
  };
  return html`<label class="exception">${words.ration.exception}
    <select value=${choices.exception} onChange=${choose}>
      <option value="">${words.ration.noException}</option>
      ${exceptions.map(({ ground }) => html`<option value=${ground}>${named("grounds", ground) ?? ground}</option>`)}
    </select></label>`;
}
