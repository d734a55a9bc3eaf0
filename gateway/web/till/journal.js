// What the till must not lose: its key, its slips, and today's sales. Every write is durable before it returns.
//
// It never holds a readable ID.

const done = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

const opened = (() => {
  const request = indexedDB.open("till", 1);
  request.onupgradeneeded = () => {
    request.result.createObjectStore("facts");
    request.result.createObjectStore("slips", { keyPath: "sequence" });
    request.result.createObjectStore("sales", { keyPath: "requestId" });
  };
  return done(request);
})();

async function write(stores, change) {
  const transaction = (await opened).transaction(stores, "readwrite", { durability: "strict" });
  change(...stores.map((store) => transaction.objectStore(store)));
  await new Promise((resolve, reject) => {
    transaction.oncomplete = resolve;
    transaction.onabort = () => reject(transaction.error);
  });
}

const all = async (store) => done((await opened).transaction(store).objectStore(store).getAll());

/** Such as "device": its name and its key. */
export const fact = async (name) => done((await opened).transaction("facts").objectStore("facts").get(name));

export const setFact = (name, value) => write(["facts"], (facts) => facts.put(value, name));

/** Whether a sale is on a slip that has no final answer yet. */
export const isWaiting = (sale) => sale.isPaper && sale.outcome === undefined;

/**
 * The sales of today in the program's time zone, newest first, and older ones that the ledger has answered for only today,
 * or not yet: these can be undone, too. Others are forgotten, because they say who bought here.
 * @param {number} nowMs
 * @param {number | null} answeredAtMs the ledger's time in an answer. Only this deletes sales: the machine's clock can jump.
 */
export async function sales(nowMs, answeredAtMs) {
  const timeZone = (await fact("site"))?.timeZone;
  const { format: day } = new Intl.DateTimeFormat("en", { timeZone });
  const isOpen = (sale) => sale.undoId || isWaiting(sale);
  const isOver = (sale, atMs) => {
    const lastMs = sale.answeredAtMs ?? sale.soldAtMs;
    // If the clock was set back, sales of its old day stay.
    return !isOpen(sale) && lastMs < atMs && day(lastMs) !== day(atMs);
  };
  const kept = await all("sales");
  const over = kept.filter((sale) => isOver(sale, answeredAtMs ?? 0));
  if (over.length > 0) await write(["sales"], (sales) => over.forEach(({ requestId }) => sales.delete(requestId)));
  return kept.filter((sale) => !isOver(sale, nowMs)).sort((a, b) => b.soldAtMs - a.soldAtMs);
}

/** Sales that the clerk has undone, and the ledger has not yet. */
export const beingUndone = async () => (await all("sales")).filter((sale) => sale.undoId);

export const putSale = (sale) => write(["sales"], (sales) => sales.put(sale));

/** Slips without a final answer, oldest first. */
export const waiting = async () => (await all("slips")).filter((slip) => slip.outcome === undefined);

/**
 * Numbers a slip and keeps it with its sale. An IndexedDB transaction does not survive waiting for a signature, so a lock
 * keeps numbers unique.
 * @param {(sequence: number) => Promise<object>} make makes the signed slip
 * @param {object} sale
 */
export const addSlip = (make, sale) =>
  navigator.locks.request("journal", async () => {
    const sequence = ((await fact("sequence")) ?? 0) + 1;
    const slip = await make(sequence);
    await write(["facts", "slips", "sales"], (facts, slips, sales) => {
      facts.put(sequence, "sequence");
      slips.add(slip);
      sales.put(sale);
    });
    return slip;
  });

/** Replaces a slip that still waits. */
export const putSlip = (slip) => write(["slips"], (slips) => slips.put(slip));

/** Notes the final answer to a slip, and with its sale. The slip stays in the journal. */
export const settle = (slip, outcome, answeredAtMs) =>
  write(["slips", "sales"], (slips, sales) => {
    slips.put({ ...slip, outcome });
    const sale = sales.get(slip.requestId);
    sale.onsuccess = () => sale.result && sales.put({ ...sale.result, outcome, answeredAtMs });
  });
