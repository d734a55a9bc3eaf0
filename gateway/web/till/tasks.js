// The events of the forms beside the counter: goods in, a count, tickets, the notice, and the undoing of a sale.

import { hasOpenGrant, isAuthorised, isSold, listed, lookUp, onSale, productOf, shelf, takesLines } from "./books.js";
import { FREE, hasBought, isScreen, saleOnScreen, scanned, schemesOf } from "./counter.js";
import { EMPTY, personIn } from "./entry.js";
import { idAtEnd, isCertain, normalize, schemesIn } from "./id.js";
import { readQuantity, stepsOf, textOf } from "./quantity.js";
import { readUnits, requiredLine, UNITS_MAX } from "./text.js";

/** @import { Books, Change, Effect, Product, Sale, State, Step, Task, TaskKind } from "./types.js" */

/** `AdjustmentReason` of the contract. */
const COUNTED = 1;
const OTHER = 5;
const NOTICE_BYTES_MAX = 200;

/**
 * @param {State} state
 * @param {TaskKind} kind
 * @returns {Step}
 */
export function taskOpened(state, kind) {
  const { task } = state;
  if (task?.kind === kind) return { isInTask: true, isMenuOpen: state.isMenuOpen && !isScreen(task) };
  return {
    ...taskClosed(state),
    task: { kind, text: "" },
    isInTask: true,
    effects: kind === "closing" ? [{ type: "roundNow" }] : [],
  };
}

/**
 * @param {State} _state
 * @param {Sale} sale
 * @returns {Step}
 */
export const undoAsked = (_state, sale) => ({ task: { kind: "undo", text: "", sale }, isInTask: true });

/**
 * The sale that a key undoes: the one on the screen, or else this till's last.
 * @param {State} state
 */
export function lastSale(state) {
  /** @param {Sale} sale */
  const orderOf = ({ dating, soldAtMs }) => dating?.earliestMs ?? soldAtMs;
  const own = listed(state).filter((sale) => isSold(sale) && !sale.isForeign);
  own.sort((a, b) => orderOf(b) - orderOf(a));
  const shown = saleOnScreen(state) ?? state.customer?.unsure;
  // A sale whose call has not ended cannot be undone yet, and the one before it is not meant.
  if (!shown) return state.beingSent.length > 0 ? undefined : own[0];
  return own.find((sale) => sale.requestId === shown.requestId);
}

/** @param {State} state */
export function undoLastAsked(state) {
  const last = lastSale(state);
  return last ? undoAsked(state, last) : {};
}

/**
 * @param {State} _state
 * @param {Sale} sale
 * @returns {Step}
 */
export const receiptAsked = (_state, sale) => ({ task: { kind: "receipt", text: "", sale }, isInTask: false });

/**
 * A customer whose open grant is put aside can make a new sale, which needs a check.
 * @param {State} state
 * @returns {Step}
 */
export const taskClosed = ({ task, customer, sold }) => ({
  task: null,
  isInTask: false,
  customer: task?.isOfCustomer && customer ? { ...customer, asked: "" } : customer,
  sold: task?.kind === "settle" && sold && isAuthorised(sold) ? null : sold,
  effects: [{ type: "focusCounter" }],
});

/**
 * @param {State} state
 * @param {boolean} isInTask
 */
export const focusMoved = ({ task }, isInTask) => ({ isInTask: isInTask && task !== null });

/**
 * Whether the clerk must enter the customer's ID: only the till that made a sale has it.
 * @param {State} state
 * @param {Sale} sale
 */
export const needsId = (state, sale) => sale.isForeign === true && !hasBought(state, sale.requestId);

/**
 * @param {State} state
 * @param {string} text
 * @returns {Step}
 */
export function drafted(state, text) {
  if (!state.task) return {};
  const task = { ...state.task, text, problem: undefined };
  return passCardOn({ ...state, task }, { isEnded: false }) ?? { task };
}

/**
 * A card that is scanned into a form is the next customer's. The form keeps what the clerk has written. Null: there is no card.
 * @param {State} state
 * @param {{ isEnded: boolean }} input
 * @returns {Step | null}
 */
export function passCardOn(state, { isEnded }) {
  const { task } = state;
  const card = task && task.kind !== "undo" && idAtEnd(task.text, schemesOf(state));
  if (!card || !(isEnded || isCertain(card.id, state.nowMs))) return null;
  return { ...scanned(state, card.id.number), task: { ...task, text: card.before } };
}

/**
 * The clerk confirms the form.
 * @param {State} state
 * @returns {Step}
 */
export function taskConfirmed(state) {
  const { task, customer, sold } = state;
  if (!task || isScreen(task)) return {};
  const work = task.sale ? undoing(state, task, task.sale) : stockWork(task, state);
  if (typeof work === "string") return { task: { ...task, problem: work }, isInTask: true };
  const isOnScreen = task.sale && [sold?.requestId, customer?.unsure?.requestId].includes(task.sale.requestId);
  // A finished visit cannot be raised. So its customer comes back to the screen, and the clerk can enter the right quantity.
  const visitor = !customer && task.sale?.isSettled && state.visitors[task.sale.requestId];
  return {
    ...(isOnScreen && FREE),
    ...(visitor && scanned(state, visitor)),
    task: null,
    isInTask: false,
    effects: [{ type: "focusCounter" }, work],
  };
}

/**
 * @param {State} state
 * @param {Task} task
 * @param {Sale} sale
 * @returns {Effect | string} the work, or the problem
 */
function undoing(state, { text }, sale) {
  if (!sale.isForeign) return { type: "undo", sale };
  // The product may have been withdrawn. Only the sales of the program on sale are listed.
  const { program } = lookUp(state.books, sale) ?? onSale(state.books);
  const schemes = schemesIn(program);
  const entered = personIn({ ...EMPTY, text: normalize(text, schemes), isEnded: true }, schemes, state.nowMs);
  const person = needsId(state, sale) ? entered : state.customer;
  return person ? { type: "undo", sale: { ...sale, program: program.id, name: person.reading.name }, citizen: person.id } : "id";
}

/**
 * @param {string} method
 * @param {Change["request"]} request
 * @returns {Effect}
 */
const changing = (method, request) => ({ type: "change", change: { method, request } });

const EXACT_FIELDS = { quantity: "decimalQuantity", delta: "decimalDelta", held: "decimalHeld" };

/**
 * The field of a request with so many steps of a product.
 * @param {keyof typeof EXACT_FIELDS} name
 * @param {number} steps
 * @param {Product} product
 */
const field = (name, steps, { decimals }) => (decimals ? { [EXACT_FIELDS[name]]: textOf(steps, decimals) } : { [name]: steps });

/**
 * @param {Task} task
 * @param {State} state
 * @returns {Effect | string} the work, or the problem
 */
function stockWork({ kind, text }, { books, decimalMark }) {
  const { program, product: measure } = onSale(books);
  const product = measure.id;
  if (kind === "notice") {
    const { stored = "", fault } = requiredLine(text, NOTICE_BYTES_MAX);
    return fault && fault !== "blank" ? fault : changing("setNotice", { notice: stored });
  }
  const units = takesLines(program) ? readQuantity(text, measure, decimalMark) : (readUnits(text) ?? "units");
  if (typeof units === "string") return units;
  if (kind === "goodsIn" ? units === 0 : units < 0) return takesLines(program) ? "quantity" : "units";
  // The ledger has taken all of an open grant from the stock, and gives the rest back when it is finished.
  if (kind === "count" && hasOpenGrant(books, product)) return "openGrant";
  if (kind === "count") return { type: "count", product, units };
  if (kind === "tickets") return changing("setHeld", { product, ...field("held", units, measure) });
  if (units > 0) return changing("receiveStock", { product, ...field("quantity", units, measure) });
  // The till shows no stock below 0, so such a mistake would silently swallow the next deliveries.
  if (-units > shelf(books, product).onHand) return "beyondStock";
  return changing("adjustStock", {
    product,
    ...field("delta", units, measure),
    reason: OTHER,
    note: "correction of received goods",
  });
}

/**
 * @param {State} state
 * @returns {Step}
 */
export function stoppedOrResumed({ books }) {
  const product = onSale(books).product.id;
  return { effects: [changing(shelf(books, product).isStopped ? "resumeSales" : "stopSales", { product })] };
}

/**
 * The corrections after which the ledger has the counted units, once it also has the slips and changes that wait.
 * @param {Books} books
 * @param {string} product
 * @param {number} units in steps of the product
 */
export function corrections(books, product, units) {
  /** @type {Change[]} */
  const changes = [];
  const measure = productOf(books, product);
  for (let left = units - shelf(books, product).onHand; left !== 0;) {
    const delta = Math.sign(left) * Math.min(Math.abs(left), stepsOf(String(UNITS_MAX), measure.decimals));
    changes.push({ method: "adjustStock", request: { product, ...field("delta", delta, measure), reason: COUNTED } });
    left -= delta;
  }
  return changes;
}
