// The figures of the closing report, and the end of a shift. Pure.

import { catalogue, isAuthorised, isInQuestion, isSold, linesOf, listed, lookUp, shelf, todayMs } from "./books.js";
import { DECIMALS_MAX, stepsIn } from "./quantity.js";

/** @import { Product, Sale, Shift, State, Step } from "./types.js" */

/**
 * Quantities are steps of their product. An open grant counts in full, as it does in the ledger.
 * @param {State} state
 */
export function closingOf(state) {
  const { books } = state;
  const fromMs = todayMs(state);
  const ofToday = listed(state).filter((sale) => sale.soldAtMs >= fromMs);
  const sold = ofToday.filter((sale) => isSold(sale) && !sale.isUnsure);
  /** @type {(sales: Sale[], product: Product) => number} */
  const total = (sales, product) =>
    sales.reduce((sum, sale) => sum + stepsIn(linesOf({ ...sale, product: lookUp(books, sale)?.product.id ?? "" }), product), 0);
  const own = sold.filter((sale) => !sale.isForeign && !sale.isUncounted);
  return {
    sales: { site: sold.length, own: own.length, undone: ofToday.filter((sale) => !isSold(sale)).length },
    products: productsOf(state).map((product) => ({
      product,
      site: total(sold, product),
      own: total(own, product),
      stock: shelf(books, product.id).onHand,
      counts: books.counts
        .filter((count) => count.product === product.id && count.atMs >= fromMs)
        .map(({ atMs, counted, expected }) => ({ atMs, counted, variance: counted - expected })),
    })),
    slips: books.slips.length,
    unsent: books.changes.length + books.correctionsInDoubt + books.sales.filter((sale) => sale.undoId || sale.settleId).length,
    open: books.sales.filter(isAuthorised).length,
    problems: books.sales.filter((sale) => sale.problem || isInQuestion(sale)).length,
  };
}

/**
 * What a shift has sold of each product, in its steps. A product that has been withdrawn since is listed, too.
 * @param {State} state
 * @param {Shift} shift
 */
export function soldIn(state, { sold }) {
  const named = sold.map((it) => ({ ...it, product: it.product || (lookUp(state.books, it)?.product.id ?? it.program) }));
  const known = productsOf(state);
  const withdrawn = [...new Set(named.map((it) => it.product))].filter((id) => known.every((it) => it.id !== id));
  return [...known, ...withdrawn.map((id) => ({ id, decimals: DECIMALS_MAX }))].map((product) => {
    const finest = named.filter((it) => it.product === product.id).reduce((sum, it) => sum + it.steps, 0);
    return { product, steps: Math.round(finest / 10 ** (DECIMALS_MAX - (product.decimals ?? 0))) };
  });
}

/**
 * The clerk closes the shift. Its report stays on the screen.
 * @param {State} state
 * @returns {Step}
 */
export const shiftClosed = ({ task, nowMs }) =>
  task?.kind === "closing" && !task.isClosed
    ? { task: { ...task, isClosed: true }, effects: [{ type: "closeShift", nowMs }] }
    : {};

/**
 * Programs can share a product.
 * @param {State} state
 */
const productsOf = ({ books }) => [...new Map(catalogue(books).map(({ product }) => [product.id, product])).values()];
