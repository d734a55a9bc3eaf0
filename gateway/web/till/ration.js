// What the till offers: the limits of the customer at the counter, and whether the basket fits them.
//
// Under a program that takes no lines, the basket has one line, whose quantity the clerk chooses with + and −.

import { heldBy, linesOf, onSale, productOf, shelf, takesLines } from "./books.js";
import { decide, isPeriodInDoubt } from "./offline-rule.js";
import { readQuantity, scaled, stepsIn, summed, textOf } from "./quantity.js";
import { limitOf, mistypedIds, ruleNow } from "./rule.js";
import { AMOUNT_DECIMALS, covers, holderOf, isForAll, salesIn, sharesOf, standingsOf, stepsLeft } from "./shares.js";

/** @import { Share } from "./shares.js" */
/** @import { Limit, Line, Product, Program, State, Verdict } from "./types.js" */

/** So many pieces are offered at once. Of a larger ration, the clerk enters how many. */
const PIECES_OFFERED_MAX = 10;
/** Products of one sale. */
const LINES_MAX = 6;
/** Units that + can choose if the rule is not known. */
const UNITS_WITHOUT_RULE_MAX = 99;

/**
 * @typedef {object} Basket
 * @property {Line[]} lines
 * @property {boolean} orLess The line is the most that may be handed over.
 * @property {Line[]} held What it takes from the stock that is held for tickets.
 * @property {number | null} remaining Steps of the active product that fit beside the other lines. Null: no rule is known.
 * @property {number} most Those of them that one sale may have.
 * @property {Share[]} shares
 * @property {boolean} [isKnown] The shares come from the ledger or from today's rule, and not from a limit that was seen earlier.
 * @property {Line[]} bought What was bought here that the ledger has not counted.
 * @property {boolean} isLifted An exception lifts the limits.
 * @property {boolean} isGuessed The limits depend on a class or a household that the till does not know.
 * @property {number} [toldAtMs] When the ledger gave the earlier answer that the limits allow for.
 * @property {boolean} isEntitled Some amount covers each product.
 * @property {number} denial Why the rule denies the sale, as far as the till knows. 0: it does not.
 * @property {string | null} fault What the clerk must change before anything can be sold.
 * @property {boolean} [needsDate] Only the machine's clock shows that a new ration is due.
 * @property {boolean} isDoubtful The clerk must overrule the till to sell.
 */

/**
 * Whether the customer at the counter can be offered anything. A suspended site sells nothing on a slip, and a slip has no ID that the
 * ledger would refuse: only Korean numbers can be right without a matching check digit.
 * @param {State} state
 */
export function mayOffer(state) {
  const { customer, books } = state;
  const mayWriteSlip = () => !books.isSuspended && mistypedIds(state).every((id) => id.scheme === "KR-RRN");
  return !books.isRevoked && (customer?.answer.kind === "yes" || (customer?.answer.kind === "unanswered" && mayWriteSlip()));
}

/**
 * Null: nothing can be sold.
 * @param {State} state
 * @returns {Basket | null}
 */
export function basketOf(state) {
  const { customer, choices } = state;
  if (!customer || !mayOffer(state)) return null;
  if (customer.unsure) {
    // Its slip repeats the request, so that the ledger records only one of them.
    const [lines, held, orLess] = [linesOf(customer.unsure), heldBy(customer.unsure), customer.unsure.orLess === true];
    const flags = { isLifted: false, isGuessed: false, isEntitled: true, isDoubtful: false };
    return { lines, orLess, held, remaining: null, most: 0, shares: [], bought: [], denial: 0, fault: null, ...flags };
  }
  const [hasVerdict, rule] = ["verdict" in customer.answer, ruleNow(state)];
  const product = activeProduct(state, sharesOf(state, customer));
  const written = { product, exception: choices.exception, lines: writtenLines(state), orLess: false };
  const first = decide(written, state, customer);
  const { takesAll, fault } = formOf(state, product, first.isLifted ? 0 : first.most);
  const decision = takesAll ? decide({ ...written, orLess: true }, state, customer) : first;
  const { shares, remaining, most, denial, isLifted, isEntitled } = decision;
  const toldAtMs = shares.find((share) => share.toldAtMs)?.toldAtMs;
  const isKnown = hasVerdict || Boolean(toldAtMs || (rule && !rule.closed));
  const onShelf = onSale(state.books);
  const lines = takesLines(onShelf.program)
    ? decision.lines
    : [{ product: onShelf.product.id, quantity: String(units(state, { most, isKnown }).quantity) }];
  const needsDate = denial === 0 && isPeriodInDoubt({ lines, isLifted }, state, customer);
  return {
    lines,
    orLess: takesAll && Boolean(product.decimals),
    held: choices.hasTicket ? heldOf(state, lines) : [],
    remaining,
    most,
    shares,
    isKnown,
    bought: summed(salesIn(shares).flatMap(linesOf)),
    isLifted,
    isGuessed: !hasVerdict && !decision.isRefused && !holderOf(customer) && !(rule?.limits ?? []).every(isForAll),
    toldAtMs,
    isEntitled,
    denial,
    fault: fault ?? (hasVerdict && decision.isBeyondAnswer ? "beyondRation" : decision.isTooLarge ? "tooLarge" : null),
    needsDate,
    isDoubtful: needsDate || denial !== 0 || mistypedIds(state).length > 0,
  };
}

/**
 * Under a program that takes no lines: the quantity on the screen, and the largest that + can choose.
 * @param {State} state
 * @param {Pick<Basket, "most" | "isKnown"> | null} basket Null: there is no answer yet.
 */
export function units(state, basket) {
  const { customer, choices } = state;
  if (customer?.unsure) return { quantity: customer.unsure.quantity, most: customer.unsure.quantity };
  const largest = ruleNow(state)?.largestSale || UNITS_WITHOUT_RULE_MAX;
  const verdict = customer?.answer.kind === "yes" ? customer.answer.verdict : undefined;
  // If nothing fits, a clerk who overrules the till sells the usual ration.
  const usual = Math.max(1, Math.min(basket?.most || (verdict?.remaining ?? limitOf(state, customer?.reading)), largest));
  const most = basket?.isKnown ? usual : largest;
  return { quantity: Math.min(choices.quantity ?? usual, most), most };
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
 * What is wrong with the fields. Without any quantity, the sale takes all that fits: a few pieces, or what is measured afterwards.
 * @param {State} state
 * @param {Product} product the active one
 * @param {number} most steps that fit
 * @returns {{ takesAll: boolean, fault: string | null }}
 */
function formOf(state, product, most) {
  const { books, choices, decimalMark } = state;
  const { program } = onSale(books);
  if (!takesLines(program)) return { takesAll: false, fault: null };
  const written = program.products
    .filter(({ id }) => choices.amounts[id]?.trim())
    .map((it) => readQuantity(choices.amounts[it.id], it, decimalMark));
  const wrong = written.find((steps) => typeof steps === "string" || steps < 0);
  if (wrong) return { takesAll: false, fault: typeof wrong === "string" ? wrong : "quantity" };
  const { length } = writtenLines(state);
  if (length > 0) return { takesAll: false, fault: length > LINES_MAX ? "tooManyLines" : null };
  const takesAll = written.length === 0 && most > 0 && (Boolean(product.decimals) || most <= PIECES_OFFERED_MAX);
  return { takesAll, fault: takesAll ? null : "noQuantity" };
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
 * @returns {{ product: Product, left: number | null, isShared: boolean, isActive: boolean }[]}
 */
export function rowsOf(state) {
  const { program } = onSale(state.books);
  const shares = basketOf(state)?.shares ?? [];
  const [active, lines] = [activeProduct(state, shares), writtenLines(state)];
  /** @param {Product} product */
  const isShown = ({ id }) => shares.some(({ limit }) => covers(limit, id)) || id === active.id || state.choices.amounts[id];
  const shown = program.products.filter((product) => shares.length === 0 || isShown(product));
  return shown.map((product) => {
    const others = lines.filter((line) => line.product !== product.id);
    /** @param {Product} other */
    const sharesWith = (other) =>
      other !== product && shares.some(({ limit }) => covers(limit, product.id) && covers(limit, other.id));
    return {
      product,
      left: shares.length > 0 ? stepsLeft(program, shares, others, product) : null,
      isShared: shown.some(sharesWith),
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
export function shortfall(program, lines, verdict) {
  const shares = standingsOf(verdict).map(({ limit, remaining }) => ({ limit, left: scaled(remaining, AMOUNT_DECIMALS) }));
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
