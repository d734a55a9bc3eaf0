// What the till can print on a roll of 58 mm: the receipt of a sale, and the closing report of a shift and its day.

import { linesOf, lookUp, productOf } from "./books.js";
import { closingOf, soldIn } from "./closing.js";
import { amount, customerName, date, day, html, measured, named, productName, reference, time } from "./format.js";
import { CONFIRM_KEY, PRINT_KEY, pressed } from "./machine.js";
import { isListBehind } from "./pace.js";
import { afterSale } from "./receipt.js";
import { dispatch, till } from "./store.js";
import { inUnit } from "./view-ration.js";
import { words } from "./words.js";

/** @import { Sale, Shift } from "./types.js" */

/** @type {(name: string, value: unknown, period?: string) => unknown} */
export const row = (name, value, period) =>
  html`<div><dt>${name}</dt><dd>${value}</dd>${period && html`<dd class="period">${period}</dd>`}</div>`;

export const PrintButton = () =>
  html`<button class="print" onClick=${() => dispatch(pressed, PRINT_KEY)}>${words.receipt.print}<kbd>${PRINT_KEY}</kbd></button>`;

export const CloseShiftButton = () =>
  html`<button class="print closes confirms" onClick=${() => dispatch(pressed, CONFIRM_KEY)}>
    ${words.closing.closeShift}<kbd>${CONFIRM_KEY}</kbd></button>`;

/** @param {{ title: string, atMs: number }} props */
export function Head({ title, atMs }) {
  const { site, device } = till.value.books;
  return html`<p class="head"><strong>${site?.name}</strong><span class="printed">${title}</span>
    <span>${date(atMs)} ${time(atMs)} · <bdi>${device?.deviceId}</bdi></span></p>`;
}

/** @param {{ sale: Sale }} props */
export function Receipt({ sale }) {
  const { books } = till.value;
  const goods = lookUp(books, sale);
  const taken = linesOf(sale).map((line) => {
    const product = productOf(books, line.product || (goods?.product.id ?? ""));
    return row(productName(product), amount(line.quantity, product.unit));
  });
  const { shares, nextMs } = afterSale(books, sale);
  const hasPeriods = new Set(shares.map(({ limit }) => JSON.stringify(limit?.per))).size > 1;
  const left = shares.map(({ limit, left, allowed, fromMs }) => {
    const products = limit?.products.map((id) => productName(productOf(books, id))).join(" + ");
    const [rest, whole] = [left, allowed].map((it) => it !== null && inUnit(it, limit, goods?.program));
    const name = products ? `${words.receipt.left}: ${products}` : words.receipt.left;
    const period = hasPeriods && fromMs ? words.ration.since(day(fromMs)) : undefined;
    return row(name, whole ? `${rest} / ${whole}` : rest, period);
  });
  // The ration is whole again when the last of its limits is.
  const renewsMs = Math.max(...shares.map((share) => share.renewsMs ?? Number.NaN));
  const next = nextMs ? words.nextTime(day(nextMs)) : renewsMs > 0 && words.receipt.renewed(day(renewsMs));
  const exception = sale.exception && `${words.ration.exception}: ${named("grounds", sale.exception) ?? sale.exception}`;
  const remarks = [next, exception, sale.balance?.isUnchecked && words.receipt.unchecked];
  return html`<article class="sheet receipt" aria-label=${words.receipt.title}>
    <${Head} title=${words.receipt.title} atMs=${sale.soldAtMs} />
    <p>${customerName(sale.name)}</p>
    <dl class="taken">${taken}</dl>${left.length > 0 && html`<dl>${left}</dl>`}
    ${remarks.filter(Boolean).map((remark) => html`<p>${remark}</p>`)}
    <p class="reference">${words.receipt.reference(reference(sale.requestId))}</p>
    <p class="printed">${words.receipt.help}</p></article>`;
}

export function Closing() {
  const state = till.value;
  const { closing } = words;
  const { sales, products, slips, unsent, open, problems } = closingOf(state);
  const ofProducts = products.map(({ product, site, own, stock, counts }) => {
    /** @param {number} steps */
    const signed = (steps) => `\u200e${steps > 0 ? "+" : ""}${measured(steps, product)}`;
    const counted = counts.map((it) => [
      row(closing.counted(time(it.atMs)), measured(it.counted, product)),
      row(closing.variance, signed(it.variance)),
    ]);
    return html`<section><h2>${productName(product)}</h2>
      <dl>${row(closing.site, measured(site, product))}${row(closing.thisTill, measured(own, product))}
        ${row(closing.stock, measured(stock, product))}${counted}</dl>
      ${counts.length === 0 && html`<p>${closing.notCounted}</p>`}</section>`;
  });
  const { open: present, last } = state.books.shifts ?? {};
  const shifts = (state.task?.isClosed ? [last] : [present, last]).map((shift) => shift && ofShift(shift));
  return html`<article class="sheet closing">
    <${Head} title=${closing.title} atMs=${state.nowMs} />
    <p><strong>${slips + unsent > 0 ? closing.notDone : open + problems > 0 ? closing.unfinished : closing.done}</strong></p>
    ${state.isOnline ? (state.isBusy || isListBehind(state)) && html`<p>${words.listBehind}</p>` : html`<p>${closing.offline}</p>`}
    ${shifts}<section><h2>${words.today}</h2>
    <dl>${row(closing.site, words.sales(sales.site))}${row(closing.thisTill, words.sales(sales.own))}
      ${row(closing.undone, sales.undone)}${row(closing.waiting, slips)}${row(closing.unsent, unsent)}
      ${row(closing.open, open)}${row(closing.problems, problems)}</dl></section>
    ${ofProducts}</article>`;
}

/** @param {Shift} shift */
function ofShift(shift) {
  const { closing } = words;
  const [from, until] = [shift.fromMs, shift.untilMs].map((ms) => ms !== undefined && `${date(ms)} ${time(ms)}`);
  const sold = soldIn(till.value, shift).map(({ product, steps }) => row(productName(product), measured(steps, product)));
  return html`<section class="shift"><h2>${until ? closing.closedShift : closing.shift}</h2>
    <dl>${row(closing.from, from)}${until && row(closing.until, until)}
      ${row(closing.sales, shift.sales)}${row(closing.undone, shift.undone)}${sold}</dl></section>`;
}
