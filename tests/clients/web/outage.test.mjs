// A day without network: a till of a running demo sells while the gateway is down, and its browser is killed, too.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";
import { executable, PATIENCE_MS, quietFlags, readAtOnce } from "./browser.mjs";
import { customer, enrol, sell, tills, undo } from "./till.mjs";

const { QUORATE, QUORATE_GATEWAY_CONFIG, QUORATE_GATEWAY_PID } = process.env;

const profile = mkdtempSync(join(tmpdir(), "quorate-till-"));
const started = [];

/** Ends a process group that this test has started, and waits for its leader. */
async function kill(child) {
  if (child.exitCode !== null || child.signalCode !== null) return;
  process.kill(-child.pid, "SIGKILL");
  await once(child, "exit");
}

function start(program, options) {
  const child = spawn(program, options, { detached: true, stdio: "ignore" });
  started.push(child);
  return child;
}

after(async () => {
  await Promise.all(started.map(kill));
  rmSync(profile, { recursive: true, force: true, maxRetries: 10 });
});

/** A browser with the profile of the till, and an empty page. */
async function open() {
  const portFile = join(profile, "DevToolsActivePort");
  rmSync(portFile, { force: true });
  const root = process.getuid?.() === 0 ? ["--no-sandbox"] : [];
  const child = start(executable(), [
    "--headless",
    ...root,
    "--accept-lang=ko-KR",
    "--window-size=1280,800",
    ...quietFlags,
    "--remote-debugging-port=0",
    `--user-data-dir=${profile}`,
  ]);
  let browser;
  for (const deadline = Date.now() + PATIENCE_MS; !browser; await sleep(100)) {
    assert.ok(Date.now() < deadline, "the browser has not started");
    try {
      const [port] = readFileSync(portFile, "utf8").split("\n");
      // A connection that is made while the browser still starts can hang.
      browser = await chromium.connectOverCDP(`http://127.0.0.1:${port}`, { timeout: 10000 });
    } catch {}
  }
  const page = await browser.contexts()[0].newPage();
  page.setDefaultTimeout(PATIENCE_MS);
  await page.addInitScript(readAtOnce);
  page.on("dialog", (dialog) => dialog.accept());
  return { child, page };
}

/** What the ledger knows of each of these customers, asked by the till itself. */
const purchasesOf = (page, numbers) =>
  page.evaluate(async (numbers) => {
    const { call } = await import("/gateway.js");
    const lists = [];
    for (const number of numbers) {
      const { purchases } = await call("Ration", "listSales", { citizen: { scheme: "KR-RRN", number }, program: "mask" });
      lists.push(purchases.map((it) => ({ quantity: it.quantity, overBy: it.overBy, isUndone: Boolean(it.voidedAt) })));
    }
    return lists;
  }, numbers);

test("a day without network: every sale is recorded once", async () => {
  let { child, page } = await open();
  await enrol(page, "11000005");
  const sellTo = async (first, last, answer) => {
    for (let number = first; number < last; number += 1) await sell(page, customer(number), answer);
  };
  await sellTo(5000, 5020, "good");

  await page.evaluate(() => navigator.serviceWorker.ready.then(() => true));
  process.kill(Number(QUORATE_GATEWAY_PID), "SIGKILL");
  await page.reload();
  // Ten of them have bought their ration before the outage.
  await sellTo(5010, 5210, "paper");

  await kill(child);
  ({ child, page } = await open());
  // A damaged link opens the till, too.
  await page.goto(`${tills}/#%`);
  // This sale is made before midnight, and undone after it. The last answer was still earlier.
  await page.locator("#id").waitFor();
  await page.evaluate(async () => {
    const { fact, setFact } = await import("/journal.js");
    const clock = await fact("clock");
    await setFact("clock", { ...clock, answeredAtMs: clock.answeredAtMs - 24 * 60 * 60 * 1000 });
  });
  await page.reload();
  await page.locator("#id").waitFor();
  await page.evaluate(() => {
    const { now } = Date;
    globalThis.restoreClock = () => (Date.now = now);
    Date.now = () => now() - 24 * 60 * 60 * 1000;
  });
  await sellTo(5210, 5211, "paper");
  await page.evaluate(() => globalThis.restoreClock());
  await sellTo(5211, 5410, "paper");
  const rows = page.locator("aside li.own");
  assert.equal(await rows.count(), 420);
  for (const row of [rows.first(), rows.last()]) await undo(page, row);

  const uploads = [];
  page.on("request", (it) => it.url().endsWith("HandInSlips") && uploads.push(it.postDataBuffer().length));
  start(QUORATE, ["gateway", "--config", QUORATE_GATEWAY_CONFIG]);
  // The till would try again within a minute. It does so at once if the browser reports a network.
  await page.evaluate(() => setInterval(() => dispatchEvent(new Event("online")), 1000));
  await page.locator(".state.good").waitFor();
  assert.ok(uploads.length > 0 && Math.max(...uploads) < 10_000, "an upload takes more than two seconds at 40 kbit/s");

  const numbers = Array.from({ length: 410 }, (_, at) => 5000 + at);
  const purchases = await purchasesOf(page, numbers.map(customer));
  const bought = { quantity: 2, overBy: 0, isUndone: false };
  for (const [at, number] of numbers.entries()) {
    const isOver = number >= 5010 && number < 5020;
    const isUndone = number === 5210 || number === 5409;
    const expected = isOver ? [{ ...bought, overBy: 2 }, bought] : [{ ...bought, isUndone }];
    assert.deepEqual(purchases[at], expected, String(number));
  }
  assert.equal(await rows.filter({ hasText: "한도 초과" }).count(), 10);

  await kill(child);
  const files = readdirSync(profile, { recursive: true, withFileTypes: true }).filter((file) => file.isFile());
  for (const file of files) {
    // Some databases of the browser have two bytes for each character.
    const text = readFileSync(join(file.parentPath ?? file.path, file.name), "latin1").replaceAll("\0", "");
    assert.ok(!/850504-?125/.test(text), `${file.name} has an ID`);
  }
});
