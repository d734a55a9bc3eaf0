// What the till remembers of a customer for an outage: its own sales, and the ledger's last answer. Pure.
//
// Invariant: a memory has no ID, and nothing that counts neither towards an allowance nor in the longest window of the rule.

import { isSold, withLines } from "./books.js";
import { msOf } from "./clock.js";

/** @import { Allowance, Limit, Memory, Period, Remembered, Sale, Told, Verdict } from "./types.js" */

/** `DenialDetail` of the contract. */
const CARD_NOT_VALID = 2;
const NOT_OWN_SITE = 3;

/** How long the till remembers if it knows no rule: as long as a slip can be recorded. */
const WITHOUT_RULE_MS = 35 * 86_400_000;
/** How long a refusal holds that release 1.0.0 has stored without its end. */
const REFUSAL_MS = 14 * 86_400_000;
/** A verdict lists the sales of its window for at least this time back, and at most so many. */
const LISTED_MS = 29 * 86_400_000;
const LISTED_MAX = 128;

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
  const { decidedAt, holderClass, members, purchases, allowances } = verdict;
  // The verdict of a closed program has no allowances, and must not end a refusal.
  if (!decidedAt || !allowances?.length || msOf(decidedAt) < (memory.told?.atMs ?? 0)) return memory;
  const standings = allowances.map(({ limit, allowed, remaining, windowStart = decidedAt, windowEnd = decidedAt }) => {
    return { limit, allowed, remaining, fromMs: msOf(windowStart), untilMs: msOf(windowEnd) };
  });
  // Another till, or an operator, may have undone or settled a sale of this one.
  const sales = memory.sales.flatMap((sale) => {
    const { voidedAt, settledAt } = purchases.find((it) => it.requestId === sale.requestId) ?? {};
    return (voidedAt || settledAt) && !isUnsent(sale) ? asCounted(verdict, sale, false) : [sale];
  });
  const counted = sales.flatMap((sale) => asCounted(verdict, sale, isUnsent(sale)));
  /** @param {Remembered} sale */
  const isUndone = (sale) => !isUnsent(sale) && sale.soldAtMs < msOf(decidedAt) && !isAmong([...counted, ...purchases], sale);
  const undone = purchases.length < LISTED_MAX ? sales.filter(isUndone).map((it) => it.requestId) : [];
  const mayBeExceeded = allowances.some((it) => Number(it.remaining) === 0);
  const others = purchases
    .filter((it) => mayBeExceeded && !it.voidedAt && !it.awaitsConfirmation && !isAmong(sales, it))
    .map(({ requestId, soldAt, product, quantity, lines }) => {
      return { requestId, soldAtMs: msOf(soldAt), product, quantity, ...(lines?.length && withLines(lines)) };
    });
  const isBlocked = verdict.detail === CARD_NOT_VALID;
  const told = { atMs: msOf(decidedAt), holderClass, members, isBlocked, standings, counted, undone, others };
  return { sales, told: verdict.detail === NOT_OWN_SITE ? { ...told, isElsewhere: true } : told };
}

/** @type {(sales: { requestId: string }[], sale: { requestId: string }) => boolean} */
export const isAmong = (sales, { requestId }) => sales.some((it) => it.requestId === requestId);

/**
 * A sale of this till as a verdict has counted it. Empty: it has not.
 * @param {Verdict} verdict
 * @param {Remembered} sale
 * @param {boolean} isUnsent decides about a sale that is too old for the verdict's list
 * @returns {Remembered[]}
 */
export function asCounted({ purchases, windowStart, decidedAt }, sale, isUnsent) {
  const listed = purchases.find((it) => it.requestId === sale.requestId);
  const listedFromMs = windowStart && decidedAt ? Math.max(msOf(windowStart), msOf(decidedAt) - LISTED_MS) : Infinity;
  if (listed ? listed.voidedAt || listed.awaitsConfirmation : isUnsent || sale.soldAtMs >= listedFromMs) return [];
  return [listed?.lines?.length ? { ...sale, ...withLines(listed.lines) } : sale];
}

/**
 * An amount of all products, for every holder.
 * @param {string} amount
 * @returns {Limit}
 */
export const plainLimit = (amount) => ({ amount, sales: 0, classes: [], products: [], perMember: false });

/**
 * The allowances of the ledger's last answer that still hold. The defaults are for what release 1.0.0 has stored.
 * @param {Told | undefined} told
 * @param {number} nowMs
 */
export function allowancesAt(told, nowMs) {
  if (!told) return [];
  const isRefused = told.standings.every((it) => it.limit?.sales);
  /** @type {Allowance[]} */
  const all = isRefused ? [{ allowed: "0", remaining: "0", untilMs: told.atMs + REFUSAL_MS }] : told.standings;
  return all.filter((it) => nowMs < it.untilMs).map((it) => ({ limit: plainLimit("0"), fromMs: 0, ...it }));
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
 * The memory without what no longer counts. Null: nothing remains. The same object if everything counts.
 * @param {Memory} memory
 * @param {number} ruleFromMs the horizon of its program
 * @param {number} nowMs
 * @returns {Memory | null}
 */
export function pruned(memory, ruleFromMs, nowMs) {
  const fromMs = Math.min(ruleFromMs, ...allowancesAt(memory.told, nowMs).map((it) => it.fromMs));
  /** @param {Remembered[]} sales */
  const recent = (sales) => sales.filter((sale) => sale.soldAtMs >= fromMs);
  const { sales, told } = memory;
  const isTold = told !== undefined && told.atMs >= fromMs;
  if (!isTold && recent(sales).length === 0) return null;
  const all = [...sales, ...(told?.counted ?? [])];
  if (recent(all).length === all.length && isTold === Boolean(told)) return memory;
  return { sales: recent(sales), ...(isTold && { told: { ...told, counted: recent(told.counted) } }) };
}
