// Sixteen tills behind each shipped proxy, while six gateways are upgraded one by one. `make test-till-upgrade` runs it.
//
// QUORATE is the binary of the last release, and UPGRADED that of today. Each till loads its page at every step, with slips inside.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { endCluster, proxies, sectionFor, startCluster, startGateway, startProxy, web } from "./proxied.mjs";

const { launch, quorate, until } = await import(`${web}/browser.mjs`);
const { customer, enrol, sell } = await import(`${web}/till.mjs`);

const [TILLS, GATEWAYS] = [16, 6];
/** So many tills work at the same time. */
const AT_ONCE = 4;

let customers = 0;

before(startCluster);
after(endCluster);

async function forEach(pages, work) {
  for (let at = 0; at < pages.length; at += AT_ONCE) await Promise.all(pages.slice(at, at + AT_ONCE).map(work));
}

/** Runs in the page. No call reaches a gateway while the till is cut off, but its files do. */
function cuttable() {
  const send = fetch;
  const isCut = (url) => localStorage.getItem("isCut") && String(url).includes("/quorate.");
  globalThis.fetch = (url, options) => (isCut(url) ? Promise.reject(new TypeError("cut")) : send(url, options));
}

/** Opens the till again, as it does at night, and waits until the browser has tried to install what it has found. */
async function reopen(page) {
  await page.reload();
  await page.locator("#id").waitFor({ timeout: 30_000 });
  await page.evaluate(async () => {
    const registration = await navigator.serviceWorker.ready;
    await registration.update().catch(() => {});
    while (registration.installing) await new Promise((resolve) => setTimeout(resolve, 100));
  });
}

async function isOfToday(page) {
  const devTools = await page.context().newCDPSession(page);
  await devTools.send("ServiceWorker.enable");
  // Chromium may let the old worker run for five more minutes.
  await devTools.send("ServiceWorker.stopAllWorkers");
  await reopen(page);
  return page.evaluate(() => document.querySelector('script[src="/start.js"]') !== null);
}

for (const [name, proxy] of Object.entries(proxies)) {
  test(`behind ${name}, no till is blank, and every slip arrives`, { timeout: 1_200_000 }, async (context) => {
    const [section, gateways, pages, buyers] = [sectionFor(proxy), [], [], []];
    const browser = await launch({ flags: ["--ignore-certificate-errors"] });
    while (gateways.length < GATEWAYS) gateways.push(await startGateway(section));
    const front = await startProxy(proxy, gateways);
    context.after(() => Promise.all([browser.close(), ...[front, ...gateways].map((child) => child.stop())]));
    while (pages.length < TILLS) pages.push(await browser.newPage({ locale: "en-US" }));
    await forEach(pages, async (page, at) => {
      page.on("dialog", (dialog) => dialog.accept());
      await page.addInitScript(cuttable);
      await enrol(page, `1100000${at + 1}`, front.tills);
      await page.waitForFunction(() => navigator.serviceWorker.controller);
      await page.evaluate(() => localStorage.setItem("isCut", "yes"));
    });

    for (const [at, { stop, ports }] of gateways.entries()) {
      await stop();
      gateways[at] = await startGateway(section, process.env.UPGRADED, ports);
      await forEach(pages, async (page) => {
        await reopen(page);
        const buyer = customer(customers++);
        buyers.push(buyer);
        await sell(page, buyer, "paper");
      });
    }

    await forEach(pages, async (page) => {
      await until(() => isOfToday(page), "a till has not got the new release");
      await page.evaluate(() => {
        localStorage.removeItem("isCut");
        dispatchEvent(new Event("online"));
      });
      await page.locator(".state.good").waitFor({ timeout: 120_000 });
    });
    assert.equal(buyers.length, TILLS * GATEWAYS);
    for (const buyer of buyers) assert.equal(quorate("history", buyer).purchases.length, 1);
  });
}
