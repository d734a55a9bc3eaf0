// What the recording of a released till and its test share. `tests/released` starts both.

import { once } from "node:events";
import { createServer, request as forward } from "node:http";
import { join } from "node:path";
import { show, submit, tills } from "../till.mjs";

const { QUORATE_SCENE, QUORATE_CLOCK_OFFSET_MS } = process.env;

/** The storage of a till, the files of its page, and what it showed. */
export const tillFile = join(QUORATE_SCENE, "till/till.json");
/** The slips that a second till has saved. */
export const slipsFile = join(QUORATE_SCENE, "terminals/slips.json");

/** As the fixtures have them: most of their check digits are wrong. */
const customer = (number) => `8505041${200000 + number}`;

/** Named by what happens to them. */
export const customers = {
  served: customer(1),
  undone: customer(2),
  settled: customer(3),
  waiting: customer(4),
  beingUndone: customer(5),
  servedElsewhere: customer(6),
  inFile: [customer(7), customer(8)],
  new: customer(9),
};

/** Cars in the register of the program `fuel`. */
export const plates = { granted: "ZZB0002", onSlip: "ZZB0003", settled: "ZZB0004" };

/** Units of a delivery that the till could not send. */
export const unansweredDelivery = 30;

/**
 * Starts a proxy between a till and the gateway. Calls pass while `isUp`. While it has `files`, it serves these instead of the
 * gateway's page.
 */
export async function startLine() {
  const line = { isUp: true, files: null };
  const server = createServer((request, response) => {
    const { method, headers, url } = request;
    // The address of the worker names its languages in a query.
    const [path] = url.split("?");
    const file = path === "/empty" ? { headers: { "content-type": "text/html" }, base64: "" } : line.files?.[path];
    if (file) return response.writeHead(200, file.headers).end(Buffer.from(file.base64, "base64"));
    if (method === "POST" && !line.isUp) return response.writeHead(502).end();
    const forwarded = forward(tills + url, { method, headers }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode, answer.headers));
    });
    request.pipe(forwarded.on("error", () => response.destroy()));
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return Object.assign(line, { address: `http://127.0.0.1:${server.address().port}` });
}

/** A page in a new profile, on the clock of the cluster. */
export async function openPage(browser) {
  const context = await browser.newContext({ locale: "ko-KR", viewport: { width: 1280, height: 800 } });
  await context.clock.setSystemTime(Date.now() + Number(QUORATE_CLOCK_OFFSET_MS));
  const page = await context.newPage();
  page.on("dialog", (dialog) => dialog.accept());
  return page;
}

/** Lets calls pass again, and waits until the till has sent every slip and undone every sale. */
export async function reconnect(page, line) {
  line.isUp = true;
  await page.evaluate(async () => {
    const { waiting, beingUndone } = await import("/journal.js");
    for (const deadline = Date.now() + 120_000; (await waiting()).length + (await beingUndone()).length > 0;) {
      if (Date.now() > deadline) throw new Error(`still waiting: ${document.querySelector("aside").textContent}`);
      dispatchEvent(new Event("online"));
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
  });
  await page.locator(".state.good").waitFor();
}

/** Enters goods, and waits until the call has ended. */
export async function receive(page, units) {
  await Promise.all([page.waitForResponse("**/ReceiveStock"), submit(page, "F6", String(units))]);
}

/** Puts the product with this name on sale. */
export async function choose(page, name) {
  const value = await page.locator(".goods option", { hasText: name }).first().getAttribute("value");
  await page.locator(".goods select").selectOption(value);
}

/** Grants as much as fits; `answer` is "good", or "paper" without a connection. */
export async function authorise(page, plate, answer) {
  await show(page, plate);
  await page.locator(`.answer.${answer} .sell`).click();
  await page.locator(".settle").waitFor();
}

export async function handOver(page, litres) {
  await page.locator(".settle input").fill(litres);
  await page.locator(".settle .confirms").click();
  await page.locator(".settle").waitFor({ state: "detached" });
}

/** The numbers in the report of the open shift, and in that of the closed one. */
export async function shiftsShown(page) {
  await page.keyboard.press("Shift+F9");
  await page.locator(".shift").first().waitFor();
  const reports = await page.locator(".shift").allInnerTexts();
  await page.keyboard.press("Escape");
  return reports.map((text) => text.match(/\d+/g));
}

/** What a till without a connection shows of its storage, without the words around it. */
export async function shown(page) {
  await page.locator(".state.paper").waitFor();
  return page.evaluate(() => {
    const text = (selector, within = document) => within.querySelector(selector).textContent;
    const numbers = (selector, within) => text(selector, within).match(/\d+/g);
    return {
      language: document.documentElement.lang,
      site: text("header strong"),
      device: text("header small"),
      waiting: numbers(".state"),
      stock: numbers(".stock"),
      sales: [...document.querySelectorAll("aside li")].map((row) => ({
        time: text("time", row),
        units: numbers("b", row),
        isPaper: row.querySelector("i") !== null,
        canBeUndone: row.querySelector("button") !== null,
      })),
    };
  });
}
