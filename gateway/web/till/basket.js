// The events of a basket: quantities, further products, and what the camera has read.

import { onSale, takesLines } from "./books.js";
import { chosen, goodsChosen, isDecided, schemesOf, typed } from "./counter.js";
import { EMPTY } from "./entry.js";
import { idAtEnd, isCertain } from "./id.js";
import { readQuantity, stepsIn, stepsOf, textOf } from "./quantity.js";
import { basketOf } from "./ration.js";

/** @import { State, Step } from "./types.js" */

/** Products of one sale. */
const LINES_MAX = 6;

/**
 * A whole card or ID has been read. It is checked anew, also if it is on the screen.
 * @param {State} state
 * @param {string} text
 * @returns {Step}
 */
export function scanned(state, text) {
  const step = typed({ ...state, entry: EMPTY }, { value: text, caret: text.length });
  return { ...step, entry: { ...(step.entry ?? EMPTY), isEnded: true } };
}

/**
 * A card at the end of a field for a quantity is the next customer's. Null: there is none.
 * @param {State} state
 * @param {string} text
 * @returns {{ step: Step, before: string } | null}
 */
export function cardIn(state, text) {
  const found = idAtEnd(text, schemesOf(state));
  if (!found || !isCertain(found.id, state.nowMs)) return null;
  return { step: { ...scanned(state, found.id.number), effects: [{ type: "focusId" }] }, before: found.before };
}

/**
 * @param {State} state
 * @param {string} amount
 * @returns {Step}
 */
export function amountTyped(state, amount) {
  const card = cardIn(state, amount);
  if (!card) return chosen(state, { amount });
  return isDecided(state) ? card.step : { ...card.step, choices: { ...state.choices, amount: card.before } };
}

/**
 * Changes the quantity by whole units.
 * @param {State} state
 * @param {number} by
 */
export function amountChanged(state, by) {
  const { product } = onSale(state.books);
  const written = readQuantity(state.choices.amount, product, state.decimalMark);
  const present = typeof written === "number" ? written : stepsIn(basketOf(state)?.lines ?? [], product);
  const next = present + by * stepsOf("1", product.decimals);
  return next > 0 ? chosen(state, { amount: textOf(next, product.decimals).replace(".", state.decimalMark) }) : {};
}

/**
 * The basket with the quantity that the clerk has entered, and the product that comes next. Null: no further line is possible.
 * @param {State} state
 */
export function furtherLine({ books, choices, decimalMark }) {
  const { program, product } = onSale(books);
  const steps = readQuantity(choices.amount, product, decimalMark);
  if (!takesLines(program) || typeof steps === "string" || steps <= 0) return null;
  const others = choices.basket.filter((line) => line.product !== product.id);
  const basket = [...others, { product: product.id, quantity: textOf(steps, product.decimals) }];
  const next = program.products.find(({ id }) => !basket.some((line) => line.product === id));
  return next && basket.length < LINES_MAX ? { basket, goods: { program: program.id, product: next.id } } : null;
}

/**
 * @param {State} state
 * @returns {Step}
 */
export function lineAdded(state) {
  const further = isDecided(state) ? null : furtherLine(state);
  if (!further) return {};
  const { books, effects = [] } = goodsChosen(state, further.goods);
  const choices = { ...state.choices, basket: further.basket, amount: "" };
  return { books, choices, effects: [...effects, { type: "focusAmount" }] };
}

/**
 * @param {State} state
 * @param {string} product
 */
export const lineRemoved = (state, product) =>
  chosen(state, { basket: state.choices.basket.filter((line) => line.product !== product) });
