// What the till knows of its site: what it can sell, the sales of the day, and the stock.

import { msOf, startOfDayMs, UNKNOWN_CLOCK } from "./clock.js";

/** @import { Books, Change, Goods, Sale, Site, SiteSale, State } from "./types.js" */

/** `SaleKind` of the contract. */
const PAPER = 2;

/** @type {Books} */
export const UNREAD = {
  device: null,
  isRevoked: false,
  site: undefined,
  choice: null,
  rules: {},
  limits: {},
  clock: UNKNOWN_CLOCK,
  stock: undefined,
  sales: [],
  siteSales: [],
  slips: [],
  resending: [],
  changes: [],
};

/**
 * The site as the journal has it. Earlier releases have stored only one program.
 * @param {any} stored
 * @returns {Site | undefined}
 */
export const siteFrom = (stored) => stored && { programs: [{ ...stored, id: stored.program }], ...stored };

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

/** @param {State} state */
export const todayMs = ({ books, nowMs }) => startOfDayMs(nowMs, onSale(books).program.timeZone);

/** @param {Sale} sale */
export const isSold = (sale) => !sale.isUndone && !sale.undoId;

/**
 * Whether a sale is on a slip of this till that has no final answer yet.
 * @param {Sale} sale
 */
export const isWaiting = (sale) => sale.isPaper && !sale.isForeign && sale.outcome === undefined;

/** @param {{ quantity: number }[]} sales */
export const sumOfUnits = (sales) => sales.reduce((sum, sale) => sum + sale.quantity, 0);

/**
 * Whether the till has something that the ledger lacks.
 * @param {Books} books
 */
export const hasUnsent = ({ slips, changes, sales }) => slips.length + changes.length > 0 || sales.some((sale) => sale.undoId);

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
 * The sale that a key undoes.
 * @param {State} state
 */
export const lastSale = (state) => listed(state).find((sale) => isSold(sale) && !sale.isForeign);

/** @param {SiteSale} sale */
function foreign({ requestId, program, product, quantity, soldAt, voidedAt, kind }) {
  const sale = { requestId, program, product, quantity, soldAtMs: msOf(soldAt) };
  return { ...sale, isPaper: kind === PAPER, isUndone: Boolean(voidedAt), isForeign: true };
}

/**
 * A sale of this till, with what the ledger's list says of it. The same object if that is nothing new.
 * @param {Sale} sale
 * @param {SiteSale | undefined} recorded
 * @returns {Sale}
 */
export function reconciled(sale, recorded) {
  if (recorded?.voidedAt && isSold(sale)) return { ...sale, isUnsure: false, isUndone: true, isRefused: false };
  return recorded && sale.isUnsure ? { ...sale, isUnsure: false } : sale;
}

/** @param {Sale | null | undefined} sale */
const ticketsUsed = (sale) => (sale && !sale.isUnsure && !sale.isUndone ? (sale.tickets ?? 0) : 0);

/**
 * What a new state of a sale means for the held units: a sale uses its tickets up, and its undoing gives them back.
 * @param {Sale | undefined} before
 * @param {Sale | null} after
 * @returns {Change | null}
 */
export function ticketChange(before, after) {
  const delta = ticketsUsed(before) - ticketsUsed(after);
  return delta === 0 ? null : { method: "changeHeld", request: { product: (after ?? before)?.product, delta } };
}

/**
 * The stock of a product as it will be once the ledger has everything that waits here.
 * @param {Books} books
 * @param {string} product
 */
export function shelf(books, product) {
  const known = books.stock?.products.find((it) => it.product === product);
  let [onHand, held, isStopped] = [Number(known?.onHand ?? 0), known?.held ?? 0, known?.salesStopped ?? false];
  for (const { method, request } of books.changes.filter((change) => change.request.product === product)) {
    if (method === "changeHeld") held = Math.max(0, held + (request.delta ?? 0));
    else if (method === "setHeld") held = request.held ?? 0;
    else if (method === "stopSales" || method === "resumeSales") isStopped = method === "stopSales";
    else onHand += request.quantity ?? request.delta ?? 0;
  }
  const unsent = books.sales.filter((sale) => sale.undoId || (isWaiting(sale) && !sale.isUndone));
  for (const sale of unsent.filter((sale) => lookUp(books, sale)?.product.id === product)) {
    if (sale.undoId) held += ticketsUsed(sale);
    if (!sale.undoId) onHand -= sale.quantity;
    else if (!isWaiting(sale) && !sale.isUnsure) onHand += sale.quantity;
  }
  return { onHand, held, isStopped, available: Math.max(0, onHand - held) };
}

/** @param {Books} books */
export const notice = ({ changes, stock }) =>
  changes.findLast((change) => change.method === "setNotice")?.request.notice ?? stock?.notice;
