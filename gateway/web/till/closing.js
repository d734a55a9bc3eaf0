// The figures of the day's closing report. Pure.

import { catalogue, isAuthorised, isSold, isUndecided, linesOf, listed, lookUp, shelf, todayMs } from "./books.js";
import { stepsIn } from "./quantity.js";

/** @import { Product, Sale, State } from "./types.js" */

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
  const own = sold.filter((sale) => !sale.isForeign);
  // Programs can share a product.
  const products = [...new Map(catalogue(books).map(({ product }) => [product.id, product])).values()];
  return {
    sales: { site: sold.length, own: own.length, undone: ofToday.filter((sale) => !isSold(sale)).length },
    products: products.map((product) => ({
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
    problems: books.sales.filter((sale) => sale.problem || isUndecided(sale)).length,
  };
}
