// The answer for a basket: what is available, the button that sells, and how each limit stands.

import { isAuthorised, onSale, productOf } from "./books.js";
import { sell } from "./counter.js";
import { amount, day, denialText, html, measured, productName, quantities, soldQuantity } from "./format.js";
import { CONFIRM_KEY, OVERRULE_KEY } from "./machine.js";
import { ruleNow } from "./offer.js";
import { textOf } from "./quantity.js";
import { AMOUNT_DECIMALS } from "./ration.js";
import { dispatch } from "./store.js";
import { words } from "./words.js";

/** @import { Basket, Share } from "./ration.js" */
/** @import { Customer, Sale, State } from "./types.js" */
/** @import { Screen } from "./view-answer.js" */

/** `DenialReason` and `DenialDetail` of the contract. */
const OVER_LIMIT = 1;
const ID_NOT_ACCEPTED = 9;
const NOT_ENTITLED = 1;
const CARD_NOT_VALID = 2;

/** What is left of a limit is shown to a thousandth, rounded down. */
const SHOWN_DECIMALS = 3;

/**
 * @param {Sale} sale
 * @returns {Screen}
 */
export function basketSold(sale) {
  const colour = sale.isPaper ? "paper" : "good";
  if (isAuthorised(sale)) return { colour, headline: words.ration.authorised(soldQuantity(sale)) };
  return {
    colour,
    headline: words.ration.sold(soldQuantity(sale)),
    details: [sale.isPaper && !sale.isRaised && words.soldOnPaper],
  };
}

/**
 * @param {State} state
 * @param {Customer} customer
 * @param {Basket} basket
 * @returns {Screen}
 */
export function basketOffered(state, { answer, reading, unsure }, basket) {
  const { remaining, denial, fault, bought } = basket;
  const isPaper = answer.kind === "unanswered";
  const available = remaining === null ? null : words.ration.available(measured(remaining, onSale(state.books).product));
  const known = basket.toldAtMs ? words.recalled(day(basket.toldAtMs)) : words.ration.onlyThisTill;
  const isBeyond = denial === OVER_LIMIT && Boolean(remaining);
  const detail = denial === ID_NOT_ACCEPTED ? CARD_NOT_VALID : denial === OVER_LIMIT && !basket.isEntitled ? NOT_ENTITLED : 0;
  const [headline, ...details] = [
    isBeyond ? words.ration.beyondRation : denial && denialText({ reason: denial, detail }),
    !reading.checkDigitFits && !unsure && words.readAgain,
    basket.isLifted && words.ration.lifted,
    (!denial || isBeyond) && available,
    isPaper && [words.unanswered, available && known].filter(Boolean).join(". "),
    bought.length > 0 && words.ration.hasBought(quantities(bought)),
    basket.isGuessed && words.ration.classUnknown,
    unsure ? words.mayBeRecorded : isPaper && !ruleNow(state) && words.ruleUnknown,
  ].filter(Boolean);
  const action = fault ? html`<p class="fault">${words.problems[fault]}</p>` : button(state, basket, isPaper);
  return { colour: isPaper ? "paper" : "good", headline, details, rest: [action, standings(state, basket.shares)] };
}

/**
 * @param {State} state
 * @param {Basket} basket
 * @param {boolean} isPaper
 */
function button({ isInTask }, { lines, orLess, isDoubtful }, isPaper) {
  const { ration } = words;
  const usual = orLess ? ration.authorise : isPaper ? ration.sellOnPaper : ration.sell;
  const label = isDoubtful ? (orLess ? ration.authoriseAnyway : ration.sellAnyway) : usual;
  return html`<button class="sell confirms" onClick=${() => dispatch(sell, { overrules: isDoubtful })}>
    ${label(quantities(lines))}${!isInTask && html`<kbd>${isDoubtful ? OVERRULE_KEY : CONFIRM_KEY}</kbd>`}</button>`;
}

/**
 * @param {State} state
 * @param {Share[]} shares
 */
export function standings({ books }, shares) {
  /** @param {bigint} counted */
  const text = (counted) => textOf(counted / 10n ** BigInt(AMOUNT_DECIMALS - SHOWN_DECIMALS), SHOWN_DECIMALS);
  const rows = shares.map(({ limit, allowed, left, fromMs }) => {
    /** @param {bigint} counted */
    const inUnit = (counted) =>
      limit.sales ? words.ration.visits(text(counted)) : amount(text(counted), onSale(books).program.unit);
    const products = limit.products.map((id) => productName(productOf(books, id))).join(" + ");
    const parts = [products, words.ration.standing(inUnit(left), inUnit(allowed)), words.ration.since(day(fromMs))];
    return html`<li>${parts.filter(Boolean).join(" · ")}
      <progress aria-hidden="true" max="100" value=${allowed ? Number((left * 100n) / allowed) : 0} /></li>`;
  });
  return html`<ul class="standings">${rows}</ul>`;
}
