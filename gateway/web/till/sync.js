// Keeps the till and the ledger in step: sends what waits, and reads the stock, the rules and the sales of the site.

import { afterSale, hasUnsent, joined, onSale, reconciled, siteFrom } from "./books.js";
import { ask, compareClocks } from "./connection.js";
import { refusal } from "./gateway.js";
import * as journal from "./journal.js";
import { connectionChanged, isAnswering, learned } from "./machine.js";
import { sendAll } from "./outbox.js";
import { isListBehind, isListDue, lookPauseMs, totalsOf } from "./pace.js";
import { followHistory, resendAll } from "./resend.js";
import { dispatch, now, remember, till } from "./store.js";

/** @import { Books, Sale, SiteSale } from "./types.js" */

/** The stock has a sale after this time. */
const STOCK_DELAY_MS = 1500;
/** The shortest and the longest mean pause between two rounds. */
const PAUSE_MIN_MS = 5000;
const PAUSE_MAX_MS = 40_000;
/** The first read of the stock after this time also reads the rules, so that the till knows a new one before an outage. */
const RULES_MS = 840_000;
/** How often the till sends settled slips again that the cluster has not confirmed. */
const RESEND_MS = 60_000;

/** By `performance.now()`. */
let resentAt = -Infinity;
let lookedAt = -Infinity;
let rulesReadAt = -Infinity;
let soldAt = -Infinity;
/** @type {Parameters<typeof lookPauseMs>[1]} */
let lastRead = "waiting";
/** @type {ReturnType<typeof setTimeout> | undefined} */
let refreshTimer;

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
    if (!isAnswering(till.value)) return;
  }
  rulesReadAt = performance.now();
  remember("rules", rules);
}

/** Reads the stock if there is a connection, and then the journal. Returns whether the ledger has answered. */
async function refresh() {
  const askedAt = performance.now();
  const onHand = () => till.value.books.stock?.products.map((it) => (it.decimal ?? it).onHand).join();
  try {
    const { products, notice, readAt } = await ask("Stock", "getStock", {});
    if (compareClocks(readAt)) syncNow();
    const expected = onHand();
    remember("stock", { products, notice });
    lastRead = onHand() === expected ? "idle" : "changing";
    if (askedAt - soldAt < STOCK_DELAY_MS) refreshSoon();
    dispatch(connectionChanged, { refused: null });
    const isSiteNew = !till.value.books.site;
    if (isSiteNew || performance.now() - rulesReadAt > RULES_MS) await refreshRules();
    return true;
  } catch (error) {
    lastRead = "waiting";
    dispatch(connectionChanged, { refused: refusal(error) });
    return false;
  } finally {
    await readJournal();
  }
}

function refreshSoon() {
  clearTimeout(refreshTimer);
  refreshTimer = setTimeout(refresh, STOCK_DELAY_MS);
}

/**
 * Takes a recorded sale from the known stock, which saves a call.
 * @param {Sale} sale
 * @param {Books["stock"]} before the stock when the sale was sent; one that was read since may already have it
 */
export function countSale(sale, before) {
  soldAt = performance.now();
  if (!before || before !== till.value.books.stock) refreshSoon();
  else remember("stock", { ...before, products: afterSale(before.products, sale) });
}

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

/** Reads the stock, and the sales of the site if they are due. */
export async function look(isListWanted = false) {
  lookedAt = performance.now();
  if ((await refresh()) && till.value.books.site && (isListWanted || isListDue(till.value))) await list();
}

/** Reads the sales of the site at once if others have changed them: another till may have finished a visit that is open here. */
export async function catchUp() {
  if ((await refresh()) && till.value.books.site && isListBehind(till.value)) await list();
}

/** Reads the sales of the site. They tell which sales without an answer were recorded, and which others have undone. */
async function list() {
  /** @param {AsyncIterable<{ sales: SiteSale[] }>} messages */
  const read = async (messages) => {
    const all = [];
    for await (const { sales } of messages) all.push(...sales);
    return all;
  };
  const program = onSale(till.value.books).program.id;
  /** @type {SiteSale[] | null} */
  const rows = await ask("Stock", "listSiteSales", { program }, { timeoutMs: 10_000, read }).catch(() => null);
  if (!rows) {
    lastRead = "waiting";
    return;
  }
  const siteSales = joined(till.value.books, rows);
  const recorded = new Map(siteSales.map((sale) => [sale.requestId, sale]));
  for (const sale of till.value.books.sales) {
    const listed = recorded.get(sale.requestId);
    if (reconciled(sale, listed) !== sale) await journal.changeSale(sale.requestId, (kept = sale) => reconciled(kept, listed));
  }
  await readJournal();
  dispatch(learned, { siteSales });
  dispatch(learned, { listing: { atMs: now(), ...totalsOf(till.value) } });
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
  resentAt = -Infinity;
  await round(true, true).catch(() => {});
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
async function round(wasWanted, isListWanted = false) {
  if (!till.value.books.device) return;
  // First, so that slips are settled under the history that the journal has.
  if (await followHistory()) await readJournal();
  try {
    await sendAndRead(wasWanted, isListWanted);
  } finally {
    if (isAnswering(till.value) && till.value.books.resending.length > 0) await resend();
  }
}

/** A slip that goes on waiting, as for an operator, makes the rounds no slower, and is tried less often than they run. */
async function resend() {
  if (performance.now() - resentAt < RESEND_MS) return;
  resentAt = performance.now();
  await resendAll().catch(() => {});
  await refresh();
}

/**
 * @param {boolean} wasWanted
 * @param {boolean} isListWanted
 */
async function sendAndRead(wasWanted, isListWanted) {
  const { books, isOnline } = till.value;
  const isLookDue =
    isListWanted || !books.site || (!document.hidden && performance.now() - lookedAt > lookPauseMs(till.value, lastRead));
  const read = () => (isLookDue ? look(isListWanted) : refresh());
  const { version } = journal;
  if (hasUnsent(books)) {
    await sendAll().catch(async (error) => {
      // A refusal can last, so the till must learn why.
      await (isAnswering(till.value) ? read() : readJournal());
      throw error;
    });
  }
  // What goes on waiting, as for an operator, has not changed the stock.
  const hasSent = journal.version !== version;
  if (hasSent || wasWanted || isLookDue || !isOnline) await read();
  if (hasSent) refreshSoon();
}
