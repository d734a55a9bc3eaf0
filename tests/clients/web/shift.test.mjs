// A shift at a filling station, at the pace of a person: double taps, wrong clocks, corrections, and the closing. It starts a demo of its own.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { barriers, launch, quorate, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";
import { cardsOf, FUEL_MORNING, PHONE } from "./forecourt.mjs";
import { enrol, show } from "./till.mjs";

const DAY_MS = 86_400_000;
const demo = startDemo(FUEL_MORNING);
let browser, address, cards;

before(async () => {
  address = (await demo.ready()).till;
  cards = cardsOf(demo);
  browser = await launch({ isHuman: true });
});

after(async () => {
  await browser?.close();
  await demo.end();
});

/** Runs in the page. Its clock is ahead by what the test has stored, also after a reload. */
function movableClock() {
  const { now } = Date;
  Date.now = () => now() + Number(localStorage.getItem("aheadMs"));
}

async function open(context, site, screen = PHONE) {
  const page = await browser.newPage({ ...screen, locale: "en-US", serviceWorkers: "block" });
  page.on("dialog", (dialog) => dialog.accept());
  page.on("pageerror", (error) => assert.fail(error.message));
  context.after(() => page.close());
  await page.addInitScript(movableClock);
  await enrol(page, site, address);
  return page;
}

const jump = (page, ms) => page.evaluate((ms) => localStorage.setItem("aheadMs", ms), ms);
const cut = (page) => page.route("**/quorate.v1.*/*", (route) => route.abort());

async function restore(page) {
  await page.unroute("**/quorate.v1.*/*");
  await page.evaluate(() => dispatchEvent(new Event("online")));
  await page.locator(".state.good").waitFor();
}

/** Waits until a person has read the screen. */
const read = (page) =>
  page.evaluate(async () => {
    const { till } = await import("/store.js");
    while (performance.now() < till.value.sight.deafUntilMs) await new Promise((resolve) => setTimeout(resolve, 20));
  });

async function tap(page, selector) {
  await page.locator(selector).waitFor();
  await read(page);
  await page.locator(selector).click();
}

async function finish(page, litres) {
  await page.locator(".settle input").fill(litres);
  await tap(page, ".settle .confirms");
  await page.locator(".receipt").waitFor();
}

async function pump(page, { card }, litres) {
  await show(page, card);
  await tap(page, ".answer.offer:not(.doubt) .sell");
  await finish(page, litres);
}

const purchases = ({ card }) => quorate("history", card).purchases.filter((it) => !it.voided_at);
const litres = (holder) => purchases(holder).map((it) => Number(it.lines[0].quantity));

async function shiftOf(page) {
  await page.keyboard.press("Shift+F9");
  return page.locator(".shift").first();
}

const hasPetrol = (shift, text) => shift.locator("div", { hasText: new RegExp(`^Petrol${text}\\sL$`) }).waitFor();

test("a sale that no screen has permitted is asked about, also after a reload", async (context) => {
  const [page, car] = [await open(context, "11000001"), cards.today("car")];
  const { promise: isLeft, resolve: leave } = withResolvers();
  await page.route("**/Record", (route) => isLeft.then(() => route.continue()));
  await show(page, car.card);
  await page.locator(".answer.offer #amount").fill("5");
  await tap(page, ".sell");
  await page.getByRole("status").getByText("Recording").waitFor();
  await page.keyboard.press("Escape");
  leave();
  const question = page.locator(".note", { hasText: "This sale is recorded. Were the goods handed over?" });
  await question.waitFor();
  assert.deepEqual(await barriers(page), []);
  await until(() => page.evaluate(async () => (await (await import("/journal.js")).sales(0, 0))[0].isUnseen), "it is not stored");
  await page.reload();
  await tap(page, ".note button:text('Undo')");
  await tap(page, "form.task .confirms");
  await until(() => litres(car).length === 0, "the sale still counts");
  assert.equal(await question.count(), 0);
});

function withResolvers() {
  let resolve;
  const promise = new Promise((it) => {
    resolve = it;
  });
  return { promise, resolve };
}

test("a tap that comes with a new screen does nothing", async (context) => {
  const page = await open(context, "11000001");
  await page.route("**/Check", () => {});
  await show(page, cards.today("van").card);
  await page.locator(".go-on").waitFor();
  // Both in one turn of the page, however busy this machine is.
  const classes = await page.evaluate(async () => {
    const answer = () => document.querySelector(".answer");
    answer().querySelector(".go-on")?.click();
    while (!answer().querySelector(".sell")) await new Promise((resolve) => setTimeout(resolve));
    const now = performance.now();
    performance.now = () => now;
    const { till } = await import("/store.js");
    const isEarly = now < till.value.sight.deafUntilMs;
    answer().querySelector(".sell").click();
    delete performance.now;
    return [isEarly, till.value.customer.answer.kind];
  });
  assert.deepEqual(classes, [true, "unanswered"]);
  await tap(page, ".sell");
  await page.locator(".settle").waitFor();
});

test("a clock that falls back gives no ration, and its slip gets the true time", async (context) => {
  const [page, motorcycle] = [await open(context, "11000002"), cards.today("motorcycle")];
  await pump(page, motorcycle, "1");
  await page.locator(".state.good").waitFor();
  await cut(page);
  await jump(page, -3 * DAY_MS);
  await page.reload();
  await page.getByText("This computer's clock is wrong").waitFor();
  await pump(page, motorcycle, "4");
  await show(page, motorcycle.card);
  await page.locator(".answer.doubt").waitFor();
  await restore(page);
  assert.deepEqual(
    quorate("admin", "history", motorcycle.card).purchases.map((it) => it.sold_at.slice(0, 10)),
    ["2026-04-07", "2026-04-07"],
  );
});

test("a wrong quantity is undone and entered again, and the new slip is not over the ration", async (context) => {
  const [page, bus] = [await open(context, "11000003", { viewport: { width: 1200, height: 700 } }), cards.today("bus")];
  await show(page, bus.card);
  await tap(page, ".sell");
  const granted = (await page.locator(".answer.good:not(.offer) h1").innerText()).match(/\d+/)[0];
  await cut(page);
  await finish(page, granted);
  await page.keyboard.press("F4");
  await tap(page, "form.task .confirms");
  await tap(page, ".answer.paper.offer:not(.doubt) .sell");
  await finish(page, "15");
  await restore(page);
  assert.deepEqual(litres(bus), [15]);
  assert.doesNotMatch(await page.locator("aside").innerText(), /over the ration/);
});

test("shifts last across midnight, and those of two tills add up", async (context) => {
  const desktop = { viewport: { width: 1200, height: 700 } };
  const [first, second] = [await open(context, "11000004", desktop), await open(context, "11000004")];
  const lorry = cards.today("lorry");
  await pump(first, lorry, "7.5");
  // The answer to the settlement makes the till check this customer again.
  await first.locator(".state.good").waitFor();
  await show(first, lorry.card);
  await tap(first, ".sell");
  await tap(first, ".settle .later");
  await show(second, lorry.card);
  await finish(second, "12");
  await until(() => litres(lorry).includes(12), "the visit is not finished");
  await hasPetrol(await shiftOf(second), "12");
  await shiftOf(first);
  await first.locator(".grants").waitFor({ state: "detached" });
  await hasPetrol(first.locator(".shift"), "7.5");
  const [sheet, dock] = await Promise.all([".sheet", ".dock"].map((it) => first.locator(it).boundingBox()));
  assert.ok(sheet.y + sheet.height <= dock.y, "the buttons cover the report");
  assert.deepEqual(await barriers(first), []);

  await cut(first);
  await jump(first, DAY_MS);
  await first.reload();
  await first.locator("#id").waitFor();
  await hasPetrol(await shiftOf(first), "7.5");
  await tap(first, ".closes");
  await hasPetrol(first.locator(".shift", { hasText: "Closed shift" }), "7.5");
  await first.keyboard.press("Escape");
  await shiftOf(first);
  await hasPetrol(first.locator(".shift", { hasText: "This shift" }), "0");
});

test("a sale reads no finished slip", async (context) => {
  const [page, van] = [await open(context, "11000005"), cards.today("van")];
  await cut(page);
  await pump(page, van, "1");
  await restore(page);
  await page.evaluate(async () => {
    await (await import("/sync.js")).roundNow();
    const { getAll } = IDBObjectStore.prototype;
    globalThis.stores = [];
    IDBObjectStore.prototype.getAll = function (...range) {
      stores.push(this.name);
      return getAll.apply(this, range);
    };
  });
  await pump(page, van, "1");
  await page.locator(".state.good").waitFor();
  const stores = await page.evaluate(() => globalThis.stores);
  assert.deepEqual([stores.includes("sales"), stores.includes("slips")], [true, false]);
});

test("Back closes the menu, and stays at the till", async (context) => {
  const page = await open(context, "11000001");
  await page.locator(".opens-menu").tap();
  await page.locator(".menu.open").waitFor();
  await page.evaluate(() => history.back());
  await page.locator(".menu:not(.open)").waitFor({ state: "attached" });
  assert.ok(await page.locator("#id").isVisible());
});
