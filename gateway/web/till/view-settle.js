// The screen for what was handed over, and the open visits that still wait for it.

import { isAuthorised, linesOf, productOf, todayMs } from "./books.js";
import { refusalOfResumed } from "./counter.js";
import { customerName, day, denialText, html, measured, moment, productName, soldName, soldQuantity, time } from "./format.js";
import { objectionTo } from "./late.js";
import { CONFIRM_KEY, OVERRULE_KEY } from "./machine.js";
import { readQuantity } from "./quantity.js";
import { lineChosen, lineDrafted, pumpChosen, settleAsked, settleConfirmed } from "./settling.js";
import { dispatch, till } from "./store.js";
import { taskClosed } from "./tasks.js";
import { fitted, Pad, Quantity } from "./view-basket.js";
import { explain, words } from "./words.js";

/** @import { Sale, State, Task } from "./types.js" */
/** @import { Screen } from "./view-answer.js" */

/** The numbers among which the clerk can choose. */
const PUMPS = 24;
/** What comes out of a pump has one of these units. */
const PUMPED = /^(l|gal)$/i;
/** A lorry's tank is full after this time. A screen that is left open for longer no longer says to hand anything over. */
const RECENT_MS = 1800_000;

/** @type {(state: State, sale: Sale) => boolean} */
export const isRecent = ({ nowMs }, sale) => nowMs - sale.soldAtMs < RECENT_MS;

/**
 * @param {State} state
 * @param {Task} task
 * @param {Sale} sale
 * @returns {Screen}
 */
export function settlement(state, task, sale) {
  const who = [customerName(sale.name), soldName(sale), time(sale.soldAtMs)].filter(Boolean).join(" · ");
  const rest = form(state, task, sale);
  if (!sale.orLess) return { headline: words.ration.giveBack, who: `${who} · ${soldQuantity(sale)}`, rest };
  const screen = { who: html`<span>${who}</span>${pumpChoice(state, sale)}`, rest };
  if (task.isNew && isAuthorised(sale) && isRecent(state, sale)) {
    return { ...screen, colour: sale.isPaper ? "paper" : "good", headline: words.ration.authorised(soldQuantity(sale)) };
  }
  // The goods of a resumed visit may have been handed over already, so the till only asks.
  const question = sale.soldAtMs >= todayMs(state) ? words.visit.howMuch : words.visit.howMuchOn(day(sale.soldAtMs));
  const details = [words.visit.allowed(soldQuantity(sale)), sale.isAdopted && words.visit.elsewhere];
  const refusal = refusalOfResumed(state);
  if (!refusal) return { ...screen, colour: "resumed", headline: question, details };
  const headline = typeof refusal === "string" ? explain(refusal) : denialText(refusal);
  return { ...screen, colour: "bad", headline, details: [html`<b>${question}</b>`, ...details] };
}

/**
 * @param {State} state
 * @param {Sale} sale
 */
function pumpChoice({ books }, sale) {
  if (sale.isAdopted || !PUMPED.test(productOf(books, sale.product).unit ?? "")) return sale.pump && html`<b>${sale.pump}</b>`;
  const taken = books.sales.filter((it) => isAuthorised(it) && it.requestId !== sale.requestId).map((it) => it.pump);
  const options = Array.from({ length: Math.max(PUMPS, sale.pump ?? 0) }, (_, at) => at + 1).map(
    (pump) => html`<option value=${pump} disabled=${taken.includes(pump)}>${pump}</option>`,
  );
  /** @param {{ target: HTMLSelectElement }} event */
  const choose = ({ target }) => dispatch(pumpChosen, Number(target.value));
  return html`<label>${words.visit.pump}<select value=${sale.pump ?? ""} onChange=${choose}>${options}</select></label>`;
}

/**
 * @param {State} state
 * @param {Task} task
 * @param {Sale} sale
 */
function form({ books, decimalMark }, { texts = [], at: active = 0, problem }, sale) {
  const overrules = problem === "beyondGrant" || problem === "farBeyond";
  const products = linesOf(sale).map((line) => productOf(books, line.product));
  const fields = products.map(
    (product, at) => html`<${Quantity} product=${product} text=${texts[at]} isActive=${at === active}
      label=${(sale.orLess ? words.ration.handedOver : words.ration.kept)(productName(product))}
      choose=${() => dispatch(lineChosen, at)} write=${(/** @type {string} */ text) => dispatch(lineDrafted, { at, text })} />`,
  );
  /** @param {MouseEvent} event */
  const confirm = (event) => {
    event.preventDefault();
    dispatch(settleConfirmed, { overrules });
  };
  const steps = readQuantity(texts[0], products[0], decimalMark);
  const finish = typeof steps === "number" ? words.visit.finishWith(measured(steps, products[0])) : words.ration.settle;
  const label = overrules ? words.ration.saveAnyway : sale.orLess ? finish : words.save;
  return html`<form class="task settle" key=${sale.requestId} onSubmit=${(/** @type {Event} */ event) => event.preventDefault()}>
    <div class="products">${fields}</div>
    ${problem && html`<p role="alert">${words.problems[problem]}</p>`}
    <div class="dock"><${Pad} hasDecimals=${Boolean(products[active].decimals)} /><div class="main pair">
      <button type="button" class="later" onClick=${() => dispatch(taskClosed)}>${sale.orLess ? words.visit.later : words.close}</button>
      <button class="confirms ${overrules ? "overrules" : ""}" style=${fitted(label)} onClick=${confirm}>
        ${label}<kbd>${overrules ? OVERRULE_KEY : CONFIRM_KEY}</kbd></button></div></div></form>`;
}

/** One attendant can serve several pumps. */
export function Grants() {
  const state = till.value;
  const { books, task } = state;
  const open = books.sales.filter((sale) => isAuthorised(sale) && !(task?.texts && sale.requestId === task.sale?.requestId));
  const rows = open.toReversed().map(
    (sale) => html`<li key=${sale.requestId}>
      <button class=${objectionTo(state, sale.requestId) ? "objected" : ""} onClick=${() => dispatch(settleAsked, sale)}>
        ${sale.pump && html`<b>${sale.pump}</b>`}
        <span>${customerName(sale.name)} <small>${moment(sale.soldAtMs)} · ${soldName(sale)} ${soldQuantity(sale)}</small></span>
      </button></li>`,
  );
  return rows.length > 0 && html`<ul class="grants" aria-label=${words.ration.open}>${rows}</ul>`;
}
