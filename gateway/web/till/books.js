// What the till knows of its site: what it can sell, the sales of the day, and the stock.

import { msOf, startOfDayMs, UNKNOWN_CLOCK } from "./clock.js";
import { DECIMALS_MAX, stepsIn, stepsOf, textOf, wholeUp } from "./quantity.js";

/** @import { Books, Change, Customer, Goods, Line, Product, ProductStock, Program, Purchase, Sale, Site, SiteSale, State, Task } from "./types.js" */

/** `SaleKind` of the contract. */
const PAPER = 2;

/** @type {Books} */
export const UNREAD = {
  device: null,
  isRevoked: false,
  isSuspended: false,
  site: undefined,
  choice: null,
  rules: {},
  limits: {},
  clock: UNKNOWN_CLOCK,
  stock: undefined,
  sales: [],
  siteSales: [],
  listing: null,
  slips: [],
  resending: [],
  correctionsInDoubt: 0,
  changes: [],
  counts: [],
  shifts: undefined,
};

/**
 * The site as the journal has it. Earlier releases have stored only one program.
 * @param {any} stored
 * @returns {Site | undefined}
 */
export const siteFrom = (stored) => stored && { programs: [{ ...stored, id: stored.program }], ...stored };

/**
 * Whether the sales of a program have lines: decimals, baskets, exceptions and settlements.
 * @param {Program | undefined} program
 */
export const takesLines = (program) => Boolean(program?.extended);

/**
 * Every product of every program. The first is the default.
 * @param {Books} books
 */
export const catalogue = ({ site }) =>
  site?.programs.flatMap((program) => program.products.map((product) => ({ program, product }))) ?? [];

/**
 * The entry of the catalogue with these ids.
 * @param {Books} books
 * @param {Goods} goods
 */
export const lookUp = (books, goods) =>
  catalogue(books).find(({ program, product }) => program.id === goods.program && [product.id, ""].includes(goods.product));

/**
 * What the till sells: the clerk's choice for as long as it exists, and otherwise the default.
 * @param {Books} books
 */
export const onSale = (books) => (books.choice && lookUp(books, books.choice)) ?? catalogue(books)[0];

/**
 * Programs that share a product share its decimals.
 * @param {Books} books
 * @param {string} id
 * @returns {Product}
 */
export const productOf = (books, id) => catalogue(books).find(({ product }) => product.id === id)?.product ?? { id };

/** @param {State} state */
export const todayMs = ({ books, nowMs }) => startOfDayMs(nowMs, onSale(books).program.timeZone);

/** @param {Sale} sale */
export const isSold = (sale) => !sale.isUndone && !sale.undoId;

/**
 * Whether this till has made a sale to this customer. A sale of an earlier release has no tag: two people can have the same mark,
 * but hardly the same name, too.
 * @param {Sale} sale
 * @param {Customer} customer
 */
export const isTheirs = (sale, { tag, mark, reading }) =>
  sale.tag ? sale.tag === tag : sale.mark === mark && JSON.stringify(sale.name) === JSON.stringify(reading.name);

/**
 * Whether a sale is on a slip of this till that has no final answer yet.
 * @param {Sale} sale
 */
export const isWaiting = (sale) => sale.isPaper && !sale.isForeign && sale.outcome === undefined;

/**
 * @param {Pick<Sale, "lines" | "product" | "quantity">} sale
 * @returns {Line[]}
 */
export const linesOf = ({ lines, product, quantity }) => lines ?? [{ product, quantity: String(quantity) }];

/**
 * The fields of a sale with these lines.
 * @param {Line[]} lines
 */
export const withLines = (lines) => ({
  lines: lines.map(({ product, quantity }) => ({ product, quantity })),
  product: lines[0].product,
  quantity: wholeUp(lines[0].quantity),
});

/**
 * Whether this till can still say what was handed over of a sale.
 * @param {Sale} sale
 */
export const isSettleable = (sale) => Boolean(sale.lines) && isSold(sale) && !sale.isSettled && !sale.isUnsure && !sale.isForeign;

/**
 * Whether a sale was granted up to a quantity, and waits for the real one.
 * @param {Sale} sale
 */
export const isAuthorised = (sale) => sale.orLess === true && isSettleable(sale);

/**
 * @param {Books} books
 * @param {string} product
 */
export const hasOpenGrant = ({ sales }, product) => sales.some((sale) => isAuthorised(sale) && sale.product === product);

/**
 * The lowest number that no open grant has.
 * @param {Books} books
 */
export function freePump({ sales }) {
  const taken = sales.filter(isAuthorised).map((sale) => sale.pump);
  let pump = 1;
  while (taken.includes(pump)) pump += 1;
  return pump;
}

/**
 * Whether a slip can say what was handed over: it can settle a grant, but not a sale that has a slip, and has no quantity of 0.
 * @param {Sale} sale
 */
export const fitsOnSlip = (sale) => sale.orLess === true && !sale.isPaper && Number(linesOf(sale)[0].quantity) > 0;

/**
 * The form that settles a sale. That of a grant is empty, so that the clerk must read the meter.
 * @param {Sale} sale
 * @param {string} decimalMark
 * @returns {Task}
 */
export function settlementOf(sale, decimalMark) {
  const texts = linesOf(sale).map((line) => (sale.orLess ? "" : line.quantity.replace(".", decimalMark)));
  return { kind: "settle", text: "", sale, texts, at: 0 };
}

/**
 * Whether the ledger lacks the quantities of a sale, and no slip has them.
 * @param {Sale} sale
 */
export const isUnreported = (sale) => Boolean(sale.settleId || sale.isSlipDue);

/**
 * Whether a sale has no answer, and the clerk has not said yet whether its goods were handed over.
 * @param {Sale} sale
 */
export const isUndecided = (sale) => sale.isUnsure === true && isSold(sale);

/**
 * Whether the clerk must say if the goods were handed over: no screen has permitted them.
 * @param {Sale} sale
 */
export const isInQuestion = (sale) => (sale.isUnsure === true || sale.isUnseen === true) && isSold(sale);

/**
 * The sales about which the till must ask the clerk.
 * @param {State} state
 */
export const undecided = ({ books, beingSent }) =>
  books.sales.filter((it) => isInQuestion(it) && !beingSent.includes(it.requestId));

/**
 * Whether the till has something that the ledger lacks, or may lack.
 * @param {Books} books
 */
export const hasUnsent = ({ slips, changes, sales }) =>
  slips.length + changes.length > 0 || sales.some((sale) => sale.undoId || isUnreported(sale) || isUndecided(sale));

/**
 * The sales of all tills of the site, newest first.
 * @param {State} state
 * @returns {Sale[]}
 */
export function listed(state) {
  const { sales, siteSales } = state.books;
  const known = new Set(sales.map((sale) => sale.requestId));
  const fromMs = todayMs(state);
  const others = siteSales.filter((sale) => !known.has(sale.requestId) && msOf(sale.soldAt) >= fromMs).map(foreign);
  const all = [...sales, ...others].filter((sale) => !state.beingSent.includes(sale.requestId));
  return all.sort((a, b) => b.soldAtMs - a.soldAtMs);
}

/**
 * The ledger lists each line of a sale as a row. This gives one sale for each request, with `lines` if its program takes them.
 * @param {Books} books
 * @param {SiteSale[]} rows
 */
export function joined(books, rows) {
  /** @type {Map<string, SiteSale>} */
  const sales = new Map();
  for (const row of rows) {
    const sale = sales.get(row.requestId) ?? row;
    const line = { product: row.product, quantity: row.decimalQuantity || String(row.quantity) };
    sales.set(row.requestId, takesLines(lookUp(books, row)?.program) ? { ...sale, lines: [...(sale.lines ?? []), line] } : row);
  }
  return [...sales.values()];
}

/** @param {SiteSale} sale */
function foreign({ requestId, program, product, quantity, lines, soldAt, voidedAt, kind }) {
  const sale = { requestId, program, product, quantity, ...(lines && { lines }), soldAtMs: msOf(soldAt) };
  return { ...sale, isPaper: kind === PAPER, isUndone: Boolean(voidedAt), isForeign: true };
}

/**
 * A sale of this till, with what the ledger's list or a verdict says of it. The same object if that is nothing new.
 * @param {Sale} sale
 * @param {Partial<SiteSale & Purchase> | undefined} recorded
 * @returns {Sale}
 */
export function reconciled(sale, recorded) {
  // The answer to its slip decides, and tells the clerk if the sale was undone elsewhere.
  if (isWaiting(sale)) return sale;
  if (recorded?.voidedAt && isSold(sale)) return { ...sale, isUnsure: false, isUndone: true, isRefused: false };
  const isSettled = Boolean(recorded?.grantedQuantity || recorded?.settledAt);
  // That the ledger has the sale does not say that its goods were handed over. An open visit asks this by itself.
  const found = { isUnsure: false, ...(sale.isUnsure && !sale.orLess && { isUnseen: true }) };
  // The ledger may have granted less than was asked for, and an operator may have settled the sale.
  if (recorded?.lines?.length && (sale.isUnsure || (isSettled && !sale.isSettled))) {
    const ofOtherTill = sale.orLess && isSettled && { isUncounted: true };
    return { ...sale, ...withLines(recorded.lines), ...found, isSettled, ...ofOtherTill };
  }
  return recorded && sale.isUnsure ? { ...sale, ...found } : sale;
}

/**
 * The most that a sale takes from the held stock. Earlier releases have stored it as `tickets` for a sale without lines.
 * @param {Sale} sale
 */
export const heldBy = ({ held, tickets, product }) => held ?? (tickets ? [{ product, quantity: String(tickets) }] : []);

/**
 * @param {Sale | null | undefined} sale
 * @param {Pick<Product, "id" | "decimals">} product
 */
const heldUsed = (sale, product) =>
  sale && !sale.isUnsure && !sale.isUndone ? Math.min(stepsIn(heldBy(sale), product), stepsIn(linesOf(sale), product)) : 0;

/**
 * What a new state of a sale means for the held stock: a sale uses its tickets up, and its undoing or a settlement gives them back.
 * @param {Sale | undefined} before
 * @param {Sale | null} after
 * @returns {Change[]}
 */
export function heldChanges(before, after) {
  const sale = after ?? before;
  return (sale ? heldBy(sale) : []).flatMap(({ product: id }) => {
    const product = { id, decimals: DECIMALS_MAX };
    const delta = textOf(heldUsed(before, product) - heldUsed(after, product), DECIMALS_MAX);
    const field = sale?.lines ? { decimalDelta: delta } : { delta: Number(delta) };
    return delta === "0" ? [] : [{ method: "changeHeld", request: { product: id, ...field } }];
  });
}

/**
 * The lines of a sale that the ledger's stock has counted.
 * @param {Sale} sale
 */
function linesInLedger(sale) {
  if (isWaiting(sale)) return (sale.isRaised && sale.granted) || [];
  return (sale.settleId && sale.granted) || linesOf(sale);
}

/**
 * The ledger's stock after it has recorded a sale.
 * @param {ProductStock[]} products
 * @param {Sale} sale
 * @returns {ProductStock[]}
 */
export const afterSale = (products, sale) =>
  products.map((it) => {
    const { decimal } = it;
    const steps = stepsIn(linesOf(sale), { id: it.product, decimals: decimal ? DECIMALS_MAX : 0 });
    if (!decimal) return { ...it, onHand: BigInt(it.onHand) - BigInt(steps), sold: BigInt(it.sold ?? 0) + BigInt(steps) };
    /** @type {(text: string, by: number) => string} */
    const moved = (text, by) => textOf(stepsOf(text, DECIMALS_MAX) + by, DECIMALS_MAX);
    return { ...it, decimal: { ...decimal, onHand: moved(decimal.onHand, -steps), sold: moved(decimal.sold, steps) } };
  });

/**
 * The stock of a product in its steps, as it will be once the ledger has everything that waits here.
 * @param {Books} books
 * @param {string} id
 */
export function shelf(books, id) {
  const product = productOf(books, id);
  /** @type {(exact: string | undefined, whole: bigint | number | undefined) => number} */
  const steps = (exact, whole = 0) => stepsOf(exact || String(whole), product.decimals);
  const known = books.stock?.products.find((it) => it.product === id);
  let [onHand, held] = [steps(known?.decimal?.onHand, known?.onHand), steps(known?.decimal?.held, known?.held)];
  let isStopped = known?.salesStopped ?? false;
  for (const { method, request } of books.changes.filter((change) => change.request.product === id)) {
    if (method === "changeHeld") held = Math.max(0, held + steps(request.decimalDelta, request.delta));
    else if (method === "setHeld") held = steps(request.decimalHeld, request.held);
    else if (method === "stopSales" || method === "resumeSales") isStopped = method === "stopSales";
    else onHand += steps(request.decimalQuantity ?? request.decimalDelta, request.quantity ?? request.delta);
  }
  for (const unsent of books.sales.filter((sale) => sale.undoId || sale.settleId || (isWaiting(sale) && !sale.isUndone))) {
    const sale = { ...unsent, product: lookUp(books, unsent)?.product.id ?? "" };
    if (sale.undoId) held += heldUsed(sale, product);
    if (!sale.isUnsure) onHand += stepsIn(linesInLedger(sale), product) - stepsIn(sale.undoId ? [] : linesOf(sale), product);
  }
  return { onHand, held, isStopped, available: Math.max(0, onHand - held) };
}

/** @param {Books} books */
export const notice = ({ changes, stock }) =>
  changes.findLast((change) => change.method === "setNotice")?.request.notice ?? stock?.notice;
