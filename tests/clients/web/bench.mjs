// Measures the public page, the console and the till of a demo against their time budgets: make bench
//
// Usage: node bench.mjs FOLDER     writes pages.md and pages.json there

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { availableParallelism, cpus, tmpdir, totalmem } from "node:os";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { executable, launch, quietFlags, quorate, readAtOnce, until } from "./browser.mjs";
import { showLargeCluster } from "./console.mjs";
import { startDemo } from "./demo.mjs";
import { customer, enrol, sell, show, stopwatch } from "./till.mjs";

const shops = "/?near=37.571,126.978";
const phone = { viewport: { width: 390, height: 844 }, hasTouch: true };
const laptop = { viewport: { width: 1280, height: 800 }, locale: "ko-KR" };
const slips = 400;

/** What `measure` returns in each round. All times in this file are milliseconds. */
async function repeat(rounds, measure) {
  const times = [];
  for (let round = 0; round < rounds; round += 1) times.push(await measure(round));
  return times;
}

/** Gives a page a slower network, and returns its connection to the browser's tools. */
async function slowDown(page, latency, bytesPerSecond = -1) {
  const device = await page.context().newCDPSession(page);
  const network = { offline: false, latency, downloadThroughput: bytesPerSecond, uploadThroughput: bytesPerSecond };
  await device.send("Network.enable");
  await device.send("Network.emulateNetworkConditions", network);
  return device;
}

/** Each round asks about another place, so that no cache answers. */
async function timeToWritePage(address, round) {
  const startedAt = performance.now();
  const [answer] = await once(get(`${address}/?near=37.${560 + (round % 20)},126.${950 + (round % 49)}`), "response");
  const time = performance.now() - startedAt;
  assert.equal(answer.statusCode, 200);
  await once(answer.resume(), "end");
  return time;
}

/** Has a page note when the first frame with the list was there. */
function noteFirstList() {
  requestAnimationFrame(() => {
    if (!document.querySelector(".sites li")) noteFirstList();
    else setTimeout(() => (globalThis.readableAt = performance.now()));
  });
}

/** From the request to the list, on a phone that has never seen the page. */
async function timeToRead(browser, address) {
  const page = await browser.newPage(phone);
  await page.addInitScript(`${noteFirstList}; noteFirstList()`);
  const device = await slowDown(page, 400, 400_000 / 8);
  await device.send("Emulation.setCPUThrottlingRate", { rate: 6 });
  await page.goto(address + shops);
  // Only now: questions to the page take its processor time.
  const time = await (await page.waitForFunction(() => globalThis.readableAt)).jsonValue();
  await page.close();
  return time;
}

/** From the end of the command to a reloaded page with the new stock. */
async function timesToShowDelivery(browser, address) {
  const page = await browser.newPage(phone);
  const stock = async () => {
    await page.goto(address + shops);
    return Number(await page.locator(".sites li", { hasText: "첫째보기약국" }).locator(".left b").textContent());
  };
  const times = await repeat(10, async () => {
    const before = await stock();
    quorate("stock", "receive", "5");
    const startedAt = performance.now();
    await until(async () => (await stock()) === before + 5, "the delivery is not shown", 0);
    return performance.now() - startedAt;
  });
  await page.close();
  return times;
}

/** The script time of the page's own thread: the cluster runs on the same machine. */
async function timesToUpdateConsole(browser, address) {
  const page = await browser.newPage(laptop);
  await page.goto(address);
  const updates = await showLargeCluster(page);
  const device = await page.context().newCDPSession(page);
  await device.send("Performance.enable", { timeDomain: "threadTicks" });
  const scriptTime = async () => {
    const { metrics } = await device.send("Performance.getMetrics");
    return metrics.find((metric) => metric.name === "ScriptDuration").value * 1000;
  };
  const times = await repeat(5, async () => {
    const [before, first] = [await scriptTime(), updates()];
    await until(() => updates() >= first + 4, "the console is not updated", 500);
    return ((await scriptTime()) - before) / (updates() - first);
  });
  await page.close();
  return times;
}

async function timesToAnswer(browser, address) {
  const page = await browser.newPage(laptop);
  await enrol(page, "11000004", address);
  await slowDown(page, 20);
  const watch = await stopwatch(page, "input", ".answer.good .sell");
  for (let number = 0; number < 100; number += 1) {
    await show(page, customer(1000 + number));
    await page.locator(".answer.good .sell").waitFor();
  }
  const times = await watch.jsonValue();
  await page.close();
  return times;
}

/** Sells on paper, and hands the slips in. The browser has a profile, because it keeps slips in memory without one. */
async function timesOfOutage(address) {
  const profile = mkdtempSync(join(tmpdir(), "quorate-till-"));
  const context = await chromium.launchPersistentContext(profile, { ...laptop, executablePath: executable(), args: quietFlags });
  await context.addInitScript(readAtOnce);
  try {
    const page = await context.newPage();
    await enrol(page, "11000005", address);
    await sell(page, customer(4999));
    await context.setOffline(true);
    const watch = await stopwatch(page, "keydown", ".answer.paper:not(:has(.sell))");
    for (let number = 0; number < slips; number += 1) await sell(page, customer(5000 + number), "paper");
    await page.evaluate(() => performance.clearResourceTimings());
    await context.setOffline(false);
    await page.locator(".state.good").waitFor({ timeout: 120_000 });
    const handedIn = await page.evaluate(() => {
      const calls = performance.getEntriesByType("resource").filter((it) => it.name.endsWith("/HandInSlips"));
      const answered = calls.filter((it) => it.responseStatus === 200);
      return answered.at(-1).responseEnd - answered[0].startTime;
    });
    return { durable: await watch.jsonValue(), handedIn };
  } finally {
    await context.close();
    rmSync(profile, { recursive: true, force: true });
  }
}

function result(what, budget, times) {
  assert.ok(times.length > 0, `nothing was measured: ${what}`);
  const sorted = times.toSorted((a, b) => a - b);
  const [median, p95, longest] = [0.5, 0.95, 1].map((share) => Number(sorted[Math.ceil(sorted.length * share) - 1].toFixed(1)));
  return { what, samples: times.length, median_ms: median, p95_ms: p95, longest_ms: longest, budget_ms: budget };
}

async function measure(browser, pages) {
  const written = await repeat(900, (round) => timeToWritePage(pages.public, round));
  const readable = await repeat(10, () => timeToRead(browser, pages.public));
  const delivered = await timesToShowDelivery(browser, pages.public);
  const updated = await timesToUpdateConsole(browser, pages.console);
  const answered = await timesToAnswer(browser, pages.till);
  const { durable, handedIn } = await timesOfOutage(pages.till);
  return [
    result("public page: the gateway writes it", 5, written),
    result("public page: readable at 400 kbit/s, 400 ms latency, a sixth of the CPU", 2000, readable),
    result("public page: shows a delivery on reload", 2000, delivered),
    result("console: script time of an update with 64 shards on 30 nodes", 16, updated),
    result("till: from the last digit to the answer, at 20 ms latency", 150, answered),
    result("till: from Enter to a slip on the disk", 50, durable),
    result(`till: hands in ${slips} slips`, 20 * slips, [handedIn]),
  ];
}

function toMarkdown({ machine, browser, results }) {
  const rows = results.map((it) => {
    const reached = it.p95_ms <= it.budget_ms ? "reached" : "**missed**";
    return `| ${[it.what, it.samples, it.median_ms, it.p95_ms, it.longest_ms, it.budget_ms, reached].join(" | ")} |`;
  });
  return `# Time budgets of the web pages

\`make bench\`: a demo and Chromium ${browser}, together on ${machine}. A budget applies to the p95.

| | samples | median ms | p95 ms | longest ms | budget ms | |
|---|--:|--:|--:|--:|--:|---|
${rows.join("\n")}
`;
}

const [folder] = process.argv.slice(2);
if (!folder) throw new Error("usage: node bench.mjs FOLDER");
const browser = await launch();
const demo = startDemo();
try {
  const report = {
    machine: `${availableParallelism()} cores (${cpus()[0].model}), ${Math.floor(totalmem() / 2 ** 30)} GiB of memory`,
    browser: browser.version(),
    results: await measure(browser, await demo.ready()),
  };
  const markdown = toMarkdown(report);
  console.log(markdown);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "pages.md"), markdown);
  writeFileSync(join(folder, "pages.json"), `${JSON.stringify(report, null, 2)}\n`);
} finally {
  await browser.close();
  await demo.end();
}
