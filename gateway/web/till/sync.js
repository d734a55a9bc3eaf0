// Keeps the till and the ledger in step: sends what waits, and reads the stock, the rules and the sales of the site.

import { hasUnsent, joined, onSale, reconciled, siteFrom } from "./books.js";
import { ask, compareClocks, watched } from "./connection.js";
import { listSiteSales, refusal } from "./gateway.js";
import * as journal from "./journal.js";
import { connectionChanged, learned } from "./machine.js";
import { sendAll } from "./outbox.js";
import { followHistory, resendAll } from "./resend.js";
import { dispatch, now, remember, till } from "./store.js";

/** @import { SiteSale } from "./types.js" */

/** @typedef {{ sold: bigint | string, voided: bigint | string }} Totals */

/** The stock has a sale after this time. */
const STOCK_DELAY_MS = 1500;
/** The shortest and the longest mean pause between two rounds. */
const PAUSE_MIN_MS = 5000;
const PAUSE_MAX_MS = 40_000;
/** How often a till with nothing to send looks for what other tills have done. */
const LOOK_MS = 25_000;
/** How often it asks for the rules, so that it knows a new one before an outage. */
const RULES_MS = 900_000;
/** How often it sends settled slips again that the cluster has not confirmed. */
const RESEND_MS = 60_000;

/** By `performance.now()`. */
let resentAt = -Infinity;
let lookedAt = -Infinity;
let rulesReadAt = -Infinity;
/** The totals of the stock when the site's sales were listed. They are listed again only when these change. */
let listedTotals = "";

/** Reads what changes in the journal while the page is open. */
export async function readJournal() {
  for (let version = -1; version !== journal.version; ) {
    version = journal.version;
    const { books } = till.value;
    const site = siteFrom(await journal.fact("site"));
    const timeZone = site && onSale({ ...books, site }).program.timeZone;
    const sales = await journal.sales(now(), books.clock.answeredAtMs, timeZone);
    const [slips, resending, changes] = [await journal.waiting(), await journal.resending(), await journal.changes()];
    // Otherwise, a sale that was made meanwhile would leave the list.
    if (version === journal.version) dispatch(learned, { site, sales, slips, resending, changes });
  }
}

/** Reads the rules of all programs. Without an answer, as from a gateway of an earlier release, the known ones stay. */
export async function refreshRules() {
  const rules = { ...till.value.books.rules };
  try {
    for (const { id } of siteFrom(await journal.fact("site"))?.programs ?? []) {
      rules[id] = (await ask("Ration", "getRules", { program: id })).periods;
    }
  } catch {
    if (!till.value.isOnline) return;
  }
  rulesReadAt = performance.now();
  remember("rules", rules);
}

/** Reads the stock if there is a connection, and then the journal. Returns the stock's totals, or null without an answer. */
async function refresh() {
  let totals = null;
  try {
    const { products, notice, readAt } = await ask("Stock", "getStock", {});
    if (compareClocks(readAt)) syncNow();
    remember("stock", { products, notice });
    dispatch(connectionChanged, { isOnline: true, refused: null });
    const figures = /** @type {(Totals & { decimal?: Totals })[]} */ (products).map((it) => it.decimal ?? it);
    totals = figures.map((it) => `${it.sold} ${it.voided}`).join();
    const isSiteNew = !till.value.books.site;
    if (isSiteNew || performance.now() - rulesReadAt > RULES_MS) await refreshRules();
  } catch (error) {
    dispatch(connectionChanged, { isOnline: refusal(error) !== null, refused: refusal(error) });
  }
  await readJournal();
  return totals;
}

export const refreshSoon = () => setTimeout(refresh, STOCK_DELAY_MS);

/** Reads a stock that has every sale which the ledger has answered for. Nothing is sent meanwhile. */
export const refreshExactly = () =>
  navigator.locks.request("slips", async () => {
    await readJournal();
    const isRecent = till.value.books.sales.some(
      (sale) => Math.abs(now() - (sale.answeredAtMs ?? sale.soldAtMs)) < STOCK_DELAY_MS,
    );
    if (isRecent) await new Promise((resolve) => setTimeout(resolve, STOCK_DELAY_MS));
    await refresh();
  });

/** Also reads the sales of the site. They tell which sales without an answer were recorded, and which others have undone. */
export async function look() {
  const totals = await refresh();
  if (totals === null) return;
  lookedAt = performance.now();
  if (totals === listedTotals || !till.value.books.site) return;
  /** @type {SiteSale[] | null} */
  const rows = await watched(listSiteSales(onSale(till.value.books).program.id)).catch(() => null);
  if (!rows) return;
  const siteSales = joined(till.value.books, rows);
  const recorded = new Map(siteSales.map((sale) => [sale.requestId, sale]));
  for (const sale of till.value.books.sales) {
    const listed = recorded.get(sale.requestId);
    if (reconciled(sale, listed) !== sale) await journal.changeSale(sale.requestId, (kept = sale) => reconciled(kept, listed));
  }
  listedTotals = totals;
  await readJournal();
  dispatch(learned, { siteSales });
}

let isWanted = false;
let wake = () => {};

/** Ends the pause before the next round. */
export function syncNow() {
  isWanted = true;
  wake();
}

/** Sends and reads everything at once, as before the closing report. Ends when the ledger has answered, or has not. */
export async function roundNow() {
  [lookedAt, resentAt] = [-Infinity, -Infinity];
  await round(true).catch(() => {});
}

/**
 * Runs for as long as the page is open. Rounds are at most a minute apart, and not at the same time in all tills.
 * @param {() => void} afterRound
 */
export async function keepInStep(afterRound) {
  for (let pauseMs = PAUSE_MIN_MS; ; afterRound()) {
    await new Promise((resolve) => {
      wake = () => resolve(null);
      setTimeout(resolve, isWanted ? 0 : pauseMs * (0.5 + Math.random()));
    });
    const wasWanted = isWanted;
    isWanted = false;
    try {
      await round(wasWanted);
      pauseMs = PAUSE_MIN_MS;
    } catch {
      pauseMs = Math.min(pauseMs * 2, PAUSE_MAX_MS);
    }
  }
}

/** @param {boolean} wasWanted */
async function round(wasWanted) {
  if (!till.value.books.device) return;
  // First, so that slips are settled under the history that the journal has.
  if (await followHistory()) await readJournal();
  try {
    await sendAndRead(wasWanted);
  } finally {
    if (till.value.isOnline && till.value.books.resending.length > 0) await resend();
  }
}

/** A slip that goes on waiting, as for an operator, makes the rounds no slower, and is tried less often than they run. */
async function resend() {
  if (performance.now() - resentAt < RESEND_MS) return;
  resentAt = performance.now();
  await resendAll().catch(() => {});
  await refresh();
}

/** @param {boolean} wasWanted */
async function sendAndRead(wasWanted) {
  const { books, isOnline } = till.value;
  const isLookDue = !books.site || (!document.hidden && performance.now() - lookedAt > LOOK_MS);
  const read = isLookDue ? look : refresh;
  if (hasUnsent(books)) {
    // A refusal can last, so the till must learn why.
    await sendAll().finally(() => (till.value.isOnline ? read() : readJournal()));
    refreshSoon();
  } else if (wasWanted || isLookDue || !isOnline) {
    await read();
  }
}
