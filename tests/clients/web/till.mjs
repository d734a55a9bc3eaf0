// A till in a browser, as a clerk uses it.

import { PATIENCE_MS, quorate } from "./browser.mjs";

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

/** Sells, saves a form, or undoes a sale. */
export const confirm = (page) => page.keyboard.press("F12");

/** Fills in the form of a key, and saves it. The tills of earlier releases have the same button. */
export async function submit(page, key, text) {
  await page.keyboard.press(key);
  await page.locator("aside form input").fill(text);
  await page.locator("aside form button").first().click();
}

/** Undoes the sale of a row. The tills of earlier releases ask in a dialog. */
export async function undo(page, row) {
  await row.locator("button").first().click();
  if (await page.locator(".task").isVisible()) await confirm(page);
  await row.locator("button").first().waitFor({ state: "detached" });
}

/** The text of an element, as soon as it is there. A locator looks only at intervals, and slowly beside a list of 400 sales. */
const textOf = (page, selector) =>
  page.evaluate(async ([selector, patienceMs]) => {
    for (const deadline = performance.now() + patienceMs; !document.querySelector(selector); ) {
      if (performance.now() > deadline) throw new Error(`there is no ${selector}`);
      await new Promise((resolve) => setTimeout(resolve, 4));
    }
    return document.querySelector(selector).textContent;
  }, [selector, PATIENCE_MS]);

/**
 * Sells what is offered, also if the till doubts it; `answer` is "good", or "paper" without a connection.
 */
export async function sell(page, number, answer = "good") {
  await show(page, number);
  const label = await textOf(page, `.answer.${answer} .sell`);
  const key = label.match(/(Shift\+)?F12$/)?.[0];
  if (key) await page.keyboard.press(key);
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

/** A Korean number without a person, with its check digit. */
export function customer(number) {
  const digits = `8505041${20000 + number}`;
  const sum = [2, 3, 4, 5, 6, 7, 8, 9, 2, 3, 4, 5].reduce((sum, weight, place) => sum + weight * Number(digits[place]), 0);
  return `${digits}${(11 - (sum % 11)) % 10}`;
}

/** A gateway's error with this gRPC code, for `route.fulfill`. */
export function rejection(code, reason, delayMs, metadataKey) {
  const field = (number, bytes) => Buffer.concat([Buffer.from([number * 8 + 2, bytes.length]), Buffer.from(bytes)]);
  const metadata = metadataKey ? [field(3, Buffer.concat([field(1, metadataKey), field(2, "true")]))] : [];
  const value = Buffer.concat([field(1, reason), ...metadata]);
  const info = Buffer.concat([field(1, "type.googleapis.com/google.rpc.ErrorInfo"), field(2, value)]);
  const headers = {
    "content-type": "application/grpc-web+proto",
    "grpc-status": String(code),
    "grpc-status-details-bin": Buffer.concat([Buffer.from([8, code]), field(3, info)]).toString("base64"),
    ...(delayMs && { "grpc-retry-pushback-ms": String(delayMs) }),
  };
  return { headers };
}
