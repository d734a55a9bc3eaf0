// The sales of the site's day.

import { isAuthorised, isSettleable, isSold, isUndecided, linesOf, listed, todayMs } from "./books.js";
import { customerName, day, groundName, html, named, quantities, soldName, soldQuantity, time, wordFor } from "./format.js";
import { isListBehind } from "./pace.js";
import { summed } from "./quantity.js";
import { settleAsked } from "./settling.js";
import { dispatch, till } from "./store.js";
import { roundNow } from "./sync.js";
import { receiptAsked, undoAsked } from "./tasks.js";
import { words } from "./words.js";

/** @import { Sale } from "./types.js" */

/**
 * By request id. The list of the day can be long: a row that is the same object is not drawn again.
 * @type {Map<string, { look: string, row: unknown }>}
 */
const drawn = new Map();

export function Sales() {
  const [sales, fromMs] = [listed(till.value), todayMs(till.value)];
  const counted = sales.filter((sale) => isSold(sale) && sale.soldAtMs >= fromMs);
  const rows = sales.map((sale) => {
    const look = JSON.stringify({ ...sale, sealed: null, balance: null, fromMs });
    if (drawn.get(sale.requestId)?.look !== look) drawn.set(sale.requestId, { look, row: row(sale, fromMs) });
    return drawn.get(sale.requestId)?.row;
  });
  // Litres and kilograms have no common sum.
  const sum = quantities(summed(counted.flatMap(linesOf)));
  const totals = [words.sales(counted.length), sum].filter(Boolean).join(" · ");
  const update = html`<p class="update"><small>${isListBehind(till.value) && words.listBehind}</small>
    <button onClick=${roundNow}>${words.updateList}</button></p>`;
  return html`<h2>${words.today} <b>${totals}</b></h2>${update}<ul>${rows}</ul>`;
}

/**
 * @param {Sale} sale
 * @param {number} todayMs
 */
function row(sale, todayMs) {
  const exception = sale.exception && (named("grounds", sale.exception) ?? sale.exception);
  const quantity = isAuthorised(sale) ? words.ration.upTo(soldQuantity(sale)) : soldQuantity(sale);
  const settle = html`<button class="settles" onClick=${() => dispatch(settleAsked, sale)}>
    ${sale.orLess ? words.ration.settle : words.ration.giveBack}</button>`;
  const remarks = [
    soldName(sale),
    sale.ground && groundName(sale.ground),
    exception,
    isUndecided(sale) && words.unanswered,
    wordFor(words.outcomes, sale.outcome),
    sale.isRefused && words.undoRefused,
  ];
  const undo = html`<button onClick=${() => dispatch(undoAsked, sale)}>${words.undo}</button>`;
  const when = html`<time>${sale.soldAtMs >= todayMs ? time(sale.soldAtMs) : day(sale.soldAtMs)}</time>`;
  const hasReceipt = isSold(sale) && !sale.isForeign && !sale.isUnsure && !isAuthorised(sale);
  /** @param {Event} event */
  const showReceipt = (event) => {
    event.preventDefault();
    dispatch(receiptAsked, sale);
  };
  // Enter is the scanner's, so the space opens this link.
  const onKey = (/** @type {KeyboardEvent} */ event) => event.key === " " && showReceipt(event);
  return html`<li key=${sale.requestId} class=${sale.isForeign ? "foreign" : "own"}>
    ${hasReceipt ? html`<a href="/" title=${words.receipt.title} onClick=${showReceipt} onKeyDown=${onKey}>${when}</a>` : when}
    <span>${customerName(sale.name)} <b>${quantity}</b> ${sale.isPaper && html`<i>${words.paper}</i>`}
      <small>${remarks.filter(Boolean).join(" · ")}</small></span>
    ${isSettleable(sale) && settle}${isSold(sale) ? undo : sale.undoId ? words.undoing : words.undone}
  </li>`;
}
