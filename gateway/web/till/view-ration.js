// The answer for a basket: what is available, the button that sells, and how each limit stands.

import { onSale, productOf } from "./books.js";
import { hasBasket, sell } from "./counter.js";
import { amount, day, denialText, html, measured, named, productName, quantities } from "./format.js";
import { CONFIRM_KEY, OVERRULE_KEY } from "./machine.js";
import { textOf } from "./quantity.js";
import { rowsOf, shareLimits } from "./ration.js";
import { mistypedIds, ruleNow } from "./rule.js";
import { AMOUNT_DECIMALS } from "./shares.js";
import { dispatch } from "./store.js";
import { fitted } from "./view-basket.js";
import { words } from "./words.js";

/** @import { Basket } from "./ration.js" */
/** @import { Share } from "./shares.js" */
/** @import { Customer, Limit, Program, State } from "./types.js" */
/** @import { Screen } from "./view-answer.js" */

/** `DenialReason` and `DenialDetail` of the contract. */
const OVER_LIMIT = 1;
const SITE_NOT_ALLOWED = 5;
const ID_NOT_ACCEPTED = 9;
const NOT_ENTITLED = 1;
const CARD_NOT_VALID = 2;
const NOT_OWN_SITE = 3;

/** What is left of a limit is shown to a thousandth, rounded down. */
const SHOWN_DECIMALS = 3;

/**
 * Asks the clerk to read an ID again, if its check digit does not match.
 * @param {State} state
 */
export function readAgain(state) {
  const [id] = mistypedIds(state);
  return id && (id === state.customer?.id ? words.readAgain : `${words.buyerId}: ${words.readAgain}`);
}

/**
 * @param {State} state
 * @param {Customer} customer
 * @param {Basket} basket
 * @returns {Screen}
 */
export function basketOffered(state, { answer, unsure, memory }, basket) {
  const { remaining, most, denial, fault, bought } = basket;
  const isPaper = answer.kind === "unanswered";
  const rows = rowsOf(state);
  const { product } = rows.filter((row) => row.isActive)[0];
  // One figure can stand for the visit only if all its products have the same ration.
  const isOneRation = rows.every((row) => shareLimits(basket.shares, row.product, product) && row.left === remaining);
  const figure = isOneRation ? words.ration.available(measured(most, product)) : words.visit.mayBuy;
  const available = remaining === null ? null : figure;
  const { exception } = state.choices;
  const known = basket.toldAtMs ? words.recalled(day(basket.toldAtMs)) : words.ration.onlyThisTill;
  const asked = rows.filter((row) => row.isActive || basket.lines.some((line) => line.product === row.product.id));
  const isBeyond = denial === OVER_LIMIT && asked.some((row) => row.left);
  const detail = {
    [ID_NOT_ACCEPTED]: CARD_NOT_VALID,
    [SITE_NOT_ALLOWED]: memory?.told?.isElsewhere ? NOT_OWN_SITE : 0,
    [OVER_LIMIT]: basket.isEntitled ? 0 : NOT_ENTITLED,
  }[denial];
  const [headline, ...details] = [
    isBeyond ? words.ration.beyondRation : denial && denialText({ reason: denial, detail }),
    basket.needsDate && words.checkDate(day(state.nowMs)),
    !unsure && readAgain(state),
    basket.isLifted && words.ration.lifted,
    (!denial || (isBeyond && isOneRation)) && !basket.isLifted && available,
    exception && `${words.ration.exception}: ${named("grounds", exception) ?? exception}`,
    isPaper && [words.unanswered, available && known].filter(Boolean).join(". "),
    bought.length > 0 && words.ration.hasBought(quantities(bought)),
    basket.isGuessed && words.ration.holderUnknown,
    unsure ? words.mayBeRecorded : isPaper && !ruleNow(state) && words.ruleUnknown,
    // The Enter of a scanner must not look like a sale. In a field for a quantity, Enter has another use.
    !hasBasket(state) && state.entry.isEnded && html`<span class="keys">${words.notSoldYet(keyOf(basket))}</span>`,
  ].filter(Boolean);
  const problem = fault && words.problems[fault];
  const main = problem ? html`<p class="main fault" style=${fitted(problem)}>${problem}</p>` : button(state, basket, isPaper);
  // Neither guessed limits nor those of a refused holder are the customer's ration.
  const isRation = basket.isKnown && !basket.isGuessed && basket.shares.every((share) => share.allowed > 0n);
  const below = isRation && standings(state, basket.shares);
  return { colour: isPaper ? "paper" : "good", headline, details, main, below };
}

/** @param {{ isDoubtful: boolean }} basket */
const keyOf = ({ isDoubtful }) => (isDoubtful ? OVERRULE_KEY : CONFIRM_KEY);

/**
 * @param {State} state
 * @param {Basket} basket
 * @param {boolean} isPaper
 */
function button(state, { lines, orLess, isDoubtful }, isPaper) {
  const { books, isInTask } = state;
  // The quantities of several lines have their names.
  const isUnnamed = lines.length === 1 && onSale(books).program.products.length > 1;
  const name = isUnnamed ? ` · ${productName(productOf(books, lines[0].product))}` : "";
  const { ration } = words;
  const usual = orLess ? ration.authorise : isPaper ? ration.sellOnPaper : ration.sell;
  const label = isDoubtful ? (orLess ? ration.authoriseAnyway : ration.sellAnyway) : usual;
  const text = label(quantities(lines)) + name;
  return html`<button class="main sell confirms" key="sell" style=${fitted(text)}
    onClick=${() => dispatch(sell, { overrules: isDoubtful })}>
    ${text}${!isInTask && html`<kbd>${keyOf({ isDoubtful })}</kbd>`}</button>`;
}

/**
 * An amount of a limit, in the unit of its products if they share one and have no weights, or else in the program's.
 * @param {bigint} counted
 * @param {Limit | undefined} limit
 * @param {Program | undefined} program
 */
export function inUnit(counted, limit, program) {
  const covered = program?.products.filter(({ id }) => !limit?.products.length || limit.products.includes(id)) ?? [];
  const isShared = covered.every(({ unit, weight }) => unit === covered[0].unit && Number(weight || 1) === 1);
  const unit = (isShared && covered[0]?.unit) || program?.unit;
  const text = textOf(counted / 10n ** BigInt(AMOUNT_DECIMALS - SHOWN_DECIMALS), SHOWN_DECIMALS);
  return limit?.sales ? words.ration.visits(text) : amount(text, unit);
}

/**
 * @param {State} state
 * @param {Share[]} shares
 */
export function standings({ books }, shares) {
  const { program } = onSale(books);
  const rows = shares.map(({ limit, allowed, left, fromMs }) => {
    const products = limit.products.map((id) => productName(productOf(books, id))).join(" + ");
    const standing = words.ration.standing(inUnit(left, limit, program), inUnit(allowed, limit, program));
    return html`<li>${[products, standing, fromMs && words.ration.since(day(fromMs))].filter(Boolean).join(" · ")}
      <progress aria-hidden="true" max="100" value=${allowed ? Number((left * 100n) / allowed) : 0} /></li>`;
  });
  return html`<ul class="standings">${rows}</ul>`;
}
