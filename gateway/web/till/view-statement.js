// The site's statement, on the screen and on a roll of 58 mm.

import { hasUnsent, productOf } from "./books.js";
import { inZone } from "./clock.js";
import { amount, html, productName } from "./format.js";
import { textOf } from "./quantity.js";
import { periodsOf, statementAsked } from "./statement.js";
import { dispatch, till } from "./store.js";
import { Head, row } from "./view-sheet.js";
import { explain, locale, words } from "./words.js";

/** @import { StatementLine } from "./types.js" */

/** No product has more. The till does not know those of a program that was removed. */
const DECIMALS = 3;

const days = inZone(locale, { dateStyle: "medium", numberingSystem: "latn" });
const months = inZone(locale, { year: "numeric", month: "long", calendar: "gregory", numberingSystem: "latn" });

/** @param {string} name of a period */
const periodText = (name) => (name.split("-").length === 2 ? months : days)(Date.parse(name), "UTC");

/** @param {string} text */
const steps = (text) => Math.round(Number(text) * 10 ** DECIMALS);

/** @param {{ name: string, statement: import("./types.js").Statement }} props */
export function Statement({ name, statement: { lines, refusal } }) {
  const state = till.value;
  const texts = words.statement;
  /** @param {{ target: HTMLSelectElement }} event */
  const choose = ({ target }) => dispatch(statementAsked, target.value);
  const options = [...periodsOf(state).keys()].map((one) => html`<option value=${one}>${periodText(one)}</option>`);
  const choice = html`<label>${texts.period} <select value=${name} onChange=${choose}>${options}</select></label>`;
  if (refusal !== undefined) {
    // The clerk has entered nothing that could be invalid. The cluster's upgrade is not finished, or the till's date is wrong.
    return html`${choice}<p role="alert">${texts.failed} ${refusal === "INVALID_FIELD" ? words.askOperator : explain(refusal)}</p>`;
  }
  if (!lines) return html`${choice}<p>${words.checking}</p>`;
  const remarks = [
    lines.length === 0 ? texts.empty : lines.every((line) => line.isClosed) ? texts.closed : texts.open,
    lines.some((line) => line.isPartial) && texts.partial,
    hasUnsent(state.books) && words.closing.notDone,
  ];
  return html`${choice}<article class="sheet closing statement">
    <${Head} title=${texts.title} atMs=${state.nowMs} />
    <p><strong>${periodText(name)}</strong></p>
    ${remarks.filter(Boolean).map((remark) => html`<p>${remark}</p>`)}
    ${lines.map((line) => html`<${Product} line=${line} />`)}</article>`;
}

/** @param {{ line: StatementLine }} props */
function Product({ line }) {
  const product = productOf(till.value.books, line.product);
  /** @type {(name: string, text: string) => unknown} The mark keeps a minus before its number in text from right to left. */
  const figure = (name, text) => row(words.statement[name], `\u200e${amount(text, product.unit)}`);
  /** @param {(keyof StatementLine)[]} names */
  const figures = (...names) => names.map((name) => figure(name, String(line[name])));
  /** @param {(keyof StatementLine)[]} names Most are 0, and the roll is narrow. */
  const parts = (...names) => figures(...names.filter((name) => Number(line[name]) !== 0));
  const handedOver = steps(line.sold) - steps(line.returned) - steps(line.unsettled);
  return html`<h2>${productName(product)}</h2>
    <dl>${figures("opening", "received", "adjusted")}${parts("variance")}
      ${figures("sold")}${parts("soldOnPaper", "soldIrregular", "soldLate")}${figures("returned", "closing")}</dl>
    <dl>${figure("handedOver", textOf(handedOver, DECIMALS))}${parts("unsettledClosing")}</dl>`;
}
