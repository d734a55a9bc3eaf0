// The events of the quantities of a visit: its products, their fields, and the number pad.

import { chosen, takesQuantities } from "./counter.js";
import { readQuantity, stepsIn, stepsOf, textOf } from "./quantity.js";
import { basketOf, rowsOf } from "./ration.js";
import { lineChosen, lineDrafted } from "./settling.js";

/** @import { State, Step } from "./types.js" */

export const ERASE = "Backspace";

/** No quantity has more characters. */
const PAD_CHARACTERS_MAX = 11;

/** @param {State} state */
const activeRow = (state) => rowsOf(state).filter((row) => row.isActive)[0];

/**
 * @param {State} state
 * @param {string} product
 */
export const rowChosen = (state, product) => chosen(state, { product });

/**
 * @param {State} state
 * @param {{ product: string, text: string }} field
 */
export const amountTyped = (state, { product, text }) =>
  chosen(state, { product, amounts: { ...state.choices.amounts, [product]: text } });

/**
 * The text of the quantity that the keys are for, in a settlement or in a visit.
 * @param {State} state
 */
export function activeText(state) {
  const { task, choices } = state;
  if (task?.texts) return task.texts[task.at ?? 0];
  return (takesQuantities(state) && choices.amounts[activeRow(state).product.id]) || "";
}

/**
 * @param {State} state
 * @param {string} text
 * @returns {Step}
 */
export function activeTyped(state, text) {
  if (state.task?.texts) return lineDrafted(state, { at: state.task.at ?? 0, text });
  return takesQuantities(state) ? amountTyped(state, { product: activeRow(state).product.id, text }) : {};
}

/**
 * @param {State} state
 * @param {{ key: string, isSelected?: boolean }} press a digit, the decimal mark, or `ERASE`; it replaces a text that is selected
 * @returns {Step}
 */
export function padPressed(state, { key, isSelected }) {
  const text = isSelected ? "" : activeText(state);
  if (key === ERASE) return activeTyped(state, text.slice(0, -1));
  if (text.length >= PAD_CHARACTERS_MAX || (key === state.decimalMark && text.includes(key))) return {};
  return activeTyped(state, key === state.decimalMark && !text ? `0${key}` : text + key);
}

/**
 * Turns to the next product, or to the one before. The first follows the last.
 * @param {State} state
 * @param {1 | -1} by
 * @returns {Step}
 */
export function rowMoved(state, by) {
  const { task } = state;
  if (task?.texts) return lineChosen(state, ((task.at ?? 0) + by + task.texts.length) % task.texts.length);
  if (!takesQuantities(state)) return {};
  const rows = rowsOf(state);
  return rowChosen(state, rows[(rows.findIndex((row) => row.isActive) + by + rows.length) % rows.length].product.id);
}

/**
 * Changes the active quantity by whole units.
 * @param {State} state
 * @param {number} by
 */
export function amountChanged(state, by) {
  if (!takesQuantities(state)) return {};
  const { product } = activeRow(state);
  const written = readQuantity(activeText(state), product, state.decimalMark);
  const present = typeof written === "number" ? written : stepsIn(basketOf(state)?.lines ?? [], product);
  const next = present + by * stepsOf("1", product.decimals);
  return next > 0 ? activeTyped(state, textOf(next, product.decimals).replace(".", state.decimalMark)) : {};
}
