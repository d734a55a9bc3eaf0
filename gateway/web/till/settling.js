// The events of the form in which the clerk enters what was handed over after a grant, or what a customer keeps of a sale.

import { isAuthorised, isSettleable, linesOf, productOf, settlementOf } from "./books.js";
import { freed, refusalOfResumed } from "./counter.js";
import { readQuantity, stepsIn, textOf } from "./quantity.js";

/** @import { Line, Sale, State, Step } from "./types.js" */

/** So many times a grant is more likely a forgotten decimal point than a pump that ran on. */
const FAR_BEYOND = 3;

/**
 * @param {State} state
 * @param {Sale} sale
 * @returns {Step}
 */
export const settleAsked = ({ decimalMark }, sale) => ({ task: settlementOf(sale, decimalMark), isInTask: true });

/**
 * Opens the form for the grant that has waited longest, or else for the last sale.
 * @param {State} state
 */
export function settleNextAsked(state) {
  const sale = state.books.sales.findLast(isAuthorised) ?? state.books.sales.find(isSettleable);
  return sale ? settleAsked(state, sale) : {};
}

/**
 * @param {State} state
 * @param {{ at: number, text: string }} field
 * @returns {Step}
 */
export const lineDrafted = ({ task }, { at, text }) =>
  task?.texts ? { task: { ...task, at, texts: task.texts.with(at, text), problem: undefined } } : {};

/**
 * @param {State} state
 * @param {number} at
 * @returns {Step}
 */
export const lineChosen = ({ task }, at) => (task?.texts ? { task: { ...task, at } } : {});

/**
 * @param {State} state
 * @param {number} pump
 * @returns {Step}
 */
export const pumpChosen = ({ task }, pump) =>
  task?.sale ? { effects: [{ type: "amend", requestId: task.sale.requestId, fields: { pump } }, { type: "focusCounter" }] } : {};

/**
 * The clerk confirms the form.
 * @param {State} state
 * @param {{ overrules: boolean }} how
 * @returns {Step}
 */
export function settleConfirmed(state, { overrules }) {
  const { task, books, decimalMark, customer } = state;
  if (!task?.sale || !task.texts) return {};
  const { requestId } = task.sale;
  const sale = books.sales.find((it) => it.requestId === requestId) ?? task.sale;
  /** @param {string} problem */
  const refuse = (problem) => ({ task: { ...task, problem }, isInTask: true });
  /** @type {Line[]} */
  const lines = [];
  let [isRaised, isFarBeyond] = [false, false];
  for (const [at, line] of linesOf(sale).entries()) {
    const product = productOf(books, line.product);
    if (!task.texts[at].trim()) return refuse("noQuantity");
    const steps = readQuantity(task.texts[at], product, decimalMark);
    if (typeof steps === "string" || steps < 0) return refuse(typeof steps === "string" ? steps : "quantity");
    isRaised ||= steps > stepsIn([line], product);
    isFarBeyond ||= steps > FAR_BEYOND * stepsIn([line], product);
    lines.push({ product: product.id, quantity: textOf(steps, product.decimals) });
  }
  if (isRaised && !sale.orLess) return refuse("beyondSale");
  const doubt = isFarBeyond ? "farBeyond" : "beyondGrant";
  // The clerk must have seen this warning before it can be overruled.
  if (isRaised && !(overrules && (!isFarBeyond || task.problem === doubt))) return refuse(doubt);
  // A sale can be settled once, so a form that was saved as it was must not use that up.
  const isUnchanged = !sale.orLess && lines.every((line, at) => line.quantity === linesOf(sale)[at].quantity);
  const adopted = sale.isAdopted && customer && task.isOfCustomer && { adopted: { sale, citizen: customer.id } };
  /** @type {Step["effects"]} */
  const work = isUnchanged ? [] : [{ type: "settle", requestId, lines, isRaised, ...adopted }];
  // The receipt must not promise what was left before the refusal.
  if (refusalOfResumed(state)) work.unshift({ type: "amend", requestId, fields: { balance: undefined } });
  return { ...(task.isOfCustomer && freed(state)), task: null, isInTask: false, effects: [{ type: "focusCounter" }, ...work] };
}

/**
 * The journal has what was handed over. The screen reports it, unless the next customer is there.
 * @param {State} state
 * @param {string} requestId
 * @returns {Step}
 */
export function settled({ entry, books }, requestId) {
  const sale = books.sales.find((it) => it.requestId === requestId);
  return entry.text || !sale || isAuthorised(sale) ? {} : { sold: sale.isSettled ? sale : null };
}
