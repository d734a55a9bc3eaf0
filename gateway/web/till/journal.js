// What the till must not lose: its key, its slips, its recent corrections, and today's sales. Every write is durable before it returns.
//
// It never holds a readable ID.
//
// The fact "format" numbers what is stored; without it, the format is 1. The version of the database rises only with a format that
// the page of an earlier release would misread, because that page cannot open it afterwards.

import { heldChanges, isAuthorised, isInQuestion, isSold, isWaiting } from "./books.js";
import { expired, expiredCorrections, inDoubt, keptCorrection, undoneAmong } from "./kept.js";
import { NOTHING, pruned, withSale } from "./memory.js";
import { closed, emptyShift, withChange } from "./shift.js";

/** @import { Change, KeptCorrection, Memory, Sale, Slip } from "./types.js" */

/**
 * 2: the fact "history", and the fields `resend` and `isUndone` of slips.
 * 3: extended programs. Sales and slips with `lines`, grants and settlements, and changes of the stock with decimals.
 * 4: the facts "memory PROGRAM TAG" and "counts", and the fields `tag`, `problem`, `pump` and `balance` of sales. The fact
 *    "isSuspended", `lateAnswer` of sales, and `allowed` and `fromMs` of allowances may be missing. So may the facts
 *    "correction SALE".
 * 5: the fact "shifts", and the fields `dating`, `isUnseen` and `isUncounted` of sales.
 */
const FORMAT = 5;

/** As long as a slip can settle a grant. */
const SETTLE_MS = 35 * 86_400_000;

const MEMORY = "memory ";
const memories = () => IDBKeyRange.bound(MEMORY, `${MEMORY}\uffff`);
const CORRECTION = "correction ";
const corrections = () => IDBKeyRange.bound(CORRECTION, `${CORRECTION}\uffff`);

const done = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

function open() {
  const request = indexedDB.open("till", 1);
  request.onupgradeneeded = () => {
    request.result.createObjectStore("facts");
    request.result.createObjectStore("slips", { keyPath: "sequence" });
    request.result.createObjectStore("sales", { keyPath: "requestId" });
  };
  return done(request);
}

let opened = open();

/** Calls `use` with a new transaction. Phones close the database of a page in the background, so this opens it again. */
async function transact(use, ...options) {
  const tried = opened;
  let transaction;
  try {
    transaction = (await tried).transaction(...options);
  } catch {
    if (opened === tried) opened = open();
    transaction = (await opened).transaction(...options);
  }
  return use(transaction);
}

const query = (store, ask) => transact((transaction) => done(ask(transaction.objectStore(store))), store);

function commit(stores, change, durability) {
  const use = (transaction) =>
    new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = () => reject(transaction.error);
      change(...stores.map((store) => transaction.objectStore(store)));
    });
  return transact(use, stores, "readwrite", { durability });
}

/** Counts the writes, so that a reader can tell whether it has seen the last. */
export let version = 0;

/** @param {Slip[]} [slips] those that the change writes. It may add to this list while it runs. */
async function write(stores, change, slips = []) {
  await commit(stores, change, "strict");
  for (const slip of slips) index(slip);
  version += 1;
}

const all = (store) => query(store, (it) => it.getAll());

/**
 * The slips that must be sent, by their sequence, so that a sale does not read the finished ones. Null: not read yet.
 * An index in the database would raise its version, and the page of an earlier release could then not open it.
 * @type {Map<number, Slip> | null}
 */
let unsent = null;

/** @param {Slip} slip */
const index = (slip) => (slip.outcome === undefined || slip.resend ? unsent?.set(slip.sequence, slip) : unsent?.delete(slip.sequence));

/** Reads every slip, and renews the index. Transactions run in their order, so no write falls between the two. */
async function allSlips() {
  const slips = await all("slips");
  unsent = new Map();
  slips.forEach(index);
  return slips;
}

/** Oldest first. */
async function unsentSlips() {
  if (!unsent) await allSlips();
  return [...(unsent?.values() ?? [])].sort((a, b) => a.sequence - b.sequence);
}

/** Such as "device": its name and its key. */
export const fact = (name) => query("facts", (facts) => facts.get(name));

export const setFact = (name, value) => write(["facts"], (facts) => facts.put(value, name));

/** Keeps a new registration with its keys. At another site, the till forgets what it knew of the one before. */
export async function register(device, keys) {
  const isMoved = (await fact("device"))?.siteCode !== device.siteCode;
  const settled = isMoved ? (await all("slips")).filter((slip) => slip.outcome !== undefined) : [];
  await write(["facts", "sales", "slips"], (facts, sales, slips) => {
    if (isMoved) sales.clear();
    if (isMoved) facts.delete(memories());
    if (isMoved) facts.delete(corrections());
    for (const { sequence } of settled) slips.delete(sequence);
    const outdated = ["next keys", "isRevoked", ...(isMoved ? ["site", "stock", "rules", "open change", "counts", "isSuspended", "shifts"] : [])];
    for (const name of outdated) facts.delete(name);
    facts.put(keys, "keys");
    facts.put(device, "device");
  });
  unsent = null;
}

/**
 * The sales of today in the program's time zone, newest first, and older ones that the ledger has answered for only today,
 * or not yet: these can be undone, too. Others are forgotten, because they say who bought here.
 * @param {number} nowMs
 * @param {number | null} answeredAtMs the ledger's time in an answer. Only this deletes sales: the machine's clock can jump.
 * @param {string | undefined} timeZone
 * @returns {Promise<Sale[]>}
 */
export async function sales(nowMs, answeredAtMs, timeZone) {
  const { format: day } = new Intl.DateTimeFormat("en", { timeZone });
  const isOpen = (sale, atMs) =>
    sale.undoId || sale.settleId || sale.problem || isWaiting(sale) || isInQuestion(sale) ||
    (isAuthorised(sale) && atMs - sale.soldAtMs < SETTLE_MS);
  const isOver = (sale, atMs) => {
    const lastMs = sale.answeredAtMs ?? sale.soldAtMs;
    // If the clock was set back, sales of its old day stay.
    return !isOpen(sale, atMs) && lastMs < atMs && day(lastMs) !== day(atMs);
  };
  const kept = await all("sales");
  const over = kept.filter((sale) => isOver(sale, answeredAtMs ?? 0));
  if (over.length > 0) {
    const marked = [];
    const forget = (sales, slips) => {
      for (const { requestId } of over) sales.delete(requestId);
      const read = slips.getAll();
      read.onsuccess = () => putAll(slips, undoneAmong(read.result, over), marked);
    };
    await write(["sales", "slips"], forget, marked);
  }
  return kept.filter((sale) => !isOver(sale, nowMs)).sort((a, b) => b.soldAtMs - a.soldAtMs);
}

function putAll(store, slips, written) {
  for (const slip of slips) {
    store.put(slip);
    written.push(slip);
  }
}

/** Sales that the clerk has undone, and the ledger has not yet. */
export const beingUndone = async () => (await all("sales")).filter((sale) => sale.undoId);

/**
 * Sales whose settlement the ledger has not answered.
 * @returns {Promise<Sale[]>}
 */
export const beingSettled = async () => (await all("sales")).filter((sale) => sale.settleId);

/** @returns {Promise<Sale | undefined>} */
export const sale = (requestId) => query("sales", (sales) => sales.get(requestId));

/**
 * Changes of the stock without an answer, oldest first.
 * @returns {Promise<Change[]>}
 */
export const changes = async () => (await fact("changes")) ?? [];

function editChanges(facts, edit) {
  const read = facts.get("changes");
  read.onsuccess = () => facts.put(edit(read.result ?? []), "changes");
}

const withId = (change) => ({ ...change, request: { requestId: crypto.randomUUID(), ...change.request } });

/** Gives a change its request id and keeps it. Returns all that wait. */
export const addChange = (change) => write(["facts"], (facts) => editChanges(facts, (all) => [...all, withId(change)])).then(changes);

/** Returns all changes that still wait. */
export const removeChange = (requestId) =>
  write(["facts"], (facts) => editChanges(facts, (all) => all.filter(({ request }) => request.requestId !== requestId))).then(changes);

/** @returns {Promise<Memory>} */
export const memory = async (tag) => (await fact(MEMORY + tag)) ?? NOTHING;

function editMemory(facts, tag, edit) {
  const read = facts.get(MEMORY + tag);
  read.onsuccess = () => facts.put(edit(read.result ?? NOTHING), MEMORY + tag);
}

/**
 * Changes a memory without waiting for the disk: after a power cut, the till only knows less.
 * @param {string} tag
 * @param {(memory: Memory) => Memory} edit
 */
export function changeMemory(tag, edit) {
  const change = (facts) => {
    editMemory(facts, tag, edit);
    facts.put(FORMAT, "format");
  };
  return commit(["facts"], change, "relaxed");
}

/**
 * Removes from all memories what no longer counts.
 * @param {(program: string) => number} horizonMs
 * @param {number} nowMs
 */
export const forget = (horizonMs, nowMs) =>
  write(["facts"], (facts) => {
    const [keys, values] = [facts.getAllKeys(memories()), facts.getAll(memories())];
    values.onsuccess = () =>
      keys.result.forEach((key, at) => {
        const rest = pruned(values.result[at], horizonMs(key.split(" ")[1]), nowMs);
        if (!rest) facts.delete(key);
        else if (rest !== values.result[at]) facts.put(rest, key);
      });
  });

/** Begins the first shift, unless there is one. It has the sales from this time on that an earlier release has made. */
export const beginShift = (fromMs) =>
  write(["facts", "sales"], (facts, sales) => {
    const [shifts, all] = [facts.get("shifts"), sales.getAll()];
    all.onsuccess = () => {
      const since = all.result.filter((sale) => sale.soldAtMs >= fromMs);
      const open = since.reduce((shift, sale) => withChange(shift, null, sale), emptyShift(fromMs));
      if (!shifts.result) facts.put({ open }, "shifts");
    };
  });

function editShifts(facts, edit) {
  const read = facts.get("shifts");
  read.onsuccess = () => read.result && facts.put(edit(read.result), "shifts");
}

export const closeShift = (nowMs) => write(["facts"], (facts) => editShifts(facts, (shifts) => closed(shifts, nowMs)));

/** Every write of a sale passes here, so that its tickets are used up and given back, and its shift counts it, exactly once. */
function editSale(facts, sales, requestId, edit) {
  const read = sales.get(requestId);
  read.onsuccess = () => {
    const sale = edit(read.result);
    if (sale) sales.put(sale);
    else sales.delete(requestId);
    facts.put(FORMAT, "format");
    const tag = (sale ?? read.result)?.tag;
    if (tag) editMemory(facts, tag, (memory) => withSale(memory, requestId, sale));
    editShifts(facts, (shifts) => ({ ...shifts, open: withChange(shifts.open, read.result, sale) }));
    const changes = heldChanges(read.result, sale);
    if (changes.length > 0) editChanges(facts, (all) => [...all, ...changes.map(withId)]);
  };
}

/**
 * Adds, changes or removes a sale. Returns the changes of the stock that wait.
 * @param {string} requestId
 * @param {(kept: Sale | undefined) => Sale | null} edit
 */
export async function changeSale(requestId, edit) {
  await write(["facts", "sales"], (facts, sales) => editSale(facts, sales, requestId, edit));
  return { changes: await changes() };
}

/**
 * Slips without a final answer, oldest first.
 * @returns {Promise<Slip[]>}
 */
export const waiting = async () => (await unsentSlips()).filter((slip) => slip.outcome === undefined);

/**
 * Numbers a slip and keeps it with its sale. An IndexedDB transaction does not survive waiting for a signature, so a lock
 * keeps numbers unique.
 * @param {(sequence: number) => Promise<any>} make makes the signed slip
 * @param {object} sale
 */
export const addSlip = (make, sale) =>
  navigator.locks.request("journal", async () => {
    const sequence = ((await fact("sequence")) ?? 0) + 1;
    const slip = await make(sequence);
    const add = (facts, slips, sales) => {
      facts.put(sequence, "sequence");
      slips.add(slip);
      editSale(facts, sales, sale.requestId, () => sale);
    };
    await write(["facts", "slips", "sales"], add, [slip]);
    return { slip, changes: await changes() };
  });

/**
 * Settled slips that the cluster may have lost, oldest first.
 * @param {Slip["resend"]} [what] only those of which this is sent
 * @returns {Promise<Slip[]>}
 */
export const resending = async (what) => (await unsentSlips()).filter(({ resend }) => resend && resend === (what ?? resend));

/** @returns {Promise<Slip>} */
export const slip = (sequence) => query("slips", (slips) => slips.get(sequence));

/** Whether the journal has any slip, settled or not, or keeps a correction. */
export const hasAnythingToResend = async () =>
  (await query("slips", (slips) => slips.getAllKeys(null, 1))).length > 0 ||
  (await query("facts", (facts) => facts.getAllKeys(corrections(), 1))).length > 0;

/** @returns {Promise<KeptCorrection[]>} */
const keptCorrections = () => query("facts", (facts) => facts.getAll(corrections()));

/** The settlements and undoings that the cluster may have lost, oldest first. */
export async function correctionsInDoubt() {
  const marked = (await keptCorrections()).filter((it) => it.isInDoubt);
  return marked.sort((a, b) => a.atMs - b.atMs);
}

/**
 * Keeps the settlement or undoing of a sale that the ledger has acknowledged, in place of an earlier one.
 * @param {Sale} sale
 * @param {number} atMs
 */
export const keepCorrection = (sale, atMs) => setFact(CORRECTION + sale.requestId, keptCorrection(sale, atMs));

/** @param {Sale[]} sales */
export const forgetCorrections = (sales) =>
  write(["facts"], (facts) => sales.forEach(({ requestId }) => facts.delete(CORRECTION + requestId)));

/** Keeps another history of the cluster, and marks the slips and corrections that were answered before it, all at once. */
export function noteHistory(historyId) {
  const marked = [];
  const mark = (facts, sales, slips) => {
    const [allSales, allSlips] = [sales.getAll(), slips.getAll()];
    allSlips.onsuccess = () => putAll(slips, inDoubt(allSlips.result, allSales.result), marked);
    const kept = facts.getAll(corrections());
    kept.onsuccess = () => kept.result.forEach((it) => facts.put({ ...it, isInDoubt: true }, CORRECTION + it.sale.requestId));
    facts.put(historyId, "history");
    facts.put(FORMAT, "format");
  };
  return write(["facts", "sales", "slips"], mark, marked);
}

/** Removes the settled slips and the corrections that are too old at this time: they hold encrypted IDs. */
export async function expire(nowMs) {
  const old = expired(await allSlips(), nowMs);
  if (old.length > 0) await write(["slips"], (slips) => old.forEach(({ sequence }) => slips.delete(sequence)));
  for (const { sequence } of old) unsent?.delete(sequence);
  const over = expiredCorrections(await keptCorrections(), nowMs);
  if (over.length > 0) await forgetCorrections(over.map((it) => it.sale));
}

/** Replaces a slip that waits, or is sent again. */
export const putSlip = (slip) => write(["slips"], (slips) => slips.put(slip), [slip]);

/** Notes the final answer to a slip, and with its sale. The slip stays in the journal until it expires. */
export function settle(slip, outcome, answeredAtMs, problem) {
  const settled = { ...slip, outcome };
  const note = (slips, sales) => {
    slips.put(settled);
    const sale = sales.get(slip.requestId);
    sale.onsuccess = () => {
      if (sale.result) sales.put({ ...sale.result, outcome, answeredAtMs, ...(problem && isSold(sale.result) && { problem }) });
    };
  };
  return write(["slips", "sales"], note, [settled]);
}
