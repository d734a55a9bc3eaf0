// What is left of each limit of the customer at the counter: the ledger's last answer and today's rule, less this till's sales. Pure.
//
// Amounts are millionths of millionths of the program's unit, because a quantity and a weight have six decimals each.

import { isSold, isTheirs, isWaiting, linesOf, onSale, takesLines, todayMs } from "./books.js";
import { hasWrongTime, msOf } from "./clock.js";
import { allowancesAt, asCounted, isAmong, plainLimit } from "./memory.js";
import { scaled, stepsIn } from "./quantity.js";
import { limitOf, ruleNow } from "./rule.js";

/** @import { Customer, Limit, Line, Product, Program, Remembered, Standing, State, Timestamp, Verdict } from "./types.js" */

export const AMOUNT_DECIMALS = 12;
/** @param {string} text */
const exact = (text) => scaled(text, AMOUNT_DECIMALS);
export const ONE = exact("1");

/**
 * A holder's share of one limit. A visit counts as one unit.
 * @typedef {object} Share
 * @property {Limit} limit
 * @property {number} fromMs
 * @property {bigint} allowed 0: the holder gets nothing, not even under an exception.
 * @property {bigint} granted What is left before `sales`.
 * @property {Remembered[]} sales The sales of this till that are subtracted.
 * @property {bigint} left
 * @property {number} [toldAtMs] When the ledger gave the earlier answer that it comes from.
 */

/** `visit: single` of a rule in the older form. */
const ONE_VISIT = { ...plainLimit(""), sales: 1 };

/**
 * The limits of the customer, and what is left of each.
 * @param {State} state
 * @param {Customer} customer
 * @returns {Share[]}
 */
export function sharesOf(state, customer) {
  if ("verdict" in customer.answer) return sharesByVerdict(state, customer, customer.answer.verdict);
  const { sales: earlier = [], told } = customer.memory ?? {};
  // The list of sales is newer than the memory.
  const unlisted = earlier.filter((it) => !isAmong(state.books.sales, it));
  const own = [...listedSales(state, customer), ...unlisted].filter((it) => !told?.undone?.includes(it.requestId));
  const others = (told?.others ?? []).filter((it) => !isAmong(told?.counted ?? [], it));
  const ofRule = limitsOf(state, customer).map(({ limit, windowStart }) => {
    const members = (limit.perMember && holderOf(customer)?.members) || 1;
    const allowed = exact(limit.amount || String(limit.sales)) * BigInt(members);
    return lessSales(state, { limit, fromMs: startMs(state, windowStart), allowed, granted: allowed }, own);
  });
  const ofAnswer = allowancesAt(told, state.nowMs).map(({ limit, fromMs, ...allowance }) => {
    const before = exact(allowance.remaining) + total(state, since(state, told?.counted ?? [], fromMs), limit);
    const today = ofRule.find((it) => isAlike(it.limit, limit));
    const allowed = allowance.allowed ? exact(allowance.allowed) : (today?.allowed ?? (before || ONE));
    // A verdict does not say by how much the ration is exceeded, so an own sale could give back what others have taken.
    const most = less(allowed, total(state, since(state, others, fromMs), limit));
    // An allowance of a rolling window begins with a sale that the ledger has. A slip that it lacks may be older.
    const sinceMs = Math.min(fromMs, today?.fromMs ?? fromMs);
    const share = lessSales(state, { limit, fromMs: sinceMs, allowed, granted: most - less(most, before) }, own);
    // Screens and receipts name the period, which only the rule has.
    return { ...share, toldAtMs: told?.atMs, ...(today && { limit: today.limit, fromMs: today.fromMs }) };
  });
  // A rolling window has several allowances.
  const byLeft = ofAnswer.toSorted((a, b) => Number(a.left - b.left));
  const tightest = ofAnswer.filter((share) => share === byLeft.find((it) => isAlike(it.limit, share.limit)));
  // An allowance replaces its limit, so that an operator's grant holds.
  return [...tightest, ...ofRule.filter((share) => !tightest.some((it) => isAlike(it.limit, share.limit)))];
}

/**
 * The standings of a verdict. A verdict in the older form has one figure in their place, for the amount and the visit together.
 * @param {Verdict} verdict
 * @param {boolean} [hasSingleVisit] by the stored rule
 * @returns {Standing[]}
 */
export function standingsOf({ standings = [], holderClass, limit, remaining, windowStart, windowEnd }, hasSingleVisit) {
  if (standings.length > 0 || holderClass || !limit) return standings;
  const amount = { limit: plainLimit(`${limit}`), allowed: `${limit}`, remaining: `${remaining}`, windowStart, windowEnd };
  return hasSingleVisit
    ? [amount, { ...amount, limit: ONE_VISIT, allowed: "1", remaining: remaining > 0 ? "1" : "0" }]
    : [amount];
}

/**
 * What a verdict leaves after the slips that it has not counted in full.
 * @param {State} state
 * @param {Customer} customer
 * @param {Verdict} verdict
 * @returns {Share[]}
 */
function sharesByVerdict(state, customer, verdict) {
  const slips = listedSales(state, customer).filter((sale) => sale.isPaper || sale.isUnsure);
  return standingsOf(verdict, ruleNow(state)?.singleVisit).map(({ limit, windowStart, allowed, remaining }) => {
    /** @param {typeof slips[number]} sale */
    const lacking = (sale) => less(total(state, [sale], limit), total(state, asCounted(verdict, sale, isWaiting(sale)), limit));
    const [fromMs, granted] = [startMs(state, windowStart), exact(remaining)];
    const sales = since(state, slips, fromMs).filter(lacking);
    return { limit, fromMs, allowed: exact(allowed), granted, sales, left: sales.map(lacking).reduce(less, granted) };
  });
}

/**
 * The limits of today's rule for the customer.
 * @param {State} state
 * @param {Customer} customer
 * @returns {{ limit: Limit, windowStart?: Timestamp }[]}
 */
function limitsOf(state, customer) {
  const [rule, holderClass] = [ruleNow(state), holderOf(customer)?.holderClass];
  if ((!rule || rule.closed) && takesLines(onSale(state.books).program)) return [];
  const { limits = [], unknownHolderLimits = [], windowStart, singleVisit } = rule ?? {};
  const amount = { limit: plainLimit(String(limitOf(state, customer.reading))), windowStart };
  if (limits.length === 0) return singleVisit ? [amount, { limit: ONE_VISIT, windowStart }] : [amount];
  if (holderClass) return limits.filter(({ limit: { classes } }) => classes.length === 0 || classes.includes(holderClass));
  return unknownHolderLimits.length > 0 ? unknownHolderLimits : limits;
}

/**
 * Whether a limit is the same for every holder.
 * @param {{ limit: Limit }} share
 */
export const isForAll = ({ limit }) => limit.classes.length === 0 && !limit.perMember;

/**
 * The class and the household by the ledger's answer, or else by its last one, or else by the card.
 * @param {Customer} customer
 */
export const holderOf = ({ answer, memory, reading }) =>
  ["verdict" in answer ? answer.verdict : undefined, memory?.told].find((it) => it?.holderClass) ?? reading.card;

/**
 * The sales that were subtracted from any of the shares.
 * @param {Share[]} shares
 */
export const salesIn = (shares) => [...new Set(shares.flatMap((share) => share.sales))];

/** @type {(one: Limit, other: Limit) => boolean} */
function isAlike(one, other) {
  const [first, second] = [one, other].map((it) => JSON.stringify([it.amount, it.sales, it.products, it.perMember]));
  return first === second;
}

/** @type {(state: State, customer: Customer) => State["books"]["sales"]} */
const listedSales = ({ books }, customer) =>
  books.sales.filter((sale) => isTheirs(sale, customer) && isSold(sale) && sale.program === onSale(books).program.id);

/** @type {(state: State, start: Timestamp | undefined) => number} */
const startMs = (state, start) => (start ? msOf(start) : todayMs(state));

/**
 * The sales from a time on. A slip with a wrong time may belong to any window.
 * @type {<One extends Remembered>(state: State, sales: One[], fromMs: number) => One[]}
 */
const since = ({ books }, sales, fromMs) =>
  sales.filter(
    (it) => it.soldAtMs >= fromMs || books.slips.some((slip) => slip.requestId === it.requestId && hasWrongTime(slip)),
  );

/** @type {(state: State, share: Omit<Share, "sales" | "left">, own: Remembered[]) => Share} */
function lessSales(state, share, own) {
  const sales = since(state, own, share.fromMs);
  return { ...share, sales, left: less(share.granted, total(state, sales, share.limit)) };
}

/** @type {(state: State, sales: Remembered[], limit: Limit) => bigint} */
const total = ({ books }, sales, limit) =>
  sales.reduce((sum, it) => sum + counted(onSale(books).program, linesOf(it), limit), 0n);

/** @type {(amount: bigint, taken: bigint) => bigint} */
export const less = (amount, taken) => (taken > amount ? 0n : amount - taken);

/**
 * Whether a limit is an amount towards which the product counts.
 * @param {Limit} limit
 * @param {string} product
 */
export const covers = ({ sales, products }, product) => sales === 0 && (products.length === 0 || products.includes(product));

/**
 * What one step of a product counts.
 * @param {Product} product
 */
export const stepOf = ({ weight, decimals = 0 }) => scaled(weight || "1", AMOUNT_DECIMALS - decimals);

/**
 * What the lines of one sale count, in all or towards a limit.
 * @param {Program} program
 * @param {Line[]} lines
 * @param {Limit} [limit]
 * @returns {bigint}
 */
export function counted(program, lines, limit) {
  if (limit?.sales) return counted(program, lines) > 0n ? ONE : 0n;
  return lines.reduce((sum, line) => {
    // A product may have been withdrawn since its sale.
    const product = program.products.find(({ id }) => id === line.product) ?? { id: line.product };
    return !limit || covers(limit, product.id) ? sum + BigInt(stepsIn([line], product)) * stepOf(product) : sum;
  }, 0n);
}

/**
 * The steps of a product that fit beside other lines.
 * @param {Program} program
 * @param {Pick<Share, "limit" | "left">[]} shares
 * @param {Line[]} others
 * @param {Product} product
 */
export function stepsLeft(program, shares, others, product) {
  const amounts = shares.filter(({ limit }) => covers(limit, product.id));
  if (amounts.length === 0 || shares.some(({ limit, left }) => limit.sales > 0 && left < ONE)) return 0;
  const steps = amounts.map(({ limit, left }) => Number((left - counted(program, others, limit)) / stepOf(product)));
  return Math.max(0, Math.min(...steps));
}
