// What a till has sold since its last closing. Sales are forgotten after their day, so a shift keeps totals. Pure.
//
// Invariant: a sale counts at one till, in the shift in which its quantity became known. A correction counts in the shift that makes it.

import { isAuthorised, isSold, linesOf } from "./books.js";
import { DECIMALS_MAX, stepsOf } from "./quantity.js";

/** @import { Sale, Shift, Shifts } from "./types.js" */

/**
 * @param {number} fromMs
 * @returns {Shift}
 */
export const emptyShift = (fromMs) => ({ fromMs, sales: 0, undone: 0, sold: [] });

/**
 * The shift after a sale was made or changed.
 * @param {Shift} shift
 * @param {Sale | null | undefined} before
 * @param {Sale | null | undefined} after
 * @returns {Shift}
 */
export function withChange(shift, before, after) {
  const [was, is] = [counts(before), counts(after)];
  const moves = [...(before && was ? goodsOf(before, -1) : []), ...(after && is ? goodsOf(after, 1) : [])];
  const sold = shift.sold.map((it) => ({ ...it }));
  for (const move of moves) {
    const total = sold.find((it) => it.program === move.program && it.product === move.product);
    if (total) total.steps += move.steps;
    else sold.push(move);
  }
  const undone = shift.undone + (Number(isTakenBack(after)) - Number(isTakenBack(before))) * Number(was !== is);
  return { ...shift, sales: shift.sales + Number(is) - Number(was), undone, sold };
}

/**
 * @param {Shifts} shifts
 * @param {number} nowMs
 * @returns {Shifts}
 */
export const closed = ({ open }, nowMs) => ({ open: emptyShift(nowMs), last: { ...open, untilMs: nowMs } });

/**
 * An open visit counts at the till that finishes it.
 * @param {Sale | null | undefined} sale
 */
const counts = (sale) =>
  Boolean(sale && isSold(sale) && !sale.isUnsure && !sale.isForeign && !sale.isUncounted && !isAuthorised(sale));

/** @param {Sale | null | undefined} sale */
const isTakenBack = (sale) => Boolean(sale && !isSold(sale));

/** @type {(sale: Sale, sign: number) => Shift["sold"]} */
const goodsOf = (sale, sign) =>
  linesOf(sale).map(({ product, quantity }) => ({
    program: sale.program,
    product,
    steps: sign * stepsOf(quantity, DECIMALS_MAX),
  }));
