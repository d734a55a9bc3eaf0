// A morning at a filling station, on a phone: cards, pumps, an outage, and several languages. It starts a demo of its own.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { barriers, launch, quorate, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";
import { cardsOf, FUEL_MORNING, PHONE, STATION } from "./forecourt.mjs";
import { enrol, openWithCode, scan, show } from "./till.mjs";

const demo = startDemo(FUEL_MORNING);
/** What the camera sees: one picture. */
const film = join(demo.directory, "camera.mjpeg");
const WITH_KEYBOARD = { width: 360, height: 380 };

let browser, page, address, cards, stockAtStart;
const errors = [];

before(async () => {
  address = (await demo.ready()).till;
  cards = cardsOf(demo);
  const camera = ["--use-fake-device-for-media-stream", `--use-file-for-fake-video-capture=${film}`];
  browser = await launch({ flags: camera });
  const sheet = await browser.newPage({ deviceScaleFactor: 2 });
  await sheet.goto(pathToFileURL(join(demo.directory, "cards.html")).href);
  writeFileSync(film, await sheet.locator("article", { hasText: cards.today("car").id }).screenshot({ type: "jpeg" }));
  await sheet.close();

  page = await (await browser.newContext({ ...PHONE, permissions: ["camera"] })).newPage();
  page.on("dialog", (dialog) => dialog.accept());
  page.on("pageerror", (error) => errors.push(error.message));
  await enrol(page, STATION, address);
  await page.waitForFunction(() => navigator.serviceWorker.controller);
  stockAtStart = await stock();
});

after(async () => {
  await browser?.close();
  await demo.end();
});

const says = (text, selector = ".answer") => page.locator(selector, { hasText: text }).first().waitFor();
const tap = (text) => page.getByRole("button", { name: text }).first().tap();

/** The ledger's petrol, millilitres. */
const stock = () =>
  page.evaluate(async () => {
    const { products } = await (await import("/gateway.js")).call("Stock", "getStock", {});
    return (await import("/quantity.js")).stepsOf(products.find((it) => it.product === "petrol").decimal.onHand, 3);
  });

/** What the cluster counts for a vehicle: the lines of each sale that was not undone. */
const counted = (holderClass) =>
  quorate("history", cards.today(holderClass).card)
    .purchases.filter((sale) => !sale.voided_at)
    .map((sale) => sale.lines.map(({ product, quantity }) => `${quantity} ${product}`).join());

/** A busy machine may answer late, so this waits for the colour that is expected. */
async function authorise(holderClass, colour = "good") {
  await show(page, cards.today(holderClass).card);
  await page.locator(`.answer.${colour} .sell`, { hasText: "Allow up to" }).tap();
  await says("Hand over up to");
}

async function handOver(text) {
  await page.locator(".settle input").fill(text);
  await page.locator(".settle .confirms").tap();
}

async function isInView(selector) {
  const { x, y, width, height } = await page.locator(selector).boundingBox();
  const screen = page.viewportSize();
  assert.ok(x >= 0 && y >= 0 && x + width <= screen.width && y + height <= screen.height + 1, `${selector} is at ${x}, ${y}`);
}

async function reconnect() {
  await page.context().setOffline(false);
  await page.evaluate(() => dispatchEvent(new Event("online")));
  await page.locator(".state.good").waitFor();
}

test("the camera reads a printed card, the pump is authorised, and what was pumped counts", async () => {
  await tap("Scan");
  await says("15 L available");
  await page.locator("video").waitFor({ state: "detached" });
  await says("Car");
  await says("15 L left of 15 L");
  await isInView(".sell");
  assert.deepEqual(await barriers(page), []);
  await page.locator(".answer.good .sell").tap();
  await says("Hand over up to 15 L");
  assert.deepEqual(counted("car"), ["15 petrol"]);
  assert.deepEqual(await barriers(page), []);
  await handOver("12,34");
  await says("12.34 L sold");
  await until(() => counted("car")[0] === "12.34 petrol", "the sale was not settled");
  await scan(page, cards.today("car").card);
  await says("2.66 L available");
});

test("a refusal is explained", async () => {
  await page.locator("#amount").fill("3");
  await says("more than the ration", ".fault");
  await page.keyboard.press("F12");
  await page.keyboard.press("Escape");
  await show(page, cards.tomorrow("car").card);
  await says("Today is not this customer's day");
  await says("May buy from Wed, April 8");
  await page.keyboard.press("Escape");
  await scan(page, cards.today("van").id);
  await says("Scan the card", ".answer.bad");
  await page.keyboard.press("Escape");
  assert.deepEqual([counted("car"), counted("van")], [["12.34 petrol"], []]);
});

test("with the keyboard open, a basket is sold and a part is given back", async () => {
  await page.setViewportSize(WITH_KEYBOARD);
  await show(page, cards.today("lorry").card);
  await says("200 L available");
  await page.locator("#amount").fill("١٠٫٥");
  await says("Sell 10.5 L", ".answer.good .sell");
  for (const selector of ["#amount", ".sell"]) await isInView(selector);
  await page.locator(".product", { hasText: "Diesel" }).tap();
  await page.keyboard.type("100");
  await tap(/Sell Petrol 10.5\sL \+ Diesel 100\sL/);
  await says("sold");
  await tap("Menu");
  await tap("Give back");
  await page.locator(".settle input").last().fill("80.25");
  await page.locator(".settle .confirms").tap();
  await until(() => counted("lorry")[0] === "10.5 petrol,80.25 diesel", "nothing was given back");

  await authorise("three-wheeler");
  for (const selector of [".settle input", ".settle .confirms"]) await isInView(selector);
  await page.setViewportSize(PHONE.viewport);
  await handOver("15.2");
  await says("more than was allowed", ".settle");
  // The till ignores the second tap of a double tap.
  await page.waitForTimeout(1000);
  await tap("Save all the same");
  await until(() => counted("three-wheeler")[0] === "15.2 petrol", "the slip has not raised the grant");
});

test("the station sells through an outage, and the cluster has each sale once", async () => {
  await authorise("van");
  // The ledger grants this one, and every answer is lost.
  const loseAnswer = async (route) => {
    await route.fetch();
    await route.abort();
  };
  await page.context().route("**/Record", loseAnswer);
  await show(page, cards.today("bus").card);
  await page.locator(".answer.good .sell").tap();
  await says("The sale may be recorded");
  await page.context().setOffline(true);
  await page.locator(".answer.paper .sell").tap();
  await says("Hand over up to 60 L");
  await page.context().unrouteAll({ behavior: "ignoreErrors" });
  await handOver("41.5");
  await says("41.5 L sold");
  await page.locator(".grants li", { hasText: "Van" }).getByRole("button").tap();
  await handOver("30");
  await says("30 L sold");

  await authorise("motorcycle", "paper");
  await page.reload();
  await page.locator(".grants li", { hasText: "Motorcycle" }).getByRole("button").tap();
  await handOver("3.125");
  await says("3.125 L sold");
  await show(page, cards.today("motorcycle").card);
  await says("1.875 L available");
  await page.locator("#amount").fill("1");
  await tap(/Sell 1\sL on a slip/);
  await says("1 L sold");
  await authorise("land", "paper");
  await handOver("0");
  await says("Next customer");

  await show(page, cards.tomorrow("van").card);
  await says("Today is not this customer's day", ".answer.doubt");
  const { card } = cards.today("special");
  await show(page, card.slice(0, 60) + (card[60] === "A" ? "B" : "A") + card.slice(61));
  await says("signature of this card is not valid", ".answer.bad");
  await page.keyboard.press("Escape");
  await tap("Menu");
  await tap("Goods in");
  await page.locator("aside form input").fill("6600.5");
  await page.keyboard.press("F12");
  await says("4 slips waiting · 1 change", ".state");

  await reconnect();
  const sales = ["van", "bus", "motorcycle", "land", "special"].map(counted);
  assert.deepEqual(sales, [["30 petrol"], ["41.5 petrol"], ["1 petrol", "3.125 petrol"], [], []]);
  const sold = 12_340 + 10_500 + 15_200 + 30_000 + 41_500 + 3125 + 1000;
  await until(async () => (await stock()) === stockAtStart + 6_600_500 - sold, "the stock does not add up");
  await says("7 sales · Petrol 113.665 L + Diesel 80.25 L", "aside h2");
  assert.equal(await page.locator(".note").count(), 0);
});

test("a settlement waits while its holder's record is set aside, and holds up no other", async () => {
  const field = (number, bytes) => Buffer.concat([Buffer.from([number * 8 + 2, bytes.length]), Buffer.from(bytes)]);
  const info = Buffer.concat([field(1, "RECORD_SET_ASIDE"), field(2, "quorate.v1")]);
  const details = field(3, Buffer.concat([field(1, "type.googleapis.com/google.rpc.ErrorInfo"), field(2, info)]));
  // The status has its code in the first field, too.
  const status = Buffer.concat([Buffer.from([8, 7]), details]);
  const trailer = Buffer.from(`grpc-status: 7\r\ngrpc-status-details-bin: ${status.toString("base64")}\r\n`);
  const body = Buffer.concat([Buffer.from([0x80, 0, 0, 0, trailer.length]), trailer]);
  // Only the first settlement has this quantity.
  await page
    .context()
    .route("**/Settle", (route) =>
      route.request().postDataBuffer().includes("4.321")
        ? route.fulfill({ body, contentType: "application/grpc-web+proto" })
        : route.continue(),
    );
  for (const [holderClass, litres] of [
    ["quadricycle", "4.321"],
    ["special", "2.5"],
  ]) {
    await authorise(holderClass);
    await handOver(litres);
    await says(`${litres} L sold`);
  }
  await says(/^Connected · 1 sale waiting$/, ".state");
  assert.deepEqual(counted("quadricycle"), ["5 petrol"]);
  assert.deepEqual(counted("special"), ["2.5 petrol"], "the other settlement is held up");

  await page.context().unroute("**/Settle");
  await until(() => counted("quadricycle")[0] === "4.321 petrol", "the settlement is lost");
});

test("the page is in the browser's language, with the operator's names", async () => {
  for (const [locale, language, direction, texts] of [
    ["es-ES", "es", "ltr", ["Disponible: 2,66 L", "Automóvil", "Gasolina"]],
    ["ar-EG", "ar", "rtl", ["المتاح: 2.66 لتر", "سيارة", "بنزين"]],
    ["si-LK", "si", "ltr", ["2.66 L ගත හැක", "මෝටර් රථය", "පෙට්‍රල්"]],
    ["fr-FR", "en", "ltr", ["2.66 L available", "Car", "Petrol"]],
  ]) {
    await page.context().close();
    page = await (await browser.newContext({ ...PHONE, locale })).newPage();
    page.on("pageerror", (error) => errors.push(error.message));
    await openWithCode(page, STATION, address);
    assert.deepEqual(await page.locator("html").evaluate(({ lang, dir }) => [lang, dir]), [language, direction]);
    await page.locator(".enrol form button").tap();
    await show(page, cards.today("car").card);
    for (const text of texts) await says(text);
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), PHONE.viewport.width);
    assert.deepEqual(await barriers(page), []);
  }
  assert.match(await (await fetch(`${address}/icon.svg`)).text(), /⛽/);
  assert.equal((await (await fetch(`${address}/till.webmanifest`)).json()).name, "Fuel pass");
  assert.deepEqual(errors, []);
});

test("a limit is shown in the unit that its products share, unless one has a weight", async () => {
  const texts = await page.evaluate(async () => {
    const { inUnit } = await import("/view-ration.js");
    const products = [
      { id: "rice", unit: "kg" },
      { id: "oil", unit: "L" },
      { id: "sack", unit: "sack", weight: "5" },
    ];
    const limits = [["rice"], ["sack"], ["rice", "oil"], []];
    return limits.map((ids) => inUnit(2n * 10n ** 12n, { products: ids }, { unit: "points", products }));
  });
  assert.deepEqual(
    texts.map((text) => text.replace(/\s/, " ")),
    ["2 kg", "2 points", "2 points", "2 points"],
  );
});
