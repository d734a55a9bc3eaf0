// Today's rule, as far as it does not depend on earlier sales: the days, the proxies, and the limit of the older form. Pure.

import { onSale } from "./books.js";
import { msOf } from "./clock.js";
import { read, schemesIn, whole } from "./id.js";

/** @import { Born, Period, Reading, State } from "./types.js" */

/** `DenialReason` of the contract. */
const NOT_YOUR_DAY = 2;
const PROXY_NOT_ALLOWED = 6;

/**
 * The rule in force. Undefined: no gateway has answered for two weeks.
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
 * The proxy, if their ID was typed.
 * @param {State} state
 */
function buyerOf({ choices, books, nowMs }) {
  const schemes = schemesIn(onSale(books).program);
  const id = choices.ground ? whole(choices.buyer, schemes) : null;
  return id && { id, reading: read(id, nowMs, schemes) };
}

/**
 * The IDs of the customer and of their proxy whose check digits do not match.
 * @param {State} state
 */
export const mistypedIds = (state) =>
  [state.customer, buyerOf(state)].flatMap((person) => (person?.reading?.checkDigitFits === false ? [person.id] : []));

/**
 * @param {Period} rule
 * @param {State} state
 * @param {Reading} reading
 */
export function denialBy(rule, state, reading) {
  if (rule.closed) return rule.closed;
  const { ground } = state.choices;
  if (ground && !rule.proxies.some((it) => it.ground === ground && covers(it, reading.birthYear))) return PROXY_NOT_ALLOWED;
  const buyer = rule.proxyEitherDay && buyerOf(state)?.reading;
  return hasDay(rule, reading) || (buyer && hasDay(rule, buyer)) ? 0 : NOT_YOUR_DAY;
}
