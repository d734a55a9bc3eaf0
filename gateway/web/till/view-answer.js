// The answer for the customer at the counter, and the button that sells.

import { isAuthorised, onSale } from "./books.js";
import { msOf } from "./clock.js";
import { hasBasket, schemesOf, sell } from "./counter.js";
import { faultOf } from "./entry.js";
import { className, customerName, day, denialText, html, named, objectionText, productName, quantities, soldName, wordFor } from "./format.js";
import { objectionTo } from "./late.js";
import { CONFIRM_KEY, OVERRULE_KEY } from "./machine.js";
import { offerOf, ruleNow } from "./offer.js";
import { basketOf, sharesOf } from "./ration.js";
import { dispatch, till } from "./store.js";
import { basketOffered, basketSold, standings } from "./view-ration.js";
import { explain, words } from "./words.js";

/** @import { Offer } from "./offer.js" */
/** @import { Basket } from "./ration.js" */
/** @import { Customer, State, Verdict } from "./types.js" */

/** @typedef {{ colour?: string, headline: string, details?: unknown[], rest?: unknown }} Screen */

/** `CardUse` of the contract. */
const CARDS_REQUIRED = 2;

/** A larger ration is shown as a number only. */
const BOXES_MAX = 10;

/** By the colour of an answer, which not everybody can see. */
const symbols = {
  good: "M7 12.5l3.5 3.5 6.5-7.5",
  bad: "M8 8l8 8m0-8l-8 8",
  paper: "M8 6h5l3 3v9H8zm3 8h2",
  doubt: "M12 6v7m0 4v.1",
};

export function Answer() {
  const state = till.value;
  const offer = hasBasket(state) ? basketOf(state) : offerOf(state);
  const { colour = "", headline, details = [], rest } = screenOf(state, offer);
  const symbol = wordFor(symbols, offer?.isDoubtful ? "doubt" : colour);
  const who = state.customer ? holderOf(state, state.customer) : state.sold?.name && customerName(state.sold.name);
  const goods = state.sold ? soldName(state.sold) : productName(onSale(state.books).product);
  return html`<section class="answer ${colour} ${offer?.isDoubtful ? "doubt" : ""}">
    <h1 role="status">${symbol && html`<svg viewBox="0 0 24 24" aria-hidden="true"><path d=${symbol} /></svg>`}${headline}</h1>
    ${who && html`<p class="who">${[who, goods].filter(Boolean).join(" · ")}</p>`}
    ${details.filter(Boolean).map((detail) => html`<p>${detail}</p>`)}${rest}
  </section>`;
}

/**
 * The customer, with the class and the household that the ledger has, or else the card.
 * @param {State} state
 * @param {Customer} customer
 */
function holderOf({ books }, { reading: { name, card }, answer }) {
  const { holderClass, members = 0 } = ("verdict" in answer && answer.verdict.holderClass ? answer.verdict : card) ?? {};
  const hasClass = holderClass && onSale(books).program.classes?.length;
  const person = customerName("ending" in name ? { ending: name.ending } : name);
  const who = hasClass ? `${className(holderClass)} ${person}` : person;
  return members > 1 ? `${who} · ${words.ration.members(members)}` : who;
}

/**
 * @param {State} state
 * @param {Offer | Basket | null} offer
 * @returns {Screen}
 */
function screenOf(state, offer) {
  const { customer, sold, books } = state;
  if (books.isRevoked) return { colour: "bad", headline: words.cannotSell, details: [words.refusals.DEVICE_REVOKED] };
  const objection = sold && objectionTo(state, sold.requestId);
  if (objection) {
    const advice = isAuthorised(sold) ? words.late.enter : words.late.takeBack;
    return { colour: "bad", headline: words.late.stop, details: [objectionText(objection), advice] };
  }
  if (sold?.lines) return basketSold(sold);
  if (sold) {
    const details = [sold.isPaper && words.soldOnPaper, sold.tickets && words.ticketsUsed(sold.tickets)];
    return { colour: sold.isPaper ? "paper" : "good", headline: words.sold(sold.quantity), details };
  }
  if (!customer) return withoutCustomer(state);
  if (offer) return "lines" in offer ? basketOffered(state, customer, offer) : offered(state, customer, offer);
  const { answer, reading } = customer;
  if (answer.kind === "failed") return { colour: "bad", headline: words.notSold, details: [explain(answer.reason)] };
  if (answer.kind === "asking") {
    const goOn = html`<button class="go-on confirms" onClick=${() => dispatch(sell, { overrules: true })}>
      ${words.goOn}<kbd>${OVERRULE_KEY}</kbd></button>`;
    return { colour: "asking", headline: words.asking, details: [words.askingHint], rest: goOn };
  }
  if (!("verdict" in answer)) return { headline: words.checking };
  const { nextEligibleTime: next } = answer.verdict;
  const details = [next && words.nextTime(day(msOf(next))), !reading.checkDigitFits && words.readAgain];
  const limits = hasBasket(state) && standings(state, sharesOf(state, customer, answer.verdict));
  return { colour: "bad", headline: denialText(answer.verdict), details, rest: [limits, purchases(answer.verdict)] };
}

/**
 * @param {State} state
 * @returns {Screen}
 */
function withoutCustomer(state) {
  const fault = faultOf(state.entry, schemesOf(state));
  const hint = onSale(state.books).program.cards === CARDS_REQUIRED ? words.ration.howToScan : words.howToBegin;
  if (!fault || fault === "unended") return { headline: words.next, details: [fault ? words.ration.howToEnd : hint] };
  if (fault === "card") return { colour: "bad", headline: words.ration.notACard };
  if (fault === "check-digit") return { colour: "bad", headline: words.readAgain };
  if (fault === "hangul") return { headline: words.latinLetters };
  return { colour: "bad", headline: fault === "wrong" ? words.refusals.INVALID_CITIZEN_ID : words.incomplete };
}

/**
 * @param {State} state
 * @param {Customer} customer
 * @param {Offer} offer
 * @returns {Screen}
 */
function offered(state, { answer, reading, unsure }, offer) {
  const isPaper = answer.kind === "unanswered";
  const key = offer.isDoubtful ? OVERRULE_KEY : CONFIRM_KEY;
  const doubts = [
    offer.denial && words.reasons[offer.denial],
    !reading.checkDigitFits && !unsure && words.readAgain,
    offer.bought && (offer.wasToday ? words.boughtToday : words.boughtBefore)(offer.bought),
    offer.remaining === 0 && !offer.bought && (offer.toldAtMs ? words.reasons[1] : words.mayBuy(0)),
  ].filter(Boolean);
  const usual = isPaper ? words.unanswered : words.mayBuy(offer.remaining);
  const [headline, ...details] = offer.isDoubtful ? [...doubts, isPaper && usual] : [usual, ...doubts];
  const label = isPaper ? words.sellOnPaper : words.sell;
  return {
    colour: isPaper ? "paper" : "good",
    headline: String(headline),
    details: [
      ...details,
      offer.toldAtMs && words.recalled(day(offer.toldAtMs)),
      unsure ? words.mayBeRecorded : isPaper && !ruleNow(state) && words.ruleUnknown,
      state.entry.isEnded && words.notSoldYet(key),
    ],
    rest: html`${!unsure && !offer.isDoubtful && boxes(offer)}
      <button class="sell confirms" onClick=${() => dispatch(sell, { overrules: offer.isDoubtful })}>
        ${(offer.isDoubtful ? words.sellAnyway : label)(offer.quantity)}${!state.isInTask && html`<kbd>${key}</kbd>`}</button>`,
  };
}

/**
 * One box for each unit that the customer may have. Those of this sale are filled.
 * @param {Offer} offer
 */
function boxes({ remaining, quantity }) {
  if (remaining > BOXES_MAX) return null;
  const all = Array.from({ length: remaining }, (_, at) => html`<span class=${at < quantity ? "chosen" : ""}>${at + 1}</span>`);
  return html`<div class="boxes" aria-hidden="true">${all}</div>`;
}

/**
 * What the customer has bought, and where.
 * @param {Verdict} verdict
 */
function purchases(verdict) {
  const rows = verdict.purchases
    .filter((purchase) => !purchase.voidedAt)
    .map(({ soldAt, ownSite, siteType, quantity, lines = [] }) => {
      // Only Korea's types of sites have names of their own.
      const type = lines.length > 0 ? named("siteTypes", siteType) : wordFor(words.siteTypes, siteType);
      const what = lines.length > 0 ? quantities(lines, true) : words.units(quantity);
      return html`<li>${day(msOf(soldAt))} ${ownSite ? words.here : type} ${what}</li>`;
    });
  return html`<ul class="purchases">${rows}</ul>`;
}
