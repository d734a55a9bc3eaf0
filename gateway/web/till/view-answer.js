// The answer for the customer at the counter, and the button that sells.

import { isAuthorised, isSold, onSale } from "./books.js";
import { msOf } from "./clock.js";
import { hasBasket, isDecided, isScreen, saleOnScreen, schemesOf, sell, takesQuantities } from "./counter.js";
import { faultOf } from "./entry.js";
import * as format from "./format.js";
import { objectionTo } from "./late.js";
import { OVERRULE_KEY, pressed } from "./machine.js";
import { basketOf, rowsOf } from "./ration.js";
import { holderOf, sharesOf } from "./shares.js";
import { dispatch, till } from "./store.js";
import { undoAsked } from "./tasks.js";
import { Exception, Pad, Products } from "./view-basket.js";
import { basketOffered, readAgain, standings } from "./view-ration.js";
import { isRecent, settlement } from "./view-settle.js";
import { CloseShiftButton, Closing, PrintButton, Receipt } from "./view-sheet.js";
import { Statement } from "./view-statement.js";
import { explain, words } from "./words.js";

const { className, customerName, day, denialText, html, named, productName, quantities, soldQuantity, wordFor } = format;

/** @import { Customer, Sale, State, Verdict } from "./types.js" */

/**
 * @typedef {object} Screen
 * @property {string} [colour]
 * @property {boolean} [isOffer] Nothing is recorded yet, so the screen must not look like permission to hand over.
 * @property {boolean} [isDoubtful]
 * @property {string} headline
 * @property {unknown} [who]
 * @property {unknown[]} [details]
 * @property {unknown} [rest]
 * @property {unknown} [main] The one button that ends this screen. It is always in view.
 * @property {unknown} [below] What a small screen has no room for.
 */

/** `CardUse` and `DenialDetail` of the contract. */
const CARDS_REQUIRED = 2;
const NOT_ENTITLED = 1;
const NOT_OWN_SITE = 3;

/** By the colour of an answer, which not everybody can see. */
const symbols = {
  good: "M7 12.5l3.5 3.5 6.5-7.5",
  bad: "M8 8l8 8m0-8l-8 8",
  paper: "M8 6h5l3 3v9H8zm3 8h2",
  doubt: "M12 6v7m0 4v.1",
  resumed: "M9 9.5a3 3 0 1 1 4.5 2.6c-1 .6-1.5 1-1.5 1.9m0 3.5v.1",
};

/** The task whose screen was last brought into view. On a phone, the buttons that open one are further down. */
let shown = "";

/** @param {HTMLElement | null} section */
function bringIntoView(section) {
  const { task } = till.value;
  const name = isScreen(task) ? `${task?.kind} ${task?.sale?.requestId}` : "";
  if (section && name && name !== shown) queueMicrotask(() => scrollTo(0, 0));
  if (section) shown = name;
}

export function Answer() {
  const { colour = "", isOffer, isDoubtful, headline, who, details = [], rest, main, below } = screenOf(till.value);
  const look = isDoubtful ? "doubt" : isOffer ? "offer" : "";
  const symbol = wordFor(symbols, look || colour);
  const hasFields = takesQuantities(till.value) && !isInterrupted(till.value);
  const hasDecimals = hasFields && rowsOf(till.value).some(({ product, isActive }) => isActive && product.decimals);
  return html`<section class="answer ${colour} ${look}" ref=${(/** @type {any} */ it) => bringIntoView(it)}>
    <h1 role="status">${symbol && html`<svg viewBox="0 0 24 24" aria-hidden="true"><path d=${symbol} /></svg>`}${headline}</h1>
    ${who && html`<div class="who">${who}</div>`}
    <div class="details">${details.filter(Boolean).map((detail) => html`<p>${detail}</p>`)}</div>
    ${hasFields && html`<${Products} />`}${rest}
    <div class="below">${below}</div>
    ${main && html`<div class="dock">${hasFields && html`<${Pad} hasDecimals=${hasDecimals} />`}${main}</div>`}
  </section>`;
}

/** @param {State} state */
const isInterrupted = ({ misread, reader }) => misread !== null || reader.scan !== null;

/**
 * A button that does what Escape does.
 * @param {string} label
 */
const leave = (label) =>
  html`<button class="main next" key="next" onClick=${() => dispatch(pressed, "Escape")}>${label}<kbd>Esc</kbd></button>`;

/**
 * @param {State} state
 * @returns {Screen}
 */
function screenOf(state) {
  const { customer, books, task, misread, reader } = state;
  const sale = saleOnScreen(state);
  const objection = sale && objectionTo(state, sale.requestId);
  if (reader.scan) return { headline: words.scanner.reading, main: leave(words.scanner.back) };
  if (misread) {
    const why = { scan: words.scanner.again, card: words.ration.notACard, licence: words.scanner.licence }[misread];
    return { colour: "bad", headline: words.scanner.refused, details: [why], main: leave(words.scanner.back) };
  }
  if (task?.kind === "closing") {
    const main = html`${!task.isClosed && html`<${CloseShiftButton} />`}<${PrintButton} />${leave(words.scanner.back)}`;
    return { headline: words.closing.title, rest: html`<${Closing} />`, main };
  }
  if (task?.statement) {
    const main = html`${task.statement.lines && html`<${PrintButton} />`}${leave(words.close)}`;
    return { headline: words.statement.title, rest: html`<${Statement} name=${task.text} statement=${task.statement} />`, main };
  }
  if (sale && (task?.kind === "settle" || task?.kind === "receipt" || !books.isRevoked)) {
    const screen = task?.kind === "settle" ? settlement(state, task, sale) : soldScreen(state, sale);
    if (!objection) return screen;
    const details = [format.objectionText(objection), isAuthorised(sale) ? words.late.enter : words.late.takeBack];
    return { ...screen, colour: "bad", headline: words.late.stop, details };
  }
  if (books.isRevoked) return { colour: "bad", headline: words.cannotSell, details: [words.refusals.DEVICE_REVOKED] };
  if (!customer) return withoutCustomer(state);
  const goods = !hasBasket(state) && productName(onSale(books).product);
  const exception = !isDecided(state) && html`<${Exception} />`;
  const who = html`<span>${nameOf(state, customer)}${goods && ` · ${goods}`}</span>${exception}`;
  return { ...visitScreen(state, customer), who };
}

/**
 * @param {State} state
 * @param {Sale} sale
 * @returns {Screen}
 */
function soldScreen(state, sale) {
  const { task, isBusy } = state;
  const isPast = task?.kind === "receipt" || !isRecent(state, sale);
  const colour = isPast ? "" : sale.isPaper && !sale.isRaised ? "paper" : "good";
  const main = leave(task?.kind === "receipt" ? words.close : words.next);
  const who = [customerName(sale.name), format.soldName(sale)].filter(Boolean).join(" · ");
  if (!isSold(sale)) return { headline: words.undone, who, main };
  if (isAuthorised(sale))
    return { colour, headline: (isPast ? words.visit.allowed : words.ration.authorised)(soldQuantity(sale)), who, main };
  return {
    colour,
    headline: words.ration.sold(soldQuantity(sale)),
    details: [colour === "paper" && (isBusy ? words.soldWhileBusy : words.soldOnPaper)],
    rest: html`<${Receipt} sale=${sale} />`,
    main: html`<${PrintButton} />${main}`,
  };
}

/**
 * The customer, with the class and the household as far as they are known.
 * @param {State} state
 * @param {Customer} customer
 */
function nameOf({ books }, customer) {
  const [{ name }, { holderClass, members = 0 }] = [customer.reading, holderOf(customer) ?? { holderClass: "" }];
  const hasClass = holderClass && onSale(books).program.classes?.length;
  const person = customerName("ending" in name ? { ending: name.ending } : name);
  const household = members > 1 && ` · ${words.ration.members(members)}`;
  return html`${hasClass ? `${className(holderClass)} ` : ""}<span class="unbroken">${person}</span>${household}`;
}

/**
 * @param {State} state
 * @param {Customer} customer
 * @returns {Screen}
 */
function visitScreen(state, customer) {
  const offer = basketOf(state);
  if (offer) {
    const screen = basketOffered(state, customer, offer);
    const { unsure } = customer;
    const undo =
      unsure && html`<button class="later" key="undo" onClick=${() => dispatch(undoAsked, unsure)}>${words.undo}</button>`;
    return { ...screen, main: [undo, screen.main], isOffer: true, isDoubtful: offer.isDoubtful };
  }
  const { answer, reading } = customer;
  const main = leave(words.next);
  if (answer.kind === "failed") return { colour: "bad", headline: words.notSold, details: [explain(answer.reason)], main };
  if (answer.kind === "unanswered")
    return { colour: "bad", headline: words.cannotSell, details: [readAgain(state) ?? explain("SITE_SUSPENDED")], main };
  if (answer.kind === "asking" && !state.books.isSuspended) {
    const goOn = html`<button class="main go-on confirms" key="go-on" onClick=${() => dispatch(sell, { overrules: true })}>
      ${words.goOn}<kbd>${OVERRULE_KEY}</kbd></button>`;
    return { colour: "asking", headline: state.isBusy ? words.busy : words.asking, details: [words.askingHint], main: goOn };
  }
  if (!("verdict" in answer)) {
    const headline = answer.kind === "selling" ? words.recording : words.checking;
    return { headline, main: html`<p class="main idle" aria-hidden="true">…</p>` };
  }
  const { nextEligibleTime: next, detail } = answer.verdict;
  // A mistyped ID is usually that of somebody who is not registered.
  const mayBeMistyped = detail === NOT_ENTITLED && !reading.card;
  const advice = readAgain(state) ?? (mayBeMistyped && words.ration.checkId);
  const details = [next && words.nextTime(day(msOf(next))), advice, detail === NOT_OWN_SITE && words.ration.whichSite];
  const limits = standings(state, sharesOf(state, customer));
  return { colour: "bad", headline: denialText(answer.verdict), details, rest: [limits, purchases(answer.verdict)], main };
}

/**
 * @param {State} state
 * @returns {Screen}
 */
function withoutCustomer(state) {
  const fault = faultOf(state.entry, schemesOf(state));
  const isCardOnly = onSale(state.books).program.cards === CARDS_REQUIRED;
  if (!fault || fault === "unended") {
    const hint = isCardOnly ? words.ration.howToScan : words.howToBegin;
    return { colour: "free", headline: words.next, details: [fault ? words.ration.howToEnd : hint] };
  }
  if (fault === "script") return { headline: words.latinLetters };
  const headlines = { card: words.ration.notACard, "check-digit": words.readAgain, wrong: words.refusals.INVALID_CITIZEN_ID };
  return { colour: "bad", headline: wordFor(headlines, fault) ?? words.incomplete, main: leave(words.next) };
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
      return html`<li>${[day(msOf(soldAt)), ownSite ? words.here : type].filter(Boolean).join(" · ")}<b>${what}</b></li>`;
    });
  return html`<ul class="purchases">${rows}</ul>`;
}
