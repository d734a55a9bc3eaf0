// The answer for the customer at the counter, and the button that sells.

import { onSale } from "./books.js";
import { msOf } from "./clock.js";
import { schemesOf, sell } from "./counter.js";
import { faultOf } from "./entry.js";
import { day, html, productName, soldName, wordFor } from "./format.js";
import { CONFIRM_KEY, OVERRULE_KEY } from "./machine.js";
import { offerOf, ruleNow } from "./offer.js";
import { dispatch, till } from "./store.js";
import { explain, words } from "./words.js";

/** @import { Offer } from "./offer.js" */
/** @import { Customer, State, Verdict } from "./types.js" */

/** @typedef {{ colour?: string, headline: string, details?: unknown[], rest?: unknown }} Screen */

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
  const offer = offerOf(state);
  const { colour = "", headline, details = [], rest } = screenOf(state, offer);
  const symbol = wordFor(symbols, offer?.isDoubtful ? "doubt" : colour);
  const who = state.customer?.reading.name ?? state.sold?.name;
  const goods = state.sold ? soldName(state.sold) : productName(onSale(state.books).product);
  return html`<section class="answer ${colour} ${offer?.isDoubtful ? "doubt" : ""}">
    <h1 role="status">${symbol && html`<svg viewBox="0 0 24 24" aria-hidden="true"><path d=${symbol} /></svg>`}${headline}</h1>
    ${who && html`<p class="who">${words.customer(who)} · ${goods}</p>`}
    ${details.filter(Boolean).map((detail) => html`<p>${detail}</p>`)}${rest}
  </section>`;
}

/**
 * @param {State} state
 * @param {Offer | null} offer
 * @returns {Screen}
 */
function screenOf(state, offer) {
  const { customer, sold, books } = state;
  if (books.isRevoked) return { colour: "bad", headline: words.cannotSell, details: [words.refusals.DEVICE_REVOKED] };
  if (sold) {
    const details = [sold.isPaper && words.soldOnPaper, sold.tickets && words.ticketsUsed(sold.tickets)];
    return { colour: sold.isPaper ? "paper" : "good", headline: words.sold(sold.quantity), details };
  }
  if (!customer) return withoutCustomer(state);
  if (offer) return offered(state, customer, offer);
  const { answer, reading } = customer;
  if (answer.kind === "failed") return { colour: "bad", headline: words.notSold, details: [explain(answer.reason)] };
  if (!("verdict" in answer)) return { headline: words.checking };
  const { reason, nextEligibleTime: next } = answer.verdict;
  const details = [next && words.nextTime(day(msOf(next))), !reading.checkDigitFits && words.readAgain];
  return { colour: "bad", headline: words.reasons[reason], details, rest: purchases(answer.verdict) };
}

/**
 * @param {State} state
 * @returns {Screen}
 */
function withoutCustomer(state) {
  const fault = faultOf(state.entry, schemesOf(state));
  if (!fault) return { headline: words.next, details: [words.howToBegin] };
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
    offer.remaining === 0 && !offer.bought && words.mayBuy(0),
  ].filter(Boolean);
  const usual = isPaper ? words.unanswered : words.mayBuy(offer.remaining);
  const [headline, ...details] = offer.isDoubtful ? [...doubts, isPaper && usual] : [usual, ...doubts];
  const label = isPaper ? words.sellOnPaper : words.sell;
  return {
    colour: isPaper ? "paper" : "good",
    headline: String(headline),
    details: [
      ...details,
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
    .map(({ soldAt, ownSite, siteType, quantity }) => {
      const where = ownSite ? words.here : wordFor(words.siteTypes, siteType);
      return html`<li>${day(msOf(soldAt))} ${where} ${words.units(quantity)}</li>`;
    });
  return html`<ul class="purchases">${rows}</ul>`;
}
