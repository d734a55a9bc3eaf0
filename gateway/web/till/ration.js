// What the till offers for a basket: the limits of the customer at the counter, and whether the basket fits them.
//
// The limits come from the ledger's answer, or else from today's rule and the card. Amounts are millionths of millionths of the
// program's unit, because a quantity and a weight have six decimals each.

import { linesOf, onSale, productOf, shelf, todayMs } from "./books.js";
import { msOf } from "./clock.js";
import { toldOf } from "./memory.js";
import { denialBy, limitOf, ruleNow, unseenSales } from "./offer.js";
import { readQuantity, scaled, stepsIn, summed, textOf } from "./quantity.js";

/** @import { Customer, Limit, Line, Product, Program, Remembered, State, Timestamp, Verdict } from "./types.js" */

export const AMOUNT_DECIMALS = 12;
const ONE = scaled("1", AMOUNT_DECIMALS);

/** `DenialReason` of the contract. */
const OVER_LIMIT = 1;
const ALREADY_VISITED = 3;
const ID_NOT_ACCEPTED = 9;

/** So many pieces are offered at once. Of a larger ration, the clerk enters how many. */
const PIECES_OFFERED_MAX = 10;
/** Products of one sale. */
const LINES_MAX = 6;

/**
 * A holder's share of one limit. A visit counts as one unit.
 * @typedef {object} Share
 * @property {Limit} limit
 * @property {number} fromMs
 * @property {bigint} allowed
 * @property {bigint} granted What the ledger would grant.
 * @property {bigint} left The same, less the sales of this till that the ledger has not counted.
 */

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
  if (!customer || books.isRevoked || !["yes", "unanswered"].includes(customer.answer.kind)) return null;
  if (customer.unsure) {
    // Its slip repeats the request, so that the ledger records only one of them.
    const { lines = [], orLess = false, held = [] } = customer.unsure;
    const flags = { isLifted: false, isGuessed: false, isEntitled: true, isDoubtful: false };
    return { lines, orLess, held, remaining: null, most: 0, shares: [], bought: [], denial: 0, fault: null, ...flags };
  }
  const { program } = onSale(books);
  const verdict = "verdict" in customer.answer ? customer.answer.verdict : undefined;
  const rule = ruleNow(state);
  const isKnown = Boolean(verdict || (rule && !rule.closed));
  const isLifted = program.exceptions?.some((it) => it.ground === choices.exception && it.liftsLimits) ?? false;
  const shares = sharesOf(state, customer, verdict);
  const product = activeProduct(state, shares);
  const others = writtenLines(state).filter((line) => line.product !== product.id);
  const largest = rule?.largestSale ? BigInt(rule.largestSale) * ONE : null;
  const remaining = isKnown ? stepsLeft(program, shares, others, product) : null;
  const room = largest === null ? Infinity : Number((largest - counted(program, others)) / stepOf(product));
  const most = Math.max(0, Math.min(remaining ?? 0, room));
  const { lines, orLess, fault } = chosenLines(state, product, isLifted ? 0 : most);

  const products = lines.length > 0 ? lines.map((line) => line.product) : [product.id];
  const isEntitled = !isKnown || products.every((id) => shares.some(({ limit }) => covers(limit, id)));
  /** @param {"granted" | "left"} rest */
  const isBeyond = (rest) => !isEntitled || (!isLifted && shares.some((it) => counted(program, lines, it.limit) > it[rest]));
  const isUsedUp = isBeyond("left") || (!isLifted && lines.length === 0 && remaining === 0);
  const hasNoVisit = !isLifted && shares.some(({ limit, left }) => limit.sales > 0 && left < ONE);
  const ofRule = !verdict && rule ? denialBy(rule, state, customer.reading) : 0;
  const isBlocked = !verdict && customer.memory?.told?.isBlocked;
  const denial = (isBlocked && ID_NOT_ACCEPTED) || ofRule || (hasNoVisit ? ALREADY_VISITED : isUsedUp ? OVER_LIMIT : 0);
  const isTooLarge = largest !== null && counted(program, lines) > largest;
  const dependsOnHolder = rule?.limits?.some(({ limit }) => limit.classes.length > 0 || limit.perMember) ?? false;
  return {
    lines,
    orLess,
    held: choices.hasTicket ? heldOf(state, lines) : [],
    remaining,
    most,
    shares,
    bought: summed(unseenSales(state, customer, verdict, earliestMs(shares)).flatMap(linesOf)),
    isLifted,
    isGuessed: !verdict && !holderOf(customer) && dependsOnHolder,
    toldAtMs: verdict ? undefined : customer.memory?.told?.atMs,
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
 * The limits of the customer, and what is left of each.
 * @param {State} state
 * @param {Customer} customer
 * @param {Verdict | undefined} verdict
 * @returns {Share[]}
 */
export function sharesOf(state, customer, verdict) {
  const { program } = onSale(state.books);
  /** @param {Timestamp | undefined} start */
  const fromMs = (start) => (start ? msOf(start) : todayMs(state));
  const known = verdict
    ? (verdict.standings ?? []).map(({ limit, windowStart, allowed, remaining }) => {
        const amounts = { allowed: scaled(allowed, AMOUNT_DECIMALS), granted: scaled(remaining, AMOUNT_DECIMALS) };
        return { limit, fromMs: fromMs(windowStart), ...amounts };
      })
    : limitsOf(state, customer).map(({ limit, windowStart }) => {
        const members = limit.perMember ? (holderOf(customer)?.members ?? 1) : 1;
        const allowed = scaled(limit.amount || String(limit.sales), AMOUNT_DECIMALS) * BigInt(members);
        return { limit, fromMs: fromMs(windowStart), allowed, granted: allowed };
      });
  const told = verdict ? undefined : customer.memory?.told;
  return known.map((share) => {
    /** @param {Remembered[]} sales */
    const sum = (sales) => sales.reduce((all, sale) => all + counted(program, linesOf(sale), share.limit), 0n);
    const then = toldOf(told, share.limit, { fromMs: share.fromMs, nowMs: state.nowMs });
    // What other tills had left of it: the answer has counted some of this till's sales, which are taken off again below.
    const own = sum(told?.counted.filter((sale) => sale.soldAtMs >= share.fromMs) ?? []);
    const most = then === undefined ? share.granted : scaled(then, AMOUNT_DECIMALS) + own;
    const elsewhere = less(share.granted, most);
    return { ...share, left: less(share.granted, elsewhere + sum(unseenSales(state, customer, verdict, share.fromMs))) };
  });
}

/** @type {(amount: bigint, taken: bigint) => bigint} */
export const less = (amount, taken) => (taken > amount ? 0n : amount - taken);

/**
 * The class and the household by the ledger's answer, or else by its last one, or else by the card.
 * @param {Customer} customer
 */
export const holderOf = ({ answer, memory, reading }) =>
  ["verdict" in answer ? answer.verdict : undefined, memory?.told].find((it) => it?.holderClass) ?? reading.card;

/**
 * The limits of today's rule for the customer's class. If that is not known, those of all classes apply.
 * @param {State} state
 * @param {Customer} customer
 * @returns {{ limit: Limit, windowStart?: Timestamp }[]}
 */
function limitsOf(state, customer) {
  const rule = ruleNow(state);
  if (!rule || rule.closed) return [];
  const [{ reading }, holderClass] = [customer, holderOf(customer)?.holderClass];
  if (rule.limits?.length) {
    return rule.limits.filter(({ limit: { classes } }) => !holderClass || classes.length === 0 || classes.includes(holderClass));
  }
  const amount = { amount: String(limitOf(state, reading)), sales: 0, classes: [], products: [], perMember: false };
  const limits = rule.singleVisit ? [amount, { ...amount, amount: "", sales: 1 }] : [amount];
  return limits.map((limit) => ({ limit, windowStart: rule.windowStart }));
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

/** @param {Share[]} shares */
const earliestMs = (shares) => (shares.length > 0 ? Math.min(...shares.map((share) => share.fromMs)) : undefined);

/**
 * Whether a limit is an amount towards which the product counts.
 * @param {Limit} limit
 * @param {string} product
 */
const covers = ({ sales, products }, product) => sales === 0 && (products.length === 0 || products.includes(product));

/**
 * What one step of a product counts.
 * @param {Product} product
 */
const stepOf = ({ weight, decimals = 0 }) => scaled(weight || "1", AMOUNT_DECIMALS - decimals);

/**
 * What the lines of one sale count, in all or towards a limit.
 * @param {Program} program
 * @param {Line[]} lines
 * @param {Limit} [limit]
 * @returns {bigint}
 */
export function counted(program, lines, limit) {
  if (limit?.sales) return counted(program, lines) > 0n ? ONE : 0n;
  const products = program.products.filter((product) => !limit || covers(limit, product.id));
  return products.reduce((sum, product) => sum + BigInt(stepsIn(lines, product)) * stepOf(product), 0n);
}

/**
 * @param {Program} program
 * @param {Pick<Share, "limit" | "left">[]} shares
 * @param {Line[]} others
 * @param {Product} product
 */
function stepsLeft(program, shares, others, product) {
  const amounts = shares.filter(({ limit }) => covers(limit, product.id));
  if (amounts.length === 0 || shares.some(({ limit, left }) => limit.sales > 0 && left < ONE)) return 0;
  const steps = amounts.map(({ limit, left }) => Number((left - counted(program, others, limit)) / stepOf(product)));
  return Math.max(0, Math.min(...steps));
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
