// What the till decides about an order by itself. Pure.
//
// The Rust library and the Python package have the same function. `proto/vectors/offline-rule.json` has examples for all three.

import { onSale } from "./books.js";
import { msOf, provenMs } from "./clock.js";
import { textOf } from "./quantity.js";
import { denialBy, ruleNow } from "./rule.js";
import { counted, covers, ONE, sharesOf, stepOf, stepsLeft } from "./shares.js";

/** @import { Share } from "./shares.js" */
/** @import { Customer, Line, Product, State } from "./types.js" */

/** `DenialReason` of the contract. */
const OVER_LIMIT = 1;
const ALREADY_VISITED = 3;
const SITE_NOT_ALLOWED = 5;
const ID_NOT_ACCEPTED = 9;

/**
 * @typedef {object} Order
 * @property {Line[]} lines
 * @property {Product} product The one of which the decision says how much fits.
 * @property {boolean} orLess Without lines, the order is for all of that product that fits.
 * @property {string} exception
 *
 * @typedef {object} Decision
 * @property {number} denial Why the ledger would deny the order, as far as the till knows. 0: it would not.
 * @property {Line[]} lines
 * @property {Share[]} shares
 * @property {number | null} remaining Steps of the product that fit beside the other lines. Null: no rule is known.
 * @property {number} most Those of them that one sale may have.
 * @property {boolean} isLifted An exception lifts the limits.
 * @property {boolean} isRefused The ledger has said that the customer gets nothing.
 * @property {boolean} isEntitled Some amount covers each product.
 * @property {boolean} isBeyondAnswer The lines exceed the ration even without this till's waiting sales.
 * @property {boolean} isTooLarge They exceed the largest sale.
 */

/**
 * Denies the order if the ledger would, as far as the rule in force and the customer's last answer and visits show that. If the ledger
 * has just answered, this subtracts the slips that it lacks.
 * @param {Order} order
 * @param {State} state has the program, its rules, this till's sales and the time
 * @param {Customer} customer
 * @returns {Decision}
 */
export function decide({ product, orLess, exception, lines: asked }, state, customer) {
  const [{ program }, rule, shares] = [onSale(state.books), ruleNow(state), sharesOf(state, customer)];
  const hasVerdict = "verdict" in customer.answer;
  const isKnown = hasVerdict || Boolean(rule && !rule.closed) || shares.length > 0;
  const isRefused = shares.some((it) => it.toldAtMs && it.allowed === 0n);
  const isLifted = !isRefused && Boolean(program.exceptions?.some((it) => it.ground === exception && it.liftsLimits));

  const others = asked.filter((line) => line.product !== product.id);
  const largest = rule?.largestSale ? BigInt(rule.largestSale) * ONE : null;
  const remaining = isKnown ? stepsLeft(program, shares, others, product) : null;
  const room = largest === null ? Infinity : Number((largest - counted(program, others)) / stepOf(product));
  const most = Math.max(0, Math.min(remaining ?? 0, room));
  const lines = orLess && most > 0 && !isLifted ? [{ product: product.id, quantity: textOf(most, product.decimals) }] : asked;

  const products = lines.length > 0 ? lines.map((line) => line.product) : [product.id];
  const isEntitled = !isKnown || (!isRefused && products.every((id) => shares.some(({ limit }) => covers(limit, id))));
  /** @param {"granted" | "left"} rest */
  const isBeyond = (rest) => !isEntitled || (!isLifted && shares.some((it) => counted(program, lines, it.limit) > it[rest]));
  const denials = [
    isRefused && customer.memory?.told?.isBlocked && ID_NOT_ACCEPTED,
    !hasVerdict && rule && denialBy(rule, state, customer.reading),
    isRefused && customer.memory?.told?.isElsewhere && SITE_NOT_ALLOWED,
    !isLifted && shares.some(({ limit, left }) => limit.sales > 0 && left < ONE) && ALREADY_VISITED,
    (isBeyond("left") || (!isLifted && lines.length === 0 && remaining === 0)) && OVER_LIMIT,
  ];
  const isTooLarge = largest !== null && counted(program, lines) > largest;
  const flags = { isLifted, isRefused, isEntitled, isBeyondAnswer: isBeyond("granted"), isTooLarge };
  return { denial: denials.find(Boolean) || 0, lines, shares, remaining, most, ...flags };
}

/**
 * Whether the lines fit a remembered customer only in a new period, which may not have begun.
 * @param {{ lines: Line[], isLifted: boolean }} granted
 * @param {State} state
 * @param {Customer} customer
 */
export function isPeriodInDoubt({ lines, isLifted }, state, customer) {
  const { books, time } = state;
  const nowMs = time.dating && provenMs(time.dating, state.nowMs);
  if (nowMs === null || "verdict" in customer.answer) return false;
  const { program } = onSale(books);
  // A closed day has no limits, so the next open one stands in.
  const open = books.rules[program.id]?.find(({ closed, end }) => !closed && nowMs < msOf(end));
  const rules = { [program.id]: open ? [{ ...open, start: { seconds: 0, nanos: 0 } }] : [] };
  return sharesOf({ ...state, nowMs, books: { ...books, rules } }, customer)
    .filter((share) => share.toldAtMs || share.sales.length > 0)
    .some(({ allowed, limit, left }) => allowed === 0n || (!isLifted && counted(program, lines, limit) > left));
}
