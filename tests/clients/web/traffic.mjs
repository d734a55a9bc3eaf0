// Measures the HTTP bytes of a site's only till, with headers and without TLS. It plays half an hour in the middle of a day of 700
// sales in 12 hours, when the day's list has its mean length, and extrapolates. The page's clock skips the pauses.
//
// Usage: QUORATE=BINARY node traffic.mjs

import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { launch, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";
import { customer, enrol, sell } from "./till.mjs";

const [SALES, PLAYED, DAY_MS] = [700, 30, 12 * 3600_000];
const STEP_MS = DAY_MS / SALES / 2;

/** Runs in the page. `skip` moves its steady clock forward, and fires the timers that are due. */
function addSkipping() {
  const [now, set, clear, timers] = [performance.now.bind(performance), setTimeout, clearTimeout, new Map()];
  let skippedMs = 0;
  performance.now = () => now() + skippedMs;
  globalThis.clearTimeout = (id) => timers.delete(id) && clear(id);
  globalThis.setTimeout = (run, ms = 0, ...values) => {
    const fire = () => timers.delete(id) && run(...values);
    const id = set(fire, ms);
    timers.set(id, { fire, dueAt: performance.now() + ms });
    return id;
  };
  globalThis.skip = (ms) => {
    skippedMs += ms;
    for (const { fire, dueAt } of [...timers.values()]) if (dueAt <= performance.now()) fire();
  };
}

const demo = startDemo(["--shards=1"]);
const { port } = new URL((await demo.ready()).till);
let [counts, activeAt] = [{}, 0];
const waiting = new Set();
const relay = createServer((near) => {
  const far = connect(port, "127.0.0.1");
  let name;
  const count = (chunk, requests) => {
    counts[name] ??= { requests: 0, bytes: 0 };
    counts[name].requests += requests;
    counts[name].bytes += chunk.length;
    activeAt = performance.now();
  };
  near.on("data", (chunk) => {
    const start = chunk.toString("latin1").match(/^GET |^POST \S+\/(\w+)/);
    if (start) name = start[1] ?? "files";
    waiting.add(near);
    count(chunk, start ? 1 : 0);
  });
  far.on("data", (chunk) => {
    waiting.delete(near);
    count(chunk, 0);
  });
  near.pipe(far).pipe(near);
  near.on("error", () => far.destroy()).on("close", () => waiting.delete(near));
  far.on("error", () => near.destroy());
});
await once(relay.listen(0, "127.0.0.1").unref(), "listening");

function quiet() {
  activeAt = performance.now();
  return until(() => waiting.size === 0 && performance.now() - activeAt > 300, "the till does not rest");
}

async function measure(name, factor, play) {
  await quiet();
  counts = {};
  await play();
  await quiet();
  const bytes = Object.values(counts).reduce((sum, it) => sum + it.bytes, 0);
  console.log(`${name}: ${Math.round((bytes * factor) / 1000)} kB, from ${JSON.stringify(counts)}`);
}

const browser = await launch();
try {
  const page = await browser.newPage({ locale: "en-US" });
  await page.addInitScript(addSkipping);
  const pass = async (steps) => {
    for (let step = 0; step < steps; step += 1) await page.evaluate((ms) => globalThis.skip(ms), STEP_MS).then(quiet);
  };
  await measure("first load", 1, async () => {
    await enrol(page, "11000004", `http://localhost:${relay.address().port}`);
    await page.evaluate(() => navigator.serviceWorker.ready);
  });
  const earlier = Array.from({ length: (SALES - PLAYED) / 2 }, (_, at) => customer(1000 + at));
  await page.evaluate(async (numbers) => {
    const { call } = await import("/gateway.js");
    for (const number of numbers) {
      const citizen = { scheme: "KR-RRN", number };
      await call("Ration", "record", { requestId: crypto.randomUUID(), citizen, program: "mask", quantity: 2 });
    }
  }, earlier);
  await sleep(2000);
  await page.reload();
  await page.locator(".update button").click();
  await page.locator("aside li.foreign").first().waitFor();
  await measure("a day", SALES / PLAYED, async () => {
    for (let at = 0; at < PLAYED; at += 1) {
      await sell(page, customer(at));
      // The ledger's stock needs real time.
      await sleep(1000);
      await pass(2);
    }
  });
  await measure("an idle hour", 3600_000 / (30 * STEP_MS), () => pass(30));
} finally {
  await browser.close();
  await demo.end();
}
