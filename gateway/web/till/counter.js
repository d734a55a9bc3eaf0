// The events of the customer at the counter, from the first digit to the sale.

import { catalogue, freePump, isAuthorised, isTheirs, onSale, settlementOf, takesLines, undecided, withLines } from "./books.js";
import { msOf } from "./clock.js";
import { EMPTY, edited, personIn } from "./entry.js";
import { needsEnd, normalize, schemesIn, whole } from "./id.js";
import { uncheckedWith, withUnchecked } from "./late.js";
import { allowancesAt } from "./memory.js";
import { textOf } from "./quantity.js";
import { alternativeTo, basketOf, mayOffer, shareLimits, units } from "./ration.js";
import { balanceAfter, balanceBefore } from "./receipt.js";
import { grounds, ruleNow } from "./rule.js";
import { sharesOf } from "./shares.js";

/** @import { Answer, Change, Choices, Customer, Goods, Memory, Question, Sale, Slip, State, Step, Task } from "./types.js" */

/** `DenialReason` and `DenialDetail` of the contract. */
const OVER_LIMIT = 1;
const ALREADY_VISITED = 3;
const SITE_NOT_ALLOWED = 5;
const NOT_ENTITLED = 1;
const CARD_NOT_VALID = 2;
const NOT_OWN_SITE = 3;

/** @type {Choices} */
const NO_CHOICES = {
  quantity: null,
  ground: "",
  buyer: "",
  hasTicket: true,
  amounts: {},
  product: "",
  probe: "",
  exception: "",
  dropped: "",
  isGrantShown: false,
};

/** A counter without a customer. */
export const FREE = { entry: EMPTY, customer: null, choices: NO_CHOICES, sold: null };

/**
 * The counter after a visit. A ground that no sale has used may have been meant for the next customer, so the screen names it.
 * @param {State} state
 */
export function freed(state) {
  const { ground, exception, dropped } = state.choices;
  return { ...FREE, choices: { ...NO_CHOICES, dropped: isDecided(state) ? dropped : ground || exception } };
}

/**
 * Whether a task takes the place of the answer. The next ID ends it.
 * @param {Task | null} task
 */
export const isScreen = (task) => task !== null && ["settle", "receipt", "closing", "statement"].includes(task.kind);

/**
 * The sale that the screen reports, as it is now.
 * @param {State} state
 */
export function saleOnScreen({ task, sold, books }) {
  const sale = isScreen(task) ? task?.sale : sold;
  return sale && (books.sales.find((it) => it.requestId === sale.requestId) ?? sale);
}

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
 * Whether the visit has a field for each product. It has them before the answer too, so that the clerk need not wait.
 * @param {State} state
 */
export const takesQuantities = (state) =>
  hasBasket(state) &&
  !isDecided(state) &&
  !isScreen(state.task) &&
  !state.books.isRevoked &&
  (mayOffer(state) || ["checking", "asking"].includes(state.customer?.answer.kind ?? ""));

/**
 * Any change of the number ends the visit. What was chosen before the first digit is for the visit that it opens.
 * @param {State} state
 * @param {{ value: string, caret: number }} field
 * @returns {Step}
 */
export function typed(state, field) {
  const entry = edited(state.entry, field, schemesOf(state), state.nowMs);
  if (entry.text === state.entry.text) return { entry, isInTask: false };
  return { ...visitEnded(state), entry };
}

/**
 * @param {State} state
 * @returns {Step}
 */
export const visitEnded = (state) => ({
  ...(state.customer ? freed(state) : { ...FREE, choices: state.choices }),
  task: isScreen(state.task) ? null : state.task,
  isInTask: false,
  misread: null,
});

/**
 * A whole card or ID has been read. It opens a new visit, also if it is on the screen.
 * @param {State} state
 * @param {string} text
 * @returns {Step}
 */
export function scanned(state, text) {
  const number = normalize(text, schemesOf(state));
  const entry = { ...EMPTY, text: number, caret: number.length, isEnded: true };
  return { ...visitEnded(state), entry, effects: [{ type: "focusCounter" }] };
}

/**
 * The clerk has turned to the ID of the visit. The visit stays, and the next character begins another number.
 * @param {State} state
 */
export const selected = ({ entry }) => ({ entry: { ...entry, isRevealed: true, isEnded: true } });

/**
 * The clerk has moved the caret, to correct the number.
 * @param {State} state
 */
export const revealed = ({ entry }) => ({ entry: { ...entry, isRevealed: true, isEnded: false } });

/**
 * @param {State} state
 * @param {Partial<Choices>} choices
 * @returns {Step}
 */
export function chosen(state, choices) {
  const ground = choices.ground || choices.exception;
  if (isDecided(state)) return ground ? { choices: { ...state.choices, dropped: ground } } : {};
  return { choices: { ...state.choices, ...(ground && { dropped: "" }), ...choices } };
}

/**
 * @param {State} state
 * @param {number} by
 */
export function quantityChanged(state, by) {
  const { quantity, most } = units(state, basketOf(state));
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
  return { ...chosen(state, { buyer }), effects: isComplete ? [{ type: "focusCounter" }] : [] };
}

/**
 * @param {State} state
 * @param {Goods} choice
 * @returns {Step}
 */
export function goodsChosen(state, choice) {
  const { books, customer } = state;
  const isSameProgram = choice.program === onSale(books).program.id;
  const product = customer ? choice.product : "";
  const ofProgram = { amounts: {}, exception: "", dropped: state.choices.exception || state.choices.dropped };
  const kept = chosen(state, { product, probe: "", ...(!isSameProgram && ofProgram) });
  // Less of another product may still fit.
  if (hasBasket(state) && customer?.answer.kind === "no" && !isDecided(state)) kept.customer = { ...customer, asked: "" };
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
  if (!person) return state.customer ? { customer: null, choices: freed(state).choices } : {};
  const question = questionOf(state, person.id);
  // An answer has the limits of all products.
  const asked = JSON.stringify({ ...question, product: null, lines: state.choices.probe });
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
function questionOf(state, citizen) {
  const { books, choices } = state;
  const { program, product } = onSale(books);
  const proxy = { ground: choices.ground, buyer: whole(choices.buyer, schemesIn(program)) ?? undefined };
  const question = { citizen, program: program.id, product: product.id, proxy: choices.ground ? proxy : undefined };
  if (!takesLines(program)) return question;
  // The answer for the smallest quantity has all limits, so the till can try any basket without asking again.
  const first = probeOf(state);
  const lines = [{ product: first.id, quantity: textOf(1, first.decimals) }];
  return { ...question, product: "", lines, exception: choices.exception };
}

/**
 * The product that a check asks for. The ledger counts a refusal of it, so this is not a product with a ration of its own that
 * the last customer has happened to buy.
 * @param {State} state
 */
function probeOf(state) {
  const { program, product } = onSale(state.books);
  const usual = shareLimits(ruleNow(state)?.limits ?? [], product, program.products[0]) ? product : program.products[0];
  return program.products.find(({ id }) => id === state.choices.probe) ?? usual;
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
  if (customer?.serial !== serial || isDecided(state))
    return isFinal ? { unchecked: uncheckedWith(state, serial, { answer }) } : {};
  const before = WITHOUT_ANSWER.indexOf(customer.answer.kind);
  const isNews = before >= 0 && (isFinal || WITHOUT_ANSWER.indexOf(answer.kind) >= before);
  if (!isNews) return {};
  const next = { ...customer, ...known, answer };
  const grant = state.choices.isGrantShown ? undefined : openGrantOf(state, next);
  if (grant) {
    const task = { ...settlementOf(grant, state.decimalMark), isOfCustomer: true };
    return { customer: next, task, isInTask: true, choices: { ...state.choices, amounts: {}, isGrantShown: true } };
  }
  if (state.task?.isOfCustomer) {
    const shown = saleOnScreen(state);
    // The answer has shown that the visit was finished elsewhere. A quantity that the clerk has written must not get lost.
    const isOver = shown && !isAuthorised(shown) && !state.task.texts?.some(Boolean);
    return isOver ? { customer: { ...next, asked: "" }, task: null, isInTask: false } : { customer: next };
  }
  if (answer.kind === "no" && answer.verdict.reason === OVER_LIMIT && !state.choices.probe) {
    const other = alternativeTo(onSale(state.books).program, sharesOf(state, next), probeOf(state));
    if (other) return chosen(state, { probe: other.id });
  }
  return { customer: next };
}

/**
 * Why the customer whose open visit is on the screen must get nothing more. That the visit has used up the ration is no reason.
 * @param {State} state
 * @returns {{ reason: number, detail?: number } | string | null} a denial, or the reason of an error
 */
export function refusalOfResumed({ customer, task, nowMs }) {
  if (!customer || !task?.isOfCustomer) return null;
  const { answer, memory } = customer;
  if (answer.kind === "failed") return answer.reason;
  if ("verdict" in answer) {
    const { reason, detail } = answer.verdict;
    return answer.kind === "no" && (detail || ![OVER_LIMIT, ALREADY_VISITED].includes(reason)) ? answer.verdict : null;
  }
  const isRefused = allowancesAt(memory?.told, nowMs).some((it) => it.allowed === "0");
  if (isRefused && memory?.told?.isElsewhere) return { reason: SITE_NOT_ALLOWED, detail: NOT_OWN_SITE };
  return isRefused ? { reason: OVER_LIMIT, detail: memory?.told?.isBlocked ? CARD_NOT_VALID : NOT_ENTITLED } : null;
}

/**
 * The grant under which the customer is being served at this site: one of this till, or else one that the ledger lists.
 * @param {State} state
 * @param {Customer} customer
 * @returns {Sale | undefined}
 */
function openGrantOf(state, customer) {
  const { books } = state;
  const { id: program } = onSale(books).program;
  const own = books.sales.findLast((sale) => isAuthorised(sale) && sale.program === program && isTheirs(sale, customer));
  const { answer, reading, mark, tag } = customer;
  if (own || !("verdict" in answer)) return own;
  const listed = answer.verdict.purchases.find((it) => {
    const kept = books.sales.find((sale) => sale.requestId === it.requestId);
    return it.ownSite && it.orLess && !it.settledAt && !it.voidedAt && (!kept || isAuthorised(kept));
  });
  if (!listed?.lines) return undefined;
  const { requestId, lines, soldAt, proxyGround: ground, exception } = listed;
  const sale = { requestId, program, ...withLines(lines), soldAtMs: msOf(soldAt), isPaper: false, orLess: true };
  const balance = balanceAfter(state, sale, answer.verdict);
  // A sale of this till has another tag if it was made to the typed ID, and this is the card.
  const kept = books.sales.find((it) => it.requestId === requestId);
  return kept ?? { ...sale, ground, exception, name: reading.name, mark, tag, balance, isAdopted: true };
}

/**
 * What a confirmation would sell: the fields of the sale, and those of its request. Null: nothing.
 * @param {State} state
 */
export function termsOf(state) {
  const basket = basketOf(state);
  if (!basket || basket.fault) return null;
  const { lines, orLess, held, isDoubtful } = basket;
  // The ledger refuses `lines` under such a program, in a request and on a slip.
  if (!hasBasket(state)) return { isDoubtful, asked: {}, goods: { quantity: withLines(lines).quantity, held } };
  return {
    isDoubtful,
    asked: { lines, orLess },
    goods: {
      ...withLines(lines),
      orLess,
      held,
      exception: state.choices.exception,
      ...(orLess && { pump: freePump(state.books) }),
    },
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
    balance: balanceBefore(state),
    isPaper: customer.answer.kind === "unanswered",
    soldAtMs: state.nowMs,
    dating: state.time.dating,
  };
  return {
    customer: { ...customer, answer: { kind: "selling" } },
    choices: unsure ? state.choices : { ...state.choices, dropped: "" },
    unchecked: sale.isPaper && !unsure ? withUnchecked(state, { serial }) : state.unchecked,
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
  const isFormFree = !state.task || (state.task.texts?.every((text) => !text) ?? state.task.text === "");
  const form = isAuthorised(sale) &&
    isFormFree && { task: { ...settlementOf(sale, state.decimalMark), isNew: true }, isInTask: true };
  const unchecked = uncheckedWith(state, serial, { requestId: sale.requestId });
  const kept = { books: { ...books, changes, slips }, beingSent, unchecked };
  if (isAtCounter) return { ...kept, ...freed(state), sold: sale, visitors: visitorsWith(state, sale), ...form };
  // No screen has permitted the goods. Without a serial, the clerk has said that they were handed over.
  return { ...kept, ...(serial > 0 && !sale.orLess && questioned({ ...state, ...kept }, sale.requestId)) };
}

/**
 * The customers of the open visits, with that of a new sale.
 * @param {State} state
 * @param {Sale} sale
 */
function visitorsWith({ visitors, books, entry }, sale) {
  const open = Object.entries(visitors).filter(([id]) => books.sales.some((it) => it.requestId === id && isAuthorised(it)));
  return { ...Object.fromEntries(open), ...(sale.orLess && { [sale.requestId]: entry.text }) };
}

/**
 * The till asks whether the goods of a recorded sale were handed over, or stops asking.
 * @param {State} state
 * @param {string} requestId
 * @returns {Step}
 */
export function questioned({ books }, requestId, isUnseen = true) {
  const sales = books.sales.map((it) => (it.requestId === requestId ? { ...it, isUnseen } : it));
  return { books: { ...books, sales }, effects: [{ type: "amend", requestId, fields: { isUnseen } }] };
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
  const unchecked = withUnchecked(state, { serial, requestId: sale.requestId });
  const listed = { ...afterCall(state, sale, true), unchecked };
  // If the clerk has turned to the next customer, a note asks whether the goods were handed over.
  if (customer?.serial !== serial) return listed;
  return { ...listed, customer: { ...customer, unsure: sale, answer: { kind: "unanswered" } } };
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
 * The sale about which a note asks. One question at a time leaves room for the next customer. The answer itself asks about a sale
 * that is still at the counter, and an earlier one to that customer comes first, so that it is not made again.
 * @param {State} state
 */
export function saleInQuestion(state) {
  const { customer } = state;
  const asked = undecided(state).filter((sale) => !(mayOffer(state) && sale.requestId === customer?.unsure?.requestId));
  return asked.findLast((sale) => customer?.tag && sale.tag === customer.tag) ?? asked.at(-1);
}

/**
 * The clerk says that the goods of a sale in question were handed over.
 * @param {State} state
 * @param {Sale} sale
 * @returns {Step}
 */
export function handedOver(state, sale) {
  if (!sale.isUnsure) return questioned(state, sale.requestId, false);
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
