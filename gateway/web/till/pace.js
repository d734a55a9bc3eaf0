// When the till reads the stock and the site's sales, and when it loads its page again. Pure.

import { heldBy, isAuthorised, isSold, isUndecided, isWaiting, linesOf, listed, lookUp } from "./books.js";
import { DECIMALS_MAX, stepsIn, stepsOf } from "./quantity.js";

/** @import { Sale, State } from "./types.js" */

/**
 * The pause between two reads of the stock: while the till waits for news, while others change the stock, after a sale of its own,
 * and otherwise. An idle till calls only so that it knows a new rule or a suspension before an outage.
 */
const LOOK_MS = { waiting: 25_000, changing: 60_000, selling: 300_000, idle: 900_000 };
/** A list of this length costs about as much as two calls, so it needs no pause. */
const SHORT_LIST = 25;
/** The ledger lists only whole days, at 90 bytes a sale. This pause for each further sale keeps that near 16 kB an hour. */
const LIST_PAUSE_PER_SALE_MS = 20_000;
/** A visit that is open for longer may have been finished at another till. */
const VISIT_MS = 300_000;
/** Tills load their page again at a random time of this span after midnight. */
const NIGHT_MS = 4 * 3600_000;

/**
 * Whether the ledger may know more of a sale than the till does.
 * @param {Sale} sale
 */
const isOpen = (sale) => isUndecided(sale) || isAuthorised(sale);

/**
 * @param {State} state
 * @param {keyof typeof LOOK_MS} last what has happened at the last read, or since
 */
export const lookPauseMs = (state, last) => LOOK_MS[state.isBusy || listed(state).some(isOpen) ? "waiting" : last];

/**
 * Two fingerprints of the stock's totals. `unlisted` is what was sold apart from the sales that the till knows, so its own sales
 * do not change it. `undone` omits products with decimals, of which every visit at a pump gives something back.
 * @param {State} state
 */
export function totalsOf(state) {
  const { books } = state;
  const products = (books.stock?.products ?? []).toSorted((a, b) => a.product.localeCompare(b.product));
  const lines = listed(state)
    .filter((sale) => isSold(sale) && !sale.isUnsure && !isWaiting(sale))
    .flatMap((sale) => linesOf({ ...sale, product: sale.product || (lookUp(books, sale)?.product.id ?? "") }));
  const unlisted = products.map((it) => {
    const { sold = 0, voided = 0 } = it.decimal ?? it;
    const known = stepsIn(lines, { id: it.product, decimals: DECIMALS_MAX });
    return stepsOf(String(sold), DECIMALS_MAX) - stepsOf(String(voided), DECIMALS_MAX) - known;
  });
  return { unlisted: unlisted.join(), undone: products.map((it) => (it.decimal ? 0 : it.voided)).join() };
}

/**
 * Whether the stock shows sales or corrections that the list lacks.
 * @param {State} state
 */
export const isListBehind = (state) => state.books.listing?.unlisted !== totalsOf(state).unlisted;

/**
 * Whether the till needs the site's list for its own sales. Otherwise it reads that only when the clerk asks.
 * @param {State} state
 */
export function isListDue(state) {
  const { listing } = state.books;
  if (!listing) return state.books.sales.some((sale) => isOpen(sale) || heldBy(sale).length > 0);
  // The undone sale may be one of this till, which must then give its tickets back and forget it.
  if (listing.undone !== totalsOf(state).undone) return state.books.sales.length > 0;
  if (!isListBehind(state) || !listed(state).some(isOpen)) return false;
  const [sales, ageMs] = [listed(state), Math.abs(state.nowMs - listing.atMs)];
  // An open sale is looked for each time its age has doubled, because a clerk may leave it open all day.
  const isLookedFor = sales.filter(isOpen).some(({ isUnsure, soldAtMs }) => {
    const openMs = state.nowMs - soldAtMs;
    return (isUnsure || openMs > VISIT_MS) && ageMs > openMs / 2;
  });
  return isLookedFor || ageMs >= (sales.length - SHORT_LIST) * LIST_PAUSE_PER_SALE_MS;
}

/**
 * @param {string} startedOn the day on which the page was opened, by `toDateString`
 * @param {Date} now
 * @param {number} turn this page's random number, from 0 to 1
 */
export const isReloadDue = (startedOn, now, turn) =>
  now.toDateString() !== startedOn && now.getTime() - new Date(now).setHours(0, 0, 0, 0) >= turn * NIGHT_MS;
