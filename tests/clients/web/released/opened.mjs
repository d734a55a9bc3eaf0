// Opens the till of a fixture in a browser, and upgrades its page.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { until } from "../browser.mjs";
import { tills } from "../till.mjs";
import { openPage, shown, startLine, tillFile } from "./scene.mjs";
import { writeStorage } from "./storage.mjs";

export const released = JSON.parse(readFileSync(tillFile, "utf8"));

/** The till as the release has left it: with its storage, its page, and no connection. */
export async function openReleased(browser) {
  const [line, page] = await Promise.all([startLine(), openPage(browser)]);
  // The browser installs a worker only if it differs, and today's may be the same as the release's.
  const worker = released.files["/worker.js"];
  const base64 = btoa(`${atob(worker.base64)}// Released.\n`);
  Object.assign(line, { isUp: false, files: { ...released.files, "/worker.js": { ...worker, base64 } } });
  await page.goto(`${line.address}/empty`);
  await page.evaluate(writeStorage, released.storage);
  await page.goto(line.address);
  await page.waitForFunction(() => navigator.serviceWorker.controller);
  assert.deepEqual(await shown(page), released.shown);
  return { line, page };
}

export async function upgrade(page, line) {
  line.files = null;
  const devTools = await page.context().newCDPSession(page);
  await devTools.send("ServiceWorker.enable");
  const registration = await page.evaluateHandle(() => navigator.serviceWorker.ready);
  const old = await registration.evaluateHandle(({ active }) => active);
  await registration.evaluate((it) => it.update().then(() => {}));
  const isReplaced = async () => {
    // Chromium may let the old worker run for five more minutes.
    if (await registration.evaluate(({ waiting }) => waiting !== null)) await devTools.send("ServiceWorker.stopAllWorkers");
    return registration.evaluate(({ active }, old) => active !== old && active.state === "activated", old);
  };
  await until(isReplaced, "the worker of the release was not replaced", 500);
  await page.reload();
  const today = await (await fetch(`${tills}/app.js`)).text();
  assert.equal(await page.evaluate(async () => (await fetch("/app.js")).text()), today);
}
