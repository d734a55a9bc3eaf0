// What the till offers to sell to the customer at the counter, by the ledger's answer or else by today's rule.

import { isSold, isTheirs, onSale, shelf, sumOfUnits, todayMs } from "./books.js";
import { hasWrongTime, msOf } from "./clock.js";
import { read, schemesIn, whole } from "./id.js";
import { toldOf } from "./memory.js";

/** @import { Born, Customer, Period, Reading, Remembered, State, Verdict } from "./types.js" */

/** `DenialReason` of the contract. */
const NOT_YOUR_DAY = 2;
const PROXY_NOT_ALLOWED = 6;

/** Units of one sale if the rule is not known. */
const UNITS_WITHOUT_RULE_MAX = 99;

/**
 * @typedef {object} Offer
 * @property {number} quantity
 * @property {number} most The largest quantity that the clerk can choose.
 * @property {number} remaining What is left of the ration, as far as the till knows.
 * @property {number} tickets Held units that the sale uses up.
 * @property {number} bought Units bought here that the ledger's answer lacks.
 * @property {boolean} wasToday All of those were bought today.
 * @property {number} [toldAtMs] When the ledger gave the earlier answer that lowers the offer.
 * @property {number} denial Why the rule denies the sale although the ledger was not asked. 0: it does not.
 * @property {boolean} isDoubtful The clerk must overrule the till to sell.
 */

/**
 * The rule in force. Undefined: the gateway is of an earlier release, or has not answered for two weeks.
 * @param {State} state
 */
export const ruleNow = ({ books, nowMs }) =>
  books.rules[onSale(books).program.id]?.find(({ start, end }) => msOf(start) <= nowMs && nowMs < msOf(end));

/**
 * Why another person may buy today, after the empty ground of somebody who buys in person.
 * @param {State} state
 */
export function grounds(state) {
  const allowed = ruleNow(state)?.proxies.map(({ ground }) => ground) ?? onSale(state.books).program.proxyGrounds;
  return [...new Set(["", ...allowed, state.choices.ground])];
}

/**
 * Null: nothing can be sold.
 * @param {State} state
 * @returns {Offer | null}
 */
export function offerOf(state) {
  const { customer, choices, books } = state;
  if (!customer || books.isRevoked || !["yes", "unanswered"].includes(customer.answer.kind)) return null;
  if (customer.unsure) {
    // Its slip repeats the request, so that the ledger records only one of them.
    const { quantity, tickets = 0 } = customer.unsure;
    return { quantity, most: quantity, remaining: quantity, tickets, bought: 0, wasToday: true, denial: 0, isDoubtful: false };
  }
  const verdict = "verdict" in customer.answer ? customer.answer.verdict : undefined;
  const rule = ruleNow(state);
  const allowed = verdict?.remaining ?? limitOf(state, customer.reading);
  const unseen = unseenSales(state, customer, verdict);
  const bought = sumOfUnits(unseen);
  const own = bought > 0 && rule?.singleVisit ? 0 : Math.max(0, allowed - bought);
  const told = verdict ? undefined : customer.memory?.told;
  const fromMs = windowStartMs(state, verdict);
  const then = toldOf(told, undefined, { fromMs, nowMs: state.nowMs });
  const counted = sumOfUnits(told?.counted.filter((sale) => sale.soldAtMs >= fromMs) ?? []);
  // A single visit that was undone since gives the whole ration back.
  const isOutdated = then === undefined || (rule?.singleVisit && counted > bought);
  const remaining = isOutdated ? own : Math.max(0, Math.min(own, Number(then) + counted - bought));
  const denial = !verdict && rule ? denialBy(rule, state, customer.reading) : 0;
  const usual = Math.max(1, Math.min(remaining || allowed, largestSale(state)));
  const most = verdict || (rule && !rule.closed) ? usual : UNITS_WITHOUT_RULE_MAX;
  const quantity = Math.min(choices.quantity ?? usual, most);
  return {
    quantity,
    most,
    remaining,
    tickets: choices.hasTicket ? Math.min(quantity, shelf(books, onSale(books).product.id).held) : 0,
    bought,
    wasToday: unseen.every((sale) => sale.soldAtMs >= todayMs(state) || isMisdated(state, sale.requestId)),
    toldAtMs: remaining < own ? told?.atMs : undefined,
    denial,
    isDoubtful: remaining === 0 || denial !== 0 || !customer.reading.checkDigitFits,
  };
}

/**
 * The quantity on the screen, and the largest that the clerk can choose. There is one before the answer, too.
 * @param {State} state
 * @returns {{ quantity: number, most: number }}
 */
export function quantities(state) {
  const most = largestSale(state);
  const usual = Math.max(1, limitOf(state, state.customer?.reading));
  return offerOf(state) ?? { quantity: Math.min(state.choices.quantity ?? usual, most), most };
}

/** @param {State} state */
const largestSale = (state) => ruleNow(state)?.largestSale || UNITS_WITHOUT_RULE_MAX;

/**
 * @param {Born} born
 * @param {number | null} year
 */
const covers = ({ bornFirst, bornLast }, year) =>
  year === null ? !bornFirst && !bornLast : year >= bornFirst && year <= (bornLast || year);

/**
 * @param {State} state
 * @param {Reading | undefined} reading
 */
export function limitOf(state, reading) {
  const rule = ruleNow(state);
  if (!rule || rule.closed) return state.books.limits[onSale(state.books).program.id]?.limit ?? 1;
  return (rule.birthYearLimits.find((born) => covers(born, reading?.birthYear ?? null)) ?? rule).limit;
}

/**
 * @param {Period} rule
 * @param {Reading} reading
 */
function hasDay({ dayDigits }, { birthYear, idDigit }) {
  const number = dayDigits?.ofBirthYear ? birthYear : idDigit;
  return !dayDigits || number === null || dayDigits.digits.includes(number % 10);
}

/**
 * @param {Period} rule
 * @param {State} state
 * @param {Reading} reading
 */
export function denialBy(rule, { choices, books, nowMs }, reading) {
  if (rule.closed) return rule.closed;
  const { ground } = choices;
  if (ground && !rule.proxies.some((it) => it.ground === ground && covers(it, reading.birthYear))) return PROXY_NOT_ALLOWED;
  const schemes = schemesIn(onSale(books).program);
  const buyerId = ground && rule.proxyEitherDay && whole(choices.buyer, schemes);
  const buyer = buyerId && read(buyerId, nowMs, schemes);
  return hasDay(rule, reading) || (buyer && hasDay(rule, buyer)) ? 0 : NOT_YOUR_DAY;
}

/**
 * @param {State} state
 * @param {string} requestId
 */
const isMisdated = ({ books }, requestId) => books.slips.some((slip) => slip.requestId === requestId && hasWrongTime(slip));

/**
 * @param {State} state
 * @param {Verdict | undefined} verdict
 */
function windowStartMs(state, verdict) {
  const windowStart = verdict?.windowStart ?? ruleNow(state)?.windowStart;
  return windowStart ? msOf(windowStart) : todayMs(state);
}

/**
 * The customer's sales at this till that count against the ration, and that the verdict does not include.
 * @param {State} state
 * @param {Customer} customer
 * @param {Verdict | undefined} verdict
 * @param {number} [fromMs] the start of the window, if the rule has several
 * @returns {Remembered[]}
 */
export function unseenSales(state, customer, verdict, fromMs = windowStartMs(state, verdict)) {
  const { sales } = state.books;
  const { program } = onSale(state.books);
  const listed = sales
    .filter((sale) => isTheirs(sale, customer) && isSold(sale) && sale.program === program.id)
    .filter((sale) => !verdict || (sale.isPaper && !verdict.purchases.some((it) => it.requestId === sale.requestId)));
  // The list has everything that the ledger may lack, and is newer than the memory.
  const earlier = verdict
    ? []
    : (customer.memory?.sales ?? []).filter((it) => !sales.some((one) => one.requestId === it.requestId));
  return [...listed, ...earlier].filter((sale) => sale.soldAtMs >= fromMs || isMisdated(state, sale.requestId));
}
