// What a receipt says of the ration: what is left after a sale, and when there is more. Pure.

import { linesOf, lookUp, onSale } from "./books.js";
import { msOf } from "./clock.js";
import { scaled, textOf } from "./quantity.js";
import { basketOf } from "./ration.js";
import { AMOUNT_DECIMALS, counted, less, standingsOf } from "./shares.js";

/** @import { Balance, Books, Limit, Line, Sale, State, Timestamp, Verdict } from "./types.js" */

/** The longest day, when the clocks are put back. */
const DAY_MS_MAX = 25 * 3600_000;

/** @param {bigint} amount */
const exact = (amount) => textOf(amount, AMOUNT_DECIMALS);

/** @type {(one: Limit | undefined, other: Limit | undefined) => boolean} */
function isSameLimit(one, other) {
  const [first, second] = [one, other].map((it) => it && JSON.stringify([it.amount, it.sales, it.classes, it.products, it.per]));
  return first === second;
}

/**
 * When a limit's window no longer has today's sales. Undefined: the till cannot tell.
 * @param {State} state
 * @param {string} program
 * @param {{ limit?: Limit, windowEnd?: Timestamp }} share
 */
function renewsMs({ books, nowMs }, program, { limit, windowEnd }) {
  // The ledger says of a rolling window that it ends tonight.
  if (windowEnd && msOf(windowEnd) - nowMs > DAY_MS_MAX) return msOf(windowEnd);
  const later = books.rules[program]?.find((period) => {
    const { windowStart } = (period.limits?.length ? period.limits.find((it) => isSameLimit(it.limit, limit)) : period) ?? {};
    return windowStart && msOf(windowStart) > nowMs;
  });
  return later && msOf(later.start);
}

/**
 * The balance of the customer at the counter, as far as the till knows it. Undefined: it has guessed the limits.
 * @param {State} state
 * @returns {Balance | undefined}
 */
export function balanceBefore(state) {
  const { program } = onSale(state.books);
  const isUnchecked = state.customer?.answer.kind !== "yes";
  const basket = basketOf(state);
  if (!basket || basket.isGuessed) return undefined;
  const shares = basket.shares
    .filter((share) => basket.isKnown && share.allowed > 0n)
    .map(({ limit, allowed, left, fromMs }) => ({
      limit,
      fromMs,
      allowed: exact(allowed),
      before: exact(left),
      renewsMs: renewsMs(state, program.id, { limit }),
    }));
  return { shares, isUnchecked };
}

/**
 * What some lines of a sale count towards a limit. Earlier releases have stored some balances without their `limit`.
 * @param {Books} books
 * @param {Sale} sale
 * @param {Line[]} lines
 * @param {Limit | undefined} limit
 */
function used(books, sale, lines, limit) {
  const program = lookUp(books, sale)?.program;
  return program ? counted(program, lines, limit) : scaled(lines[0].quantity, AMOUNT_DECIMALS);
}

/**
 * The balance by a verdict that has counted the sale.
 * @param {State} state
 * @param {Sale} sale
 * @param {Verdict} verdict
 * @returns {Balance}
 */
export function balanceAfter(state, sale, verdict) {
  const shares = standingsOf(verdict).map((share) => ({
    limit: share.limit,
    fromMs: share.windowStart && msOf(share.windowStart),
    allowed: share.allowed,
    before: exact(scaled(share.remaining, AMOUNT_DECIMALS) + used(state.books, sale, linesOf(sale), share.limit)),
    renewsMs: renewsMs(state, sale.program, share),
  }));
  return { shares, nextMs: verdict.nextEligibleTime && msOf(verdict.nextEligibleTime) };
}

/**
 * What is left after a sale with its present quantities, and when the next one is possible if that is not now.
 * @param {Books} books
 * @param {Sale} sale
 */
export function afterSale(books, sale) {
  const { shares = [], nextMs } = sale.balance ?? {};
  const isLowered = sale.granted && used(books, sale, linesOf(sale), undefined) < used(books, sale, sale.granted, undefined);
  return {
    shares: shares.map(({ limit, allowed, before, fromMs, renewsMs }) => {
      const left = less(scaled(before, AMOUNT_DECIMALS), used(books, sale, linesOf(sale), limit));
      return { limit, allowed: allowed ? scaled(allowed, AMOUNT_DECIMALS) : null, left, fromMs, renewsMs };
    }),
    // A visit counts however little was handed over.
    nextMs: isLowered && !shares.some(({ limit }) => limit?.sales) ? undefined : nextMs,
  };
}
