// What the till offers to the customer at the counter under a program in the older form, which has whole units of one product.

import { onSale, shelf, sumOfUnits, todayMs } from "./books.js";
import { decide, isPeriodInDoubt } from "./offline-rule.js";
import { denialBy, limitOf, mistypedIds, ruleNow } from "./rule.js";
import { salesIn, since } from "./shares.js";

/** @import { State } from "./types.js" */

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
 * @property {number} [toldAtMs] When the ledger gave the earlier answer that the offer allows for.
 * @property {number} denial Why the rule denies the sale although the ledger was not asked. 0: it does not.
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
 * @returns {Offer | null}
 */
export function offerOf(state) {
  const { customer, choices, books } = state;
  if (!customer || !mayOffer(state)) return null;
  if (customer.unsure) {
    // Its slip repeats the request, so that the ledger records only one of them.
    const { quantity, tickets = 0 } = customer.unsure;
    return { quantity, most: quantity, remaining: quantity, tickets, bought: 0, wasToday: true, denial: 0, isDoubtful: false };
  }
  const verdict = "verdict" in customer.answer ? customer.answer.verdict : undefined;
  const rule = ruleNow(state);
  const allowed = verdict?.remaining ?? limitOf(state, customer.reading);
  const { product } = onSale(books);
  const { shares, remaining: left } = decide({ product, lines: [], orLess: false, exception: "" }, state, customer);
  const sales = salesIn(shares);
  // The figure of a verdict has no visits, so a waiting slip must use up the only one here.
  const remaining = verdict && rule?.singleVisit && sales.length > 0 ? 0 : (left ?? 0);
  const denial = !verdict && rule ? denialBy(rule, state, customer.reading) : 0;
  const usual = Math.max(1, Math.min(remaining || allowed, largestSale(state)));
  const most = verdict || (rule && !rule.closed) || shares.some((it) => it.toldAtMs) ? usual : UNITS_WITHOUT_RULE_MAX;
  const quantity = Math.min(choices.quantity ?? usual, most);
  const lines = [{ product: product.id, quantity: String(quantity) }];
  const needsDate = remaining > 0 && denial === 0 && isPeriodInDoubt({ lines, isLifted: false }, state, customer);
  return {
    quantity,
    most,
    remaining,
    tickets: choices.hasTicket ? Math.min(quantity, shelf(books, product.id).held) : 0,
    bought: sumOfUnits(sales),
    wasToday: since(state, sales, todayMs(state)).length === sales.length,
    toldAtMs: shares.find((it) => it.toldAtMs)?.toldAtMs,
    denial,
    needsDate,
    isDoubtful: needsDate || remaining === 0 || denial !== 0 || mistypedIds(state).length > 0,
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
