// Keeps the till and the ledger in step: sends what waits, and reads the stock, the rules and the sales of the site.

import { afterSale, hasUnsent, joined, onSale, reconciled, siteFrom } from "./books.js";
import { startOfDayMs } from "./clock.js";
import { ask, compareClocks } from "./connection.js";
import { LONG_CALL_MS, refusal } from "./gateway.js";
import * as journal from "./journal.js";
import { limitMs } from "./line.js";
import { connectionChanged, isAnswering, learned } from "./machine.js";
import { sendAll } from "./outbox.js";
import { isListDue, lookPauseMs, totalsOf } from "./pace.js";
import { followHistory, resendAll } from "./resend.js";
import { dispatch, now, remember, till } from "./store.js";

/** @import { Books, Purchase, Sale, SiteSale } from "./types.js" */

/** The stock has a sale after this time. */
const STOCK_DELAY_MS = 1500;
/** The shortest and the longest mean pause between two rounds. */
const PAUSE_MIN_MS = 5000;
const PAUSE_MAX_MS = 40_000;
/** The first read of the stock after this time also reads the rules, so that the till knows a new one before an outage. */
const RULES_MS = 840_000;
/** The 700 sales of a long day take 13 seconds at 40 kbit/s. */
const LIST_MS = 20_000;
/** How often the till sends settled slips again that the cluster has not confirmed. */
const RESEND_MS = 60_000;

/** By `performance.now()`. */
let resentAt = -Infinity;
let lookedAt = -Infinity;
let soldAt = -Infinity;
/** @type {Parameters<typeof lookPauseMs>[1]} */
let lastRead = "waiting";
/** @type {ReturnType<typeof setTimeout> | undefined} */
let refreshTimer;
/** The steady clock stops while a phone sleeps, and the wall clock can be set back. Rules are due by either. */
const clocks = () => [performance.now(), Date.now()];
/** @type {Map<string, number[]>} When each program's rules were asked for, by `clocks`. */
const rulesAskedAt = new Map();
/** The rules of the other programs are read one after the other, so that they leave the line to customers. */
let otherRules = Promise.resolve();

/** Reads what changes in the journal while the page is open. */
export async function readJournal() {
  for (let version = -1; version !== journal.version;) {
    version = journal.version;
    const { books } = till.value;
    const site = siteFrom(await journal.fact("site"));
    const timeZone = site && onSale({ ...books, site }).program.timeZone;
    const sales = await journal.sales(now(), books.clock.answeredAtMs, timeZone);
    const [slips, resending, changes] = [await journal.waiting(), await journal.resending(), await journal.changes()];
    const correctionsInDoubt = (await journal.correctionsInDoubt()).length;
    const shifts = await journal.fact("shifts");
    // This raises the version, so the journal is read again. On a full disk, the closing report has only the day.
    if (timeZone && !shifts) await journal.beginShift(startOfDayMs(now(), timeZone)).catch(() => {});
    // Otherwise, a sale that was made meanwhile would leave the list.
    if (version === journal.version) dispatch(learned, { site, sales, slips, resending, correctionsInDoubt, changes, shifts });
  }
}

/**
 * Reads the rules of a program. Without an answer, the known ones stay.
 * @param {string} program
 */
export async function readRules(program) {
  rulesAskedAt.set(program, clocks());
  try {
    const { periods } = await ask("Ration", "getRules", { program }, { timeoutMs: limitMs(LONG_CALL_MS) });
    await remember("rules", { ...till.value.books.rules, [program]: periods });
  } catch {
    rulesAskedAt.delete(program);
    lastRead = "waiting";
  }
}

/** Reads the rules that are due, and waits only for those of the program on sale: all together can take a minute on a slow line. */
async function refreshRules() {
  const site = siteFrom(await journal.fact("site"));
  if (!site) return;
  if (!till.value.books.site) rulesAskedAt.clear();
  /** @param {{ id: string }[]} programs */
  const readDue = async (programs) => {
    for (const { id } of programs) {
      const isFresh = rulesAskedAt.get(id)?.every((askedAt, at) => clocks()[at] - askedAt < RULES_MS);
      if (!isFresh && isAnswering(till.value)) await readRules(id);
    }
  };
  await readDue([onSale({ ...till.value.books, site }).program]);
  otherRules = otherRules.then(() => readDue(site.programs));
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
    await refreshRules();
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
  if (lastRead === "idle") lastRead = "selling";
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
  if (!(await refresh()) || !till.value.books.site) return;
  if (isListWanted || isListDue(till.value)) await list();
  // Without a list, the till still notices when a sale is undone from now on.
  else if (!till.value.books.listing) dispatch(learned, { listing: { ...totalsOf(till.value), atMs: 0, unlisted: "unread" } });
}

/**
 * Keeps what the ledger says of this till's sales: which are recorded, settled or undone.
 * @param {(SiteSale | Purchase)[]} sales
 */
export async function reconcile(sales) {
  const recorded = new Map(sales.map((sale) => [sale.requestId, sale]));
  const changed = till.value.books.sales.filter((sale) => reconciled(sale, recorded.get(sale.requestId)) !== sale);
  for (const sale of changed)
    await journal.changeSale(sale.requestId, (kept = sale) => reconciled(kept, recorded.get(sale.requestId)));
  if (changed.length > 0) await readJournal();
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
  const rows = await ask("Stock", "listSiteSales", { program }, { timeoutMs: limitMs(LIST_MS), read }).catch(() => null);
  if (!rows) {
    lastRead = "waiting";
    return;
  }
  const siteSales = joined(till.value.books, rows);
  await reconcile(siteSales);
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
  // The totals of the shift must not wait for the ledger.
  await readJournal().catch(() => {});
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
    const { resending, correctionsInDoubt } = till.value.books;
    if (isAnswering(till.value) && resending.length + correctionsInDoubt > 0) await resend();
  }
}

/** A slip that goes on waiting, as for an operator, makes the rounds no slower, and is tried less often than they run. */
async function resend() {
  if (performance.now() - resentAt < RESEND_MS) return;
  resentAt = performance.now();
  if (await resendAll().catch(() => false)) resentAt = -Infinity;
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
