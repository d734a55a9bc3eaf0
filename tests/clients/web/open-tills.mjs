// Tills that stay open while tests/deploy/packaging/recovery.py destroys and recovers their cluster. Each line of the standard input is a
// JSON array with a command and its arguments, and gets one line as its answer.
//
// Usage: node open-tills.mjs GATEWAY PORT

import assert from "node:assert/strict";
import { connect, createServer } from "node:net";
import { createInterface } from "node:readline";
import { launch } from "./browser.mjs";
import { PHONE } from "./forecourt.mjs";
import { show } from "./till.mjs";

const [gateway, port] = [process.argv[2], Number(process.argv[3])];

// Without TLS, a browser runs a till only at localhost.
const forwarder = createServer((near) => {
  const far = connect(port, gateway);
  near.pipe(far).pipe(near);
  near.on("error", () => far.destroy());
  far.on("error", () => near.destroy());
}).listen(port, "127.0.0.1");

const browser = await launch();
/** @type {import("playwright-core").Page[]} */
const pages = [];

const commands = {
  /**
   * Registers one more till.
   * @param {string} link as in a letter
   */
  async register(link) {
    const page = await (await browser.newContext(PHONE)).newPage();
    await page.goto(link);
    await page.locator(".enrol form button").click();
    await page.locator("#id").waitFor();
    await page.evaluate(() => Object.assign(window, { isFirstLoad: true }));
    pages.push(page);
    return "";
  },

  /**
   * Sells if the cluster allows it, and never on a slip. Returns the colour of the last answer, and its text.
   * @param {number} till
   * @param {string} card
   * @param {string} litres
   */
  async sell(till, card, litres) {
    const page = pages[till];
    const offer = page.locator(".answer.good .sell");
    const end = page.locator(".answer.bad, .answer.doubt, .answer.paper, .answer.good:not(:has(.sell, .fault))");
    await show(page, card);
    await offer.or(end).first().waitFor();
    if (await offer.isVisible()) {
      await page.locator("#amount").fill(litres);
      await offer
        .filter({ hasText: `Sell ${Number(litres)} L` })
        .or(end)
        .first()
        .waitFor();
      await page.keyboard.press("F12");
      await end.waitFor();
    }
    const answer = await page.locator(".answer").evaluate((it) => `${it.classList[1]}: ${it.textContent}`);
    await page.keyboard.press("Escape");
    return answer;
  },

  /**
   * Waits until a till has connected by itself.
   * @param {number} till
   */
  async connected(till) {
    await pages[till].locator(".state.good").waitFor();
    assert.ok(await pages[till].evaluate(() => "isFirstLoad" in window), "the page was loaded again");
    return "";
  },
};

try {
  for await (const line of createInterface(process.stdin)) {
    const [command, ...rest] = JSON.parse(line);
    console.log(JSON.stringify(await commands[command](...rest)));
  }
} catch (error) {
  process.exitCode = 1;
  console.error(error, await Promise.all(pages.map((page) => page.locator("body").innerText())));
}
await browser.close();
forwarder.close();
// Connections to a machine that is gone would keep it running.
process.exit();
