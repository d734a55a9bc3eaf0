// What the till remembers of a customer for an outage: its own sales, and the ledger's last answer. Pure.
//
// Invariant: a memory has no ID, and nothing from before the longest window of the rule.

import { isSold } from "./books.js";
import { msOf } from "./clock.js";

/** @import { Limit, Memory, Period, Remembered, Sale, Told, Verdict } from "./types.js" */

/** `DenialDetail` of the contract. */
const CARD_NOT_VALID = 2;

/** How long the till remembers if it knows no rule: as long as a slip can be recorded. */
const WITHOUT_RULE_MS = 35 * 86_400_000;

/** @type {Memory} */
export const NOTHING = { sales: [] };

/**
 * The memory after a sale was made, changed or undone.
 * @param {Memory} memory
 * @param {string} requestId
 * @param {Sale | null} sale
 * @returns {Memory}
 */
export function withSale(memory, requestId, sale) {
  const others = memory.sales.filter((it) => it.requestId !== requestId);
  if (!sale || !isSold(sale)) return { ...memory, sales: others };
  const { soldAtMs, product, quantity, lines } = sale;
  return { ...memory, sales: [...others, { requestId, soldAtMs, product, quantity, ...(lines && { lines }) }] };
}

/**
 * The memory in which the last answer has counted a grant that this till has taken over from another.
 * @param {Memory} memory
 * @param {Sale} sale
 * @returns {Memory}
 */
export const withCounted = ({ sales, told }, sale) => ({
  sales,
  told: told && { ...told, counted: withSale({ sales: told.counted }, sale.requestId, sale).sales },
});

/**
 * The memory after an answer of the ledger.
 * @param {Memory} memory
 * @param {Verdict} verdict
 * @param {(sale: Remembered) => boolean} isUnsent whether the ledger cannot have counted one of the till's sales
 * @returns {Memory}
 */
export function withVerdict(memory, verdict, isUnsent) {
  const { decidedAt, nextEligibleTime, holderClass, members, windowEnd, purchases } = verdict;
  const isBlocked = verdict.detail === CARD_NOT_VALID;
  const all = verdict.standings?.length ? verdict.standings : [{ remaining: String(verdict.remaining), windowEnd }];
  if (!decidedAt || (!isBlocked && !windowEnd && !holderClass)) return memory;
  const standings = all.flatMap(({ remaining, windowEnd, ...rest }) => {
    if (!windowEnd || (holderClass && !("limit" in rest))) return [];
    // A rolling window ends every night, but what is used up stays so until the next possible sale.
    const nextMs = Number(remaining) === 0 && nextEligibleTime ? msOf(nextEligibleTime) : 0;
    const isRolling = msOf(windowEnd) - msOf(decidedAt) <= 86_400_000;
    const untilMs = Math.max(msOf(windowEnd), isRolling ? nextMs : 0);
    return [{ ...("limit" in rest && { limit: rest.limit }), remaining, untilMs }];
  });
  /** @param {Remembered} sale */
  const listed = ({ requestId }) => purchases.find((it) => it.requestId === requestId);
  // Another till, or an operator, may have undone or lowered a sale of this one.
  const sales = memory.sales.filter((sale) => !listed(sale)?.voidedAt);
  const counted = sales.flatMap((sale) => {
    const lines = listed(sale)?.lines;
    if (!listed(sale) && isUnsent(sale)) return [];
    return [lines?.length ? { ...sale, lines: lines.map(({ product, quantity }) => ({ product, quantity })) } : sale];
  });
  /** @param {Remembered} sale */
  const latest = (sale) => (listed(sale)?.settledAt && counted.find((it) => it.requestId === sale.requestId)) || sale;
  return { sales: sales.map(latest), told: { atMs: msOf(decidedAt), holderClass, members, isBlocked, standings, counted } };
}

/**
 * What the ledger last said was left of a limit. Undefined: it has said nothing, or that was in an earlier window.
 * @param {Told | undefined} told
 * @param {Limit | undefined} limit none in the older form
 * @param {{ fromMs: number, nowMs: number }} window
 */
export function toldOf(told, limit, { fromMs, nowMs }) {
  if (!told || told.atMs < fromMs) return undefined;
  return told.standings.find((it) => isSameLimit(it.limit, limit) && nowMs < it.untilMs)?.remaining;
}

/** @type {(one: Limit | undefined, other: Limit | undefined) => boolean} */
export function isSameLimit(one, other) {
  const [first, second] = [one, other].map((it) => it && JSON.stringify([it.amount, it.sales, it.classes, it.products, it.per]));
  return first === second;
}

/**
 * The time from which a program's sales still count.
 * @param {Period[] | undefined} periods
 * @param {number} nowMs
 */
export function horizonMs(periods, nowMs) {
  // A later rule can have a longer window, and a closed day has none.
  const starts = (periods ?? [])
    .filter(({ end }) => nowMs < msOf(end))
    .flatMap((period) => [period.windowStart, ...(period.limits ?? []).map((it) => it.windowStart)])
    .flatMap((start) => (start ? [msOf(start)] : []));
  return starts.length > 0 ? Math.min(...starts) : nowMs - WITHOUT_RULE_MS;
}

/**
 * The memory without what is older than the horizon. Null: nothing remains. The same object if nothing is older.
 * @param {Memory} memory
 * @param {number} fromMs
 * @returns {Memory | null}
 */
export function pruned(memory, fromMs) {
  /** @param {Remembered[]} sales */
  const recent = (sales) => sales.filter((sale) => sale.soldAtMs >= fromMs);
  const { sales, told } = memory;
  const isTold = told !== undefined && told.atMs >= fromMs;
  if (!isTold && recent(sales).length === 0) return null;
  const all = [...sales, ...(told?.counted ?? [])];
  if (recent(all).length === all.length && isTold === Boolean(told)) return memory;
  return { sales: recent(sales), ...(isTold && { told: { ...told, counted: recent(told.counted) } }) };
}
