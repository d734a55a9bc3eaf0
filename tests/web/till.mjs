// A till in a browser, as a clerk uses it.

import { setTimeout as sleep } from "node:timers/promises";
import { quorate } from "./browser.mjs";

/** Such as http://localhost:7551. */
export const tills = process.env.QUORATE_TILLS;

/** Opens the page with a code for a new till of this site. */
export async function openWithCode(page, site, address = tills) {
  const { code } = quorate("admin", "device", "code", "--site", site);
  await page.goto(`${address}/#${code}`);
  await page.locator(".enrol form").waitFor();
}

export async function enrol(page, site, address = tills) {
  await openWithCode(page, site, address);
  await page.locator(".enrol form button").click();
  await page.locator("#id").waitFor();
}

/** Puts an ID into the field at once. */
export async function show(page, number) {
  await page.locator("#id").focus();
  await page.keyboard.insertText(number);
}

export async function type(page, number) {
  await page.locator("#id").focus();
  for (const character of number) await page.keyboard.press(character);
}

/** As a scanner does: all keys at once, and Enter. */
export async function scan(page, number) {
  await page.locator("#id").focus();
  await Promise.all([...number, "Enter"].map((key) => page.keyboard.press(key)));
}

/** As a clerk does: later than a scanner. */
export async function enter(page) {
  await sleep(50);
  await page.keyboard.press("Enter");
}

/** The text of an element, as soon as it is there. A locator looks only at intervals, and slowly beside a list of 400 sales. */
const textOf = (page, selector) =>
  page.evaluate(async (selector) => {
    for (const deadline = performance.now() + 30_000; !document.querySelector(selector); ) {
      if (performance.now() > deadline) throw new Error(`there is no ${selector}`);
      await new Promise((resolve) => setTimeout(resolve, 4));
    }
    return document.querySelector(selector).textContent;
  }, selector);

/**
 * Sells what the customer may have; `answer` is "good", or "paper" without a connection. Then somebody who has bought here
 * before gets more only with a click.
 */
export async function sell(page, number, answer = "good") {
  await show(page, number);
  const label = await textOf(page, `.answer.${answer} .sell`);
  if (label.endsWith("Enter")) await enter(page);
  else await page.locator(".sell").click();
  await textOf(page, `.answer.${answer}:not(:has(.sell))`);
}

/**
 * Measures in the page how long after an event of this type an element appears, milliseconds.
 * @returns a handle of all times so far
 */
export const stopwatch = (page, type, selector) =>
  page.evaluateHandle(
    ([type, selector]) => {
      const times = [];
      let startedAt = null;
      addEventListener(type, (event) => (startedAt = event.timeStamp), true);
      const observer = new MutationObserver(() => {
        if (startedAt === null || !document.querySelector(selector)) return;
        times.push(performance.now() - startedAt);
        startedAt = null;
      });
      observer.observe(document.body, { subtree: true, childList: true, characterData: true, attributes: true });
      return times;
    },
    [type, selector],
  );

/** A Korean number without a person: the month is real, so that the till accepts it. */
export const customer = (number) => `8505041${String(200000 + number)}`;
