// The sales of the site's day.

import { isSold, listed, sumOfUnits, todayMs } from "./books.js";
import { handedOver } from "./counter.js";
import { day, html, soldName, time, wordFor } from "./format.js";
import { dispatch, till } from "./store.js";
import { undoAsked } from "./tasks.js";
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
    const look = JSON.stringify({ ...sale, sealed: null, fromMs });
    if (drawn.get(sale.requestId)?.look !== look) drawn.set(sale.requestId, { look, row: row(sale, fromMs) });
    return drawn.get(sale.requestId)?.row;
  });
  return html`<h2>${words.today} <b>${words.totals(counted.length, sumOfUnits(counted))}</b></h2><ul>${rows}</ul>`;
}

/**
 * @param {Sale} sale
 * @param {number} todayMs
 */
function row(sale, todayMs) {
  const isOpen = sale.isUnsure && isSold(sale);
  const remarks = [soldName(sale), wordFor(words.outcomes, sale.outcome), sale.isRefused && words.undoRefused];
  const undo = html`<button onClick=${() => dispatch(undoAsked, sale)}>${words.undo}</button>`;
  const keep = html`<button class="confirms" onClick=${() => dispatch(handedOver, sale)}>${words.handedOver}</button>`;
  return html`<li key=${sale.requestId} class=${sale.isForeign ? "foreign" : "own"}>
    <time>${sale.soldAtMs >= todayMs ? time(sale.soldAtMs) : day(sale.soldAtMs)}</time>
    <span>${words.customer(sale.name)} <b>${words.units(sale.quantity)}</b> ${sale.isPaper && html`<i>${words.paper}</i>`}
      <small>${remarks.filter(Boolean).join(" · ")}</small></span>
    ${isSold(sale) ? undo : sale.undoId ? words.undoing : words.undone}
    ${isOpen && html`<p class="warning">${words.unsure}${keep}</p>`}
  </li>`;
}
