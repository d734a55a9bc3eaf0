// The events of the customer at the counter, from the first digit to the sale.

import { catalogue, isAuthorised, onSale, settlementOf, takesLines, withLines } from "./books.js";
import { EMPTY, edited, personIn } from "./entry.js";
import { needsEnd, normalize, schemesIn, whole } from "./id.js";
import { uncheckedWith, withUnchecked } from "./late.js";
import { grounds, offerOf, quantities } from "./offer.js";
import { textOf } from "./quantity.js";
import { basketOf } from "./ration.js";

/** @import { Answer, Change, Choices, Goods, Memory, Question, Sale, Slip, State, Step } from "./types.js" */

/** @type {Choices} */
const NO_CHOICES = { quantity: null, ground: "", buyer: "", hasTicket: true, amount: "", basket: [], exception: "" };

/** A counter without a customer. */
export const FREE = { entry: EMPTY, customer: null, choices: NO_CHOICES, sold: null };

/** @param {State} state */
export const schemesOf = ({ books }) => schemesIn(onSale(books).program);

/** @param {State} state */
export const hasBasket = ({ books }) => Boolean(books.site && takesLines(onSale(books).program));

/**
 * Whether the clerk has confirmed the sale, so that it can no longer change.
 * @param {State} state
 */
export const isDecided = ({ customer }) => customer?.answer.kind === "selling" || Boolean(customer?.unsure);

/**
 * @param {State} state
 * @param {{ value: string, caret: number }} field
 * @returns {Step}
 */
export function typed(state, field) {
  const entry = edited(state.entry, field, schemesOf(state), state.nowMs);
  if (entry.text === state.entry.text) return { entry, isInTask: false };
  return { ...FREE, entry, choices: isDecided(state) ? NO_CHOICES : state.choices, isInTask: false };
}

/** @param {State} state */
export const revealed = ({ entry }) => ({ entry: { ...entry, isRevealed: true, isEnded: false } });

/**
 * @param {State} state
 * @param {Partial<Choices>} choices
 * @returns {Step}
 */
export const chosen = (state, choices) => (isDecided(state) ? {} : { choices: { ...state.choices, ...choices } });

/**
 * @param {State} state
 * @param {number} by
 */
export function quantityChanged(state, by) {
  const { quantity, most } = quantities(state);
  return chosen(state, { quantity: Math.max(1, Math.min(quantity + by, most)) });
}

/** @param {State} state */
export const ticketToggled = (state) => chosen(state, { hasTicket: !state.choices.hasTicket });

/** @param {State} state */
export function nextGround(state) {
  const all = grounds(state);
  return chosen(state, { ground: all[(all.indexOf(state.choices.ground) + 1) % all.length] });
}

/**
 * @param {State} state
 * @param {string} text
 * @returns {Step}
 */
export function buyerTyped(state, text) {
  const buyer = normalize(text, schemesOf(state));
  const isComplete = whole(buyer, schemesOf(state)) && !needsEnd(buyer, schemesOf(state));
  return { ...chosen(state, { buyer }), effects: isComplete ? [{ type: "focusId" }] : [] };
}

/**
 * @param {State} state
 * @param {Goods} choice
 * @returns {Step}
 */
export function goodsChosen(state, choice) {
  const { choices, books, decimalMark } = state;
  const isSameProgram = choice.program === onSale(books).program.id;
  // A line of the basket goes back into the field when its product is chosen.
  const line = choices.basket.find((it) => it.product === choice.product);
  const basket = choices.basket.filter((it) => it !== line);
  const amount = line?.quantity.replace(".", decimalMark) ?? choices.amount;
  const kept = chosen(state, isSameProgram ? { basket, amount } : { basket: [], amount: "", exception: "" });
  return { ...kept, books: { ...books, choice }, effects: [{ type: "keepChoice", choice }] };
}

/** @param {State} state */
export function nextGoods(state) {
  const [all, present] = [catalogue(state.books), onSale(state.books)];
  const at = all.findIndex((it) => it.program === present.program && it.product === present.product);
  const { program, product } = all[(at + 1) % all.length];
  return all.length > 1 ? goodsChosen(state, { program: program.id, product: product.id }) : {};
}

/**
 * Starts a check if the ID, the program or the buyer is not that of the last one. It follows every event.
 * @param {State} state
 * @returns {Step}
 */
export function checkIfNeeded(state) {
  if (!state.books.site || isDecided(state)) return {};
  const person = personIn(state.entry, schemesOf(state), state.nowMs);
  if (!person) return { customer: null };
  const question = questionOf(state, person.id);
  // All products of a program share its ration. Where they do not, the question has a line.
  const asked = JSON.stringify({ ...question, product: null });
  if (asked === state.customer?.asked) return {};
  const serial = state.checks + 1;
  return {
    checks: serial,
    customer: { ...person, serial, asked, answer: { kind: "checking" } },
    effects: [{ type: "check", serial, question }],
  };
}

/**
 * @param {State} state
 * @param {Question["citizen"]} citizen
 * @returns {Question}
 */
function questionOf({ books, choices }, citizen) {
  const { program, product } = onSale(books);
  const proxy = { ground: choices.ground, buyer: whole(choices.buyer, schemesIn(program)) ?? undefined };
  const question = { citizen, program: program.id, product: product.id, proxy: choices.ground ? proxy : undefined };
  if (!takesLines(program)) return question;
  // The answer for the smallest quantity has all limits, so the till can try any basket without asking again.
  const first = program.products.find(({ id }) => id === choices.basket[0]?.product) ?? product;
  const lines = [{ product: first.id, quantity: textOf(1, first.decimals) }];
  return { ...question, product: "", lines, exception: choices.exception };
}

/** What a check can show before the ledger has answered, in their order. */
const WITHOUT_ANSWER = ["checking", "asking", "unanswered"];

/**
 * A check has an answer, or takes long. A late answer replaces the offer of a slip, or is compared with the sale that was made.
 * @param {State} state
 * @param {{ serial: number, answer: Answer, mark?: number, tag?: string, memory?: Memory }} check
 * @returns {Step}
 */
export function checked(state, { serial, answer, ...known }) {
  const { customer } = state;
  const isFinal = !WITHOUT_ANSWER.includes(answer.kind);
  if (customer?.serial !== serial || isDecided(state)) return isFinal ? { unchecked: uncheckedWith(state, serial, { answer }) } : {};
  const before = WITHOUT_ANSWER.indexOf(customer.answer.kind);
  const isNews = before >= 0 && (isFinal || WITHOUT_ANSWER.indexOf(answer.kind) >= before);
  return isNews ? { customer: { ...customer, ...known, answer } } : {};
}

/**
 * What a confirmation would sell: the fields of the sale, and those of its request. Null: nothing.
 * @param {State} state
 */
function termsOf(state) {
  if (!hasBasket(state)) {
    const offer = offerOf(state);
    return offer && { isDoubtful: offer.isDoubtful, asked: {}, goods: { quantity: offer.quantity, tickets: offer.tickets } };
  }
  const basket = basketOf(state);
  if (!basket || basket.fault) return null;
  const { lines, orLess, held, isDoubtful } = basket;
  return {
    isDoubtful,
    asked: { lines, orLess },
    goods: { ...withLines(lines), orLess, held, exception: state.choices.exception },
  };
}

/**
 * The clerk confirms the offer, or stops waiting for the ledger.
 * @param {State} state
 * @param {{ overrules: boolean }} how
 * @returns {Step}
 */
export function sell(state, { overrules }) {
  const [{ customer }, offer] = [state, termsOf(state)];
  if (customer?.answer.kind === "asking" && overrules) return { customer: { ...customer, answer: { kind: "unanswered" } } };
  if (!customer || !offer || (offer.isDoubtful && !overrules)) return {};
  const { serial, unsure, mark, tag, reading } = customer;
  const question = { ...questionOf(state, customer.id), ...offer.asked };
  const sale = {
    program: question.program,
    product: question.product,
    ...offer.goods,
    ground: state.choices.ground,
    name: reading.name,
    mark,
    tag,
    isPaper: customer.answer.kind === "unanswered",
    soldAtMs: state.nowMs,
  };
  return {
    customer: { ...customer, answer: { kind: "selling" } },
    unchecked: sale.isPaper && !unsure ? withUnchecked(state, { serial, sale }) : state.unchecked,
    effects: [unsure ? { type: "writeSlip", serial, sale: unsure } : { type: "sell", serial, question, sale }],
  };
}

/**
 * A sale is about to go to the ledger. It is listed once that call has ended.
 * @param {State} state
 * @param {string} requestId
 */
export const sending = ({ beingSent }, requestId) => ({ beingSent: [...beingSent, requestId] });

/**
 * The state in which the call for a sale has ended.
 * @param {State} state
 * @param {Sale} sale
 * @param {boolean} isListed
 */
function afterCall({ books, beingSent }, sale, isListed) {
  const others = books.sales.filter((it) => it.requestId !== sale.requestId);
  const sales = isListed ? [sale, ...others] : others;
  return { books: { ...books, sales }, beingSent: beingSent.filter((it) => it !== sale.requestId) };
}

/**
 * The ledger has granted a sale, or its slip is on the disk.
 * @param {State} state
 * @param {{ serial: number, sale: Sale, changes: Change[], slip?: Slip }} kept
 * @returns {Step}
 */
export function sold(state, { serial, sale, changes, slip }) {
  const { books, beingSent } = afterCall(state, sale, true);
  const slips = slip ? [...books.slips.filter((it) => it.sequence !== slip.sequence), slip] : books.slips;
  const isAtCounter = state.customer?.serial === serial || state.customer?.unsure?.requestId === sale.requestId;
  // A form in which the clerk has written something stays.
  const isFormFree = !state.task || (state.task.texts?.every((text) => !text) ?? false);
  const form = isAuthorised(sale) && isFormFree && { task: settlementOf(sale, state.decimalMark), isInTask: true };
  const unchecked = uncheckedWith(state, serial, { sale });
  return { books: { ...books, changes, slips }, beingSent, unchecked, ...(isAtCounter && { ...FREE, sold: sale, ...form }) };
}

/**
 * Nothing was recorded. If the next customer is on the screen already, a note names the one before.
 * @param {State} state
 * @param {{ serial: number, sale: Sale, answer: Answer }} failure
 * @returns {Step}
 */
export function notSold(state, { serial, sale, answer }) {
  const { customer, notes } = state;
  const ended = afterCall(state, sale, sale.isUnsure === true);
  if (customer?.serial === serial) return { ...ended, customer: { ...customer, answer } };
  return { ...ended, notes: [...notes, { notSoldTo: sale.name, answer }] };
}

/**
 * A sale may have been recorded.
 * @param {State} state
 * @param {{ serial: number, sale: Sale }} call
 * @returns {Step}
 */
export function answerLost(state, { serial, sale }) {
  const { customer } = state;
  const unchecked = withUnchecked(state, { serial, sale });
  // A clerk who has turned to the next customer has handed the goods over.
  if (customer?.serial !== serial) return { unchecked, effects: [{ type: "writeSlip", serial, sale }] };
  return { ...afterCall(state, sale, true), unchecked, customer: { ...customer, unsure: sale, answer: { kind: "unanswered" } } };
}

/**
 * The answer to a sale has come after all, and the clerk has not decided anything meanwhile.
 * @param {State} state
 * @param {number} serial
 * @returns {Step}
 */
export const answerFound = ({ customer, unchecked }, serial) => ({
  customer: customer && { ...customer, unsure: undefined, answer: { kind: "selling" } },
  unchecked: unchecked.filter((it) => it.serial !== serial),
});

/**
 * The clerk says that the goods of a sale without an answer were handed over.
 * @param {State} state
 * @param {Sale} sale
 * @returns {Step}
 */
export function handedOver(state, sale) {
  if (state.beingSent.includes(sale.requestId) || state.books.isRevoked) return {};
  if (state.customer?.unsure?.requestId === sale.requestId && termsOf(state)) return sell(state, { overrules: true });
  return { ...sending(state, sale.requestId), effects: [{ type: "writeSlip", serial: 0, sale }] };
}

/**
 * The ledger has undone or settled a sale. An answer that counts it is out of date.
 * @param {State} state
 * @param {string} requestId
 * @returns {Step}
 */
export function undone(state, requestId) {
  const { customer } = state;
  return customer && hasBought(state, requestId) ? { customer: { ...customer, asked: "" } } : {};
}

/**
 * Whether the ledger has said that this sale was to the customer at the counter.
 * @param {State} state
 * @param {string} requestId
 */
export function hasBought({ customer }, requestId) {
  const answer = customer?.answer;
  return answer !== undefined && "verdict" in answer && answer.verdict.purchases.some((it) => it.requestId === requestId);
}
