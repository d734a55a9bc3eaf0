// Uses two tills of a release through outages. Keeps the storage of the first, and the file of slips that the second has saved.

import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { launch, quorate, until } from "../browser.mjs";
import { enrol, sell, show, submit, tills, undo } from "../till.mjs";
import {
  authorise,
  choose,
  customers,
  handOver,
  openPage,
  plates,
  reconnect,
  shiftsShown,
  shown,
  slipsFile,
  startLine,
  tillFile,
  unansweredDelivery,
} from "./scene.mjs";
import { keepKeys, readStorage } from "./storage.mjs";

const site = "11000001";
const browser = await launch();

async function newTill() {
  const [line, page] = await Promise.all([startLine(), openPage(browser)]);
  await page.addInitScript(keepKeys);
  await enrol(page, site, line.address);
  await page.locator(".stock").waitFor();
  await page.evaluate(() => navigator.serviceWorker.ready.then(() => true));
  return { line, page };
}

const undoLast = (page) => undo(page, page.locator("aside li:not(.foreign)").first());

/** The worker, and the files that it has kept, as the gateway serves them. */
async function filesOf(page) {
  // A new language installs the worker again. That fills a second cache, and then deletes the first.
  const hasBothLanguages = async () => {
    const names = await caches.keys();
    return names.length === 1 && Boolean(await caches.match("/languages/en.json", { cacheName: names[0] }));
  };
  await until(() => page.evaluate(hasBothLanguages), "the worker has not kept the second language");
  const kept = await page.evaluate(async () => {
    const [name] = await caches.keys();
    return (await (await caches.open(name)).keys()).map(({ url }) => new URL(url).pathname);
  });
  const files = {};
  for (const path of ["/worker.js", ...kept]) {
    const answer = await fetch(tills + path);
    const headers = ["content-type", "content-security-policy", "cache-control"].map((name) => [name, answer.headers.get(name)]);
    files[path] = { headers: Object.fromEntries(headers), base64: Buffer.from(await answer.arrayBuffer()).toString("base64") };
  }
  return files;
}

async function recordStorage() {
  const { line, page } = await newTill();
  await sell(page, customers.served);
  await sell(page, customers.undone);
  await undoLast(page);
  await reconnect(page, line);
  await page.keyboard.press("Shift+F9");
  // The till ignores a button that has only just appeared.
  await until(async () => {
    await page.locator(".closes").dispatchEvent("click");
    return page.evaluate(async () => Boolean((await import("/store.js")).till.value.task?.isClosed));
  }, "the shift was not closed");
  await page.keyboard.press("Escape");

  line.isUp = false;
  await sell(page, customers.settled, "paper");
  await reconnect(page, line);

  await choose(page, "Petrol");
  await authorise(page, plates.settled, "good");
  await Promise.all([page.waitForResponse("**/Settle"), handOver(page, "4.5")]);
  await reconnect(page, line);
  await authorise(page, plates.granted, "good");
  await page.keyboard.press("Escape");
  line.isUp = false;
  await authorise(page, plates.onSlip, "paper");
  await handOver(page, "3.25");

  await choose(page, "성인용");
  quorate("sell", customers.servedElsewhere, "--qty", "2");
  await sell(page, customers.servedElsewhere, "paper");
  await sell(page, customers.waiting, "paper");
  await sell(page, customers.beingUndone, "paper");
  await undoLast(page);
  await submit(page, "F6", String(unansweredDelivery));

  const keys = await page.evaluate(() => globalThis.keptKeys);
  await Promise.all([page.waitForEvent("load"), page.locator("footer > button").click()]);
  await page.evaluate((keys) => Object.assign(globalThis.keptKeys, keys), keys);
  const onScreen = { shown: await shown(page), shifts: await shiftsShown(page) };
  const till = { ...onScreen, storage: await page.evaluate(readStorage), files: await filesOf(page) };
  mkdirSync(dirname(tillFile));
  writeFileSync(tillFile, JSON.stringify(till));
}

async function recordFile() {
  const { line, page } = await newTill();
  // An answer tells it how many units a slip has.
  await show(page, customers.served);
  await page.locator(".answer.bad").waitFor();
  await page.keyboard.press("Escape");
  line.isUp = false;
  for (const number of customers.inFile) await sell(page, number, "paper");
  const [file] = await Promise.all([page.waitForEvent("download"), page.locator(".files button").click()]);
  await file.saveAs(slipsFile);
}

try {
  await recordStorage();
  await recordFile();
} finally {
  await browser.close();
}
