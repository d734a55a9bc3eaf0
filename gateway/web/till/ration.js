// What the till offers for a basket: the limits of the customer at the counter, and whether the basket fits them.

import { linesOf, onSale, productOf, shelf } from "./books.js";
import { mayOffer } from "./offer.js";
import { readQuantity, scaled, stepsIn, summed, textOf } from "./quantity.js";
import { denialBy, ruleNow } from "./rule.js";
import { AMOUNT_DECIMALS, counted, covers, holderOf, isForAll, ONE, salesIn, sharesOf, stepOf, stepsLeft } from "./shares.js";

/** @import { Share } from "./shares.js" */
/** @import { Limit, Line, Product, Program, State, Verdict } from "./types.js" */

/** `DenialReason` of the contract. */
const OVER_LIMIT = 1;
const ALREADY_VISITED = 3;
const ID_NOT_ACCEPTED = 9;

/** So many pieces are offered at once. Of a larger ration, the clerk enters how many. */
const PIECES_OFFERED_MAX = 10;
/** Products of one sale. */
const LINES_MAX = 6;

/**
 * @typedef {object} Basket
 * @property {Line[]} lines
 * @property {boolean} orLess The line is the most that may be handed over.
 * @property {Line[]} held What it takes from the stock that is held for tickets.
 * @property {number | null} remaining Steps of the active product that fit beside the other lines. Null: no rule is known.
 * @property {number} most Those of them that one sale may have.
 * @property {Share[]} shares
 * @property {Line[]} bought What was bought here that the ledger has not counted.
 * @property {boolean} isLifted An exception lifts the limits.
 * @property {boolean} isGuessed The limits depend on a class or a household that the till does not know.
 * @property {number} [toldAtMs] When the ledger gave the earlier answer that the limits allow for.
 * @property {boolean} isEntitled Some amount covers each product.
 * @property {number} denial Why the rule denies the sale, as far as the till knows. 0: it does not.
 * @property {string | null} fault What the clerk must change before anything can be sold.
 * @property {boolean} isDoubtful The clerk must overrule the till to sell.
 */

/**
 * Null: nothing can be sold.
 * @param {State} state
 * @returns {Basket | null}
 */
export function basketOf(state) {
  const { customer, choices, books } = state;
  if (!customer || !mayOffer(state)) return null;
  if (customer.unsure) {
    // Its slip repeats the request, so that the ledger records only one of them.
    const { lines = [], orLess = false, held = [] } = customer.unsure;
    const flags = { isLifted: false, isGuessed: false, isEntitled: true, isDoubtful: false };
    return { lines, orLess, held, remaining: null, most: 0, shares: [], bought: [], denial: 0, fault: null, ...flags };
  }
  const { program } = onSale(books);
  const verdict = "verdict" in customer.answer ? customer.answer.verdict : undefined;
  const rule = ruleNow(state);
  const shares = sharesOf(state, customer);
  const isKnown = Boolean(verdict || (rule && !rule.closed)) || shares.length > 0;
  const isRefused = shares.some((it) => it.toldAtMs && it.allowed === 0n);
  const isLifted = !isRefused && Boolean(program.exceptions?.some((it) => it.ground === choices.exception && it.liftsLimits));
  const product = activeProduct(state, shares);
  const others = writtenLines(state).filter((line) => line.product !== product.id);
  const largest = rule?.largestSale ? BigInt(rule.largestSale) * ONE : null;
  const remaining = isKnown ? stepsLeft(program, shares, others, product) : null;
  const room = largest === null ? Infinity : Number((largest - counted(program, others)) / stepOf(product));
  const most = Math.max(0, Math.min(remaining ?? 0, room));
  const { lines, orLess, fault } = chosenLines(state, product, isLifted ? 0 : most);

  const products = lines.length > 0 ? lines.map((line) => line.product) : [product.id];
  const isEntitled = !isKnown || (!isRefused && products.every((id) => shares.some(({ limit }) => covers(limit, id))));
  /** @param {"granted" | "left"} rest */
  const isBeyond = (rest) => !isEntitled || (!isLifted && shares.some((it) => counted(program, lines, it.limit) > it[rest]));
  const isUsedUp = isBeyond("left") || (!isLifted && lines.length === 0 && remaining === 0);
  const hasNoVisit = !isLifted && shares.some(({ limit, left }) => limit.sales > 0 && left < ONE);
  const ofRule = !verdict && rule ? denialBy(rule, state, customer.reading) : 0;
  const isBlocked = isRefused && customer.memory?.told?.isBlocked;
  const denial = (isBlocked && ID_NOT_ACCEPTED) || ofRule || (hasNoVisit ? ALREADY_VISITED : isUsedUp ? OVER_LIMIT : 0);
  const isTooLarge = largest !== null && counted(program, lines) > largest;
  return {
    lines,
    orLess,
    held: choices.hasTicket ? heldOf(state, lines) : [],
    remaining,
    most,
    shares,
    bought: summed(salesIn(shares).flatMap(linesOf)),
    isLifted,
    isGuessed: !verdict && !isRefused && !holderOf(customer) && !(rule?.limits ?? []).every(isForAll),
    toldAtMs: shares.find((it) => it.toldAtMs)?.toldAtMs,
    isEntitled,
    denial,
    fault: fault ?? (verdict && isBeyond("granted") ? "beyondRation" : isTooLarge ? "tooLarge" : null),
    isDoubtful: denial !== 0 || !customer.reading.checkDigitFits,
  };
}

/**
 * The products whose fields have a valid quantity above 0.
 * @param {State} state
 * @returns {Line[]}
 */
const writtenLines = ({ books, choices, decimalMark }) =>
  onSale(books).program.products.flatMap((product) => {
    const steps = readQuantity(choices.amounts[product.id] ?? "", product, decimalMark);
    return typeof steps === "number" && steps > 0 ? [{ product: product.id, quantity: textOf(steps, product.decimals) }] : [];
  });

/**
 * The lines of the sale. Without any quantity, what is measured gets all that fits, to be settled afterwards.
 * @param {State} state
 * @param {Product} product the active one
 * @param {number} most steps that fit
 * @returns {{ lines: Line[], orLess: boolean, fault: string | null }}
 */
function chosenLines(state, product, most) {
  const { books, choices, decimalMark } = state;
  const plain = { lines: writtenLines(state), orLess: false, fault: null };
  const written = onSale(books)
    .program.products.filter(({ id }) => choices.amounts[id]?.trim())
    .map((it) => readQuantity(choices.amounts[it.id], it, decimalMark));
  const wrong = written.find((steps) => typeof steps === "string" || steps < 0);
  if (wrong) return { ...plain, fault: typeof wrong === "string" ? wrong : "quantity" };
  if (plain.lines.length > LINES_MAX) return { ...plain, fault: "tooManyLines" };
  if (plain.lines.length > 0) return plain;
  const orLess = Boolean(product.decimals);
  if (written.length > 0 || most <= 0 || (!orLess && most > PIECES_OFFERED_MAX)) return { ...plain, fault: "noQuantity" };
  return { lines: [{ product: product.id, quantity: textOf(most, product.decimals) }], orLess, fault: null };
}

/**
 * Whether two products count towards the same limits.
 * @param {{ limit: Limit }[]} shares
 * @param {Product} one
 * @param {Product} other
 */
export const shareLimits = (shares, one, other) => shares.every(({ limit }) => covers(limit, one.id) === covers(limit, other.id));

/**
 * If nothing is left of a product, one with a ration of its own of which something is.
 * @param {Program} program
 * @param {Share[]} shares
 * @param {Product} product
 */
export function alternativeTo(program, shares, product) {
  if (stepsLeft(program, shares, [], product) > 0) return undefined;
  return program.products.find((it) => !shareLimits(shares, it, product) && stepsLeft(program, shares, [], it) > 0);
}

/**
 * The product that the keys are for: the clerk's choice in this visit, or else the till's own if the customer can have it.
 * @param {State} state
 * @param {Share[]} shares
 */
function activeProduct({ books, choices }, shares) {
  const { program, product } = onSale(books);
  return program.products.find(({ id }) => id === choices.product) ?? alternativeTo(program, shares, product) ?? product;
}

/**
 * The customer's products, each with the steps that fit beside the other lines. Until the limits are known, these are all products.
 * @param {State} state
 * @returns {{ product: Product, left: number | null, isActive: boolean }[]}
 */
export function rowsOf(state) {
  const { program } = onSale(state.books);
  const shares = basketOf(state)?.shares ?? [];
  const [active, lines] = [activeProduct(state, shares), writtenLines(state)];
  /** @param {Product} product */
  const isShown = ({ id }) => shares.some(({ limit }) => covers(limit, id)) || id === active.id || state.choices.amounts[id];
  return program.products
    .filter((product) => shares.length === 0 || isShown(product))
    .map((product) => {
      const others = lines.filter((line) => line.product !== product.id);
      return {
        product,
        left: shares.length > 0 ? stepsLeft(program, shares, others, product) : null,
        isActive: product === active,
      };
    });
}

/**
 * What a verdict leaves of the first product whose line does not fit into it. Null: all fit.
 * @param {Program} program
 * @param {Line[]} lines
 * @param {Verdict} verdict
 */
export function shortfall(program, lines, { standings = [] }) {
  const shares = standings.map(({ limit, remaining }) => ({ limit, left: scaled(remaining, AMOUNT_DECIMALS) }));
  const products = lines.flatMap((line) => program.products.filter(({ id }) => id === line.product));
  const short = products.find((product) => {
    const others = lines.filter((line) => line.product !== product.id);
    return stepsIn(lines, product) > stepsLeft(program, shares, others, product);
  });
  return short ? { product: short.id, quantity: textOf(stepsLeft(program, shares, [], short), short.decimals) } : null;
}

/**
 * @param {State} state
 * @param {Line[]} lines
 */
const heldOf = ({ books }, lines) =>
  lines.flatMap((line) => {
    const product = productOf(books, line.product);
    const steps = Math.min(stepsIn([line], product), shelf(books, product.id).held);
    return steps > 0 ? [{ product: product.id, quantity: textOf(steps, product.decimals) }] : [];
  });
