// A till whose requests reach gateways of two releases. The earlier one is the page that 1.1.0 has served. It starts a demo of its own.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer, request as forward } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { launch, quorate, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";
import { customer, enrol, sell } from "./till.mjs";

const repository = process.env.QUORATE_REPOSITORY ?? join(import.meta.dirname, "../../..");
const archive = join(repository, "tests/released/i/till.tar.gz");
const released = JSON.parse(execFileSync("tar", ["-xzOf", archive, "till/till.json"], { maxBuffer: 1 << 26 })).files;

const demo = startDemo(["--shards=1"]);
let browser, gateway;
let customers = 0;

before(async () => {
  gateway = (await demo.ready()).till.replace("localhost", "127.0.0.1");
  browser = await launch();
});

after(async () => {
  await browser?.close();
  await demo.end();
});

/** A till behind a proxy. `isOld` says which files come from the earlier release, and calls pass while `isUp`. */
async function start(context, isOld) {
  const line = { isOld, isUp: true };
  const server = createServer((request, response) => {
    const { method, headers, url } = request;
    const [path] = url.split("?");
    if (method === "POST" && !line.isUp) return response.writeHead(502).end();
    if (method !== "POST" && line.isOld(path)) {
      const file = released[path];
      return file ? response.writeHead(200, file.headers).end(Buffer.from(file.base64, "base64")) : response.writeHead(404).end();
    }
    const onward = forward(gateway + url, { method, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode, answer.headers)),
    );
    request.pipe(onward.on("error", () => response.destroy()));
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const page = await browser.newPage({ locale: "en-US" });
  page.on("dialog", (dialog) => dialog.accept());
  context.after(() => page.close());
  return { line, page, address: `http://localhost:${server.address().port}` };
}

/** The same, installed, and with a slip that cannot be sent. */
async function withSlip(context, isOld) {
  const { line, page, address } = await start(context, isOld);
  await enrol(page, "11000001", address);
  await page.waitForFunction(() => navigator.serviceWorker.controller);
  line.isUp = false;
  const buyer = customer(customers++);
  await sell(page, buyer, "paper");
  async function handsIn() {
    line.isUp = true;
    await page.locator("#id").waitFor();
    await page.evaluate(() => dispatchEvent(new Event("online")));
    await page.locator(".state.good").waitFor();
    assert.equal(quorate("history", buyer).purchases.length, 1);
  }
  return { line, page, handsIn };
}

/** Lets the browser look for another worker, and says whether that could be installed. */
const update = (page) =>
  page.evaluate(async () => {
    const registration = await (await navigator.serviceWorker.ready).update();
    const worker = registration.installing;
    while (worker?.state === "installing") await new Promise((resolve) => setTimeout(resolve, 50));
    return worker?.state !== "redundant";
  });

/** Chromium may let the old worker run for five more minutes. */
async function activate(page) {
  const devTools = await page.context().newCDPSession(page);
  await devTools.send("ServiceWorker.enable");
  const isActive = async () => {
    const waits = await page.evaluate(async () => (await navigator.serviceWorker.ready).waiting !== null).catch(() => false);
    if (waits) await devTools.send("ServiceWorker.stopAllWorkers");
    return !waits;
  };
  await until(isActive, "the worker was not replaced", 500);
}

async function isOfToday(page) {
  await page.reload();
  await page.locator("#id").waitFor();
  return page.evaluate(() => document.querySelector('script[src="/start.js"]') !== null);
}

test("a till of the last release keeps its copy until it can get all of the new one", async (context) => {
  const { line, page, handsIn } = await withSlip(context, () => true);
  line.isOld = (path) => path === "/counter.js";
  assert.equal(await update(page), false);
  assert.equal(await isOfToday(page), false);
  let requests = 0;
  line.isOld = (path) => path !== "/worker.js" && requests++ % 6 === 0;
  await until(() => update(page), "the new copy is never complete");
  await activate(page);
  assert.equal(await isOfToday(page), true);
  await handsIn();
});

test("a till that the last release has left blank opens again by itself", async (context) => {
  const { line, page, handsIn } = await withSlip(context, () => true);
  await page.evaluate(async () => {
    const cache = await caches.open((await caches.keys())[0]);
    await cache.put("/counter.js", new Response("export {};", { headers: { "content-type": "text/javascript" } }));
  });
  await Promise.all([page.waitForEvent("pageerror"), page.reload()]);
  assert.equal(await page.locator("body").innerText(), "");
  line.isOld = () => false;
  await update(page);
  await activate(page);
  await handsIn();
});

test("a till repairs a damaged copy", async (context) => {
  const { page, handsIn } = await withSlip(context, () => false);
  await page.evaluate(async () => {
    const cache = await caches.open((await caches.keys())[0]);
    await cache.put("/counter.js", new Response("export {};", { headers: { "content-type": "text/javascript" } }));
  });
  await Promise.all([page.waitForEvent("pageerror"), page.reload()]);
  await handsIn();
});

test("a first load that lacks a file is repeated", async (context) => {
  const { line, page, address } = await start(context, (path) => path === "/sight.js");
  await page.goto(address);
  assert.equal(await page.locator("body").innerText(), "");
  line.isOld = () => false;
  await page.locator(".enrol form").waitFor();
});
