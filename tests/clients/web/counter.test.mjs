// Visits as clerks make them, in a real browser: at a pump, in a grain shop and in a pharmacy. Each starts a demo of its own.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { barriers, launch, quorate, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";
import { FUEL_MORNING, PHONE, STATION } from "./forecourt.mjs";
import { enrol, show } from "./till.mjs";

const SHOPS = {
  fuel: FUEL_MORNING,
  grain: ["--program=in-ration-card", "--shards=1"],
  pharmacy: ["--program=us-pseudoephedrine", "--shards=1"],
};
const DESKTOP = { viewport: { width: 1280, height: 800 }, locale: "en-US" };
const WITH_KEYBOARD = { width: 360, height: 340 };

let browser, demo, shop, address;
const errors = [];

before(async () => {
  browser = await launch();
});
afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  assert.deepEqual(errors.splice(0), []);
});
after(() => Promise.all([browser?.close(), demo?.end()]));

async function openShop(name) {
  if (shop === name) return;
  await demo?.end();
  demo = startDemo(SHOPS[name]);
  address = (await demo.ready()).till;
  shop = name;
}

/** A new till that knows the rules. `script` runs before the page. */
async function openTill(name, options = PHONE, script = () => {}) {
  await openShop(name);
  const page = await (await browser.newContext({ serviceWorkers: "block", ...options })).newPage();
  page.on("dialog", (dialog) => dialog.accept());
  page.on("pageerror", (error) => errors.push(error.message));
  await page.addInitScript(script);
  await enrol(page, STATION, address);
  await until(() => page.evaluate(async () => Boolean(await (await import("/journal.js")).fact("rules"))), "it has no rules");
  return page;
}

function table(name) {
  const [head, ...rows] = readFileSync(join(demo.directory, name), "utf8")
    .trim()
    .split(/\r?\n/)
    .map((line) => line.split(","));
  return rows.map((row) => Object.fromEntries(head.map((key, at) => [key, row[at]])));
}

let vehicles = 0;

/** The cards of new vehicles whose plates end with 7. */
function cardsFor(...classes) {
  const [plates, cards] = [`plates-${vehicles}.csv`, `cards-${vehicles}.csv`];
  const rows = classes.map((name) => `ZZ${100 + vehicles++}7,${name}\n`);
  writeFileSync(join(demo.directory, plates), `id,class\n${rows.join("")}`);
  quorate("admin", "register", "import", join(demo.directory, plates));
  quorate("admin", "card", "issue", "--from", join(demo.directory, plates), "--csv", join(demo.directory, cards));
  return table(cards).map((row) => row.card);
}

const counted = (id) =>
  quorate("history", id)
    .purchases.filter((sale) => !sale.voided_at)
    .map((sale) => sale.lines.map(({ product, quantity }) => `${quantity} ${product}`).join(" + "))
    .join(", ");
const ledgerHas = (id, lines) => until(() => counted(id) === lines, `the ledger does not have ${lines}`, 500);

const says = (page, text, selector = ".answer") => page.locator(selector, { hasText: text }).first().waitFor();
const cut = (page) => page.route("**/quorate.v1.*/*", (route) => route.abort());

async function reconnect(page) {
  await page.unroute("**/quorate.v1.*/*");
  await page.evaluate(() => dispatchEvent(new Event("online")));
}

/** Sends keys as a scanner does, `gapMs` apart by their own times, even on a busy machine. `layout` gives the characters. */
async function scan(page, text, layout = (key) => key, gapMs = 5) {
  const devTools = await page.context().newCDPSession(page);
  const startedAt = Date.now() / 1000 + 1;
  const sent = [...`${text}\n`].map((character, at) => {
    const isLetter = /[A-Z]/.test(character);
    const code = character === "\n" ? "Enter" : isLetter ? `Key${character}` : /\d/.test(character) ? `Digit${character}` : "";
    const key = character === "\n" ? { key: "Enter" } : { key: layout(character), text: layout(character) };
    const event = { type: "keyDown", ...key, code, modifiers: isLetter ? 8 : 0, timestamp: startedAt + (at * gapMs) / 1000 };
    return devTools.send("Input.dispatchKeyEvent", event);
  });
  await Promise.all(sent);
}

/** Taps what must be on the screen without scrolling, and counts the taps that are no digits. */
function finger(page) {
  const tap = async (selector, text) => {
    const target = page.locator(selector, { hasText: text }).first();
    await target.waitFor();
    const isReachable = await target.evaluate((element) => {
      const { x, y, width, height, bottom } = element.getBoundingClientRect();
      return scrollY === 0 && bottom <= innerHeight && element.contains(document.elementFromPoint(x + width / 2, y + height / 2));
    });
    assert.ok(isReachable, `${selector} ${text ?? ""} is not in view`);
    await target.tap();
  };
  const hand = {
    taps: 0,
    tap: (selector, text) => tap(selector, text).then(() => hand.taps++),
    async write(digits) {
      for (const digit of digits) await tap(".pad button", digit);
    },
  };
  return hand;
}

/** The selectors of which some element is not wholly on the screen, or is covered. */
const obscured = (page, selectors) =>
  page.evaluate((selectors) => {
    const isWhole = (element) => {
      const { x, width, top, bottom } = element.getBoundingClientRect();
      return [top + 2, bottom - 2].every((y) => element.contains(document.elementFromPoint(x + width / 2, y)));
    };
    return selectors.filter((it) => !document.querySelector(it) || ![...document.querySelectorAll(it)].every(isWhole));
  }, selectors);

/** Taps the pad where its keys were at first. After each key, the pad, the main button and the quantity must be whole. */
async function writeBlindly(page, digits) {
  const places = () =>
    page.locator(".pad button").evaluateAll((keys) => keys.map((key) => [key.textContent, key.getBoundingClientRect().toJSON()]));
  const parts = [".pad button", ".main", ".product.active"];
  await until(async () => (await obscured(page, parts)).length === 0, "the pad, the main button or the quantity is covered");
  const first = await places();
  for (const digit of digits) {
    const [, { x, y, width, height }] = first.find(([key]) => key === digit);
    const before = await page.locator("#amount").inputValue();
    await page.touchscreen.tap(x + width / 2, y + height / 2);
    await until(async () => (await page.locator("#amount").inputValue()) === before + digit, `${digit} was not written`);
    assert.deepEqual([await places(), await obscured(page, parts)], [first, []], `after ${before}${digit}`);
  }
}

/** Types as a clerk does, 400 ms apart by the keys' own times, and ends with Enter. */
const typeByHand = (page, text) => scan(page, text, undefined, 400);

const idOnScreen = (page) => page.evaluate(async () => (await import("/store.js")).till.value.customer?.id.number);

async function allow(page, card, colour = "good") {
  await show(page, card);
  await page.locator(`.answer.${colour} .sell`, { hasText: "Allow up to" }).click();
  await page.locator(".settle").waitFor();
}

async function finish(page, text) {
  await page.locator(".settle input").fill(text);
  await page.keyboard.press("F12");
  await page.locator(".settle").waitFor({ state: "detached" });
}

test("a tank takes two taps, and ends with a receipt that fits a roll of 58 mm", async () => {
  const page = await openTill("fuel", PHONE, () => {
    globalThis.felt = [];
    navigator.vibrate = (pattern) => globalThis.felt.push(pattern);
    globalThis.print = () => globalThis.felt.push("print");
  });
  const [[card], hand] = [cardsFor("car"), finger(page)];
  await scan(page, card);
  const look = () =>
    page.locator(".answer").evaluate((it) => [getComputedStyle(it).backgroundColor, it.querySelectorAll("h1 svg").length]);
  await says(page, "available");
  assert.deepEqual(await look(), ["rgb(255, 255, 255)", 0], "an offer looks like permission");
  await hand.tap(".good .sell", /Allow up to 15\sL/);
  await says(page, "Hand over up to");
  assert.deepEqual(await look(), ["rgb(29, 107, 43)", 1]);
  await hand.write("12.5");
  await hand.tap(".settle .confirms", /Finish: 12.5\sL/);
  await says(page, /Petrol12.5\sL.*Left2.5\sL \/ 15\sL.*New ration from Mon, April 13/s, ".receipt");
  assert.equal(hand.taps, 2);
  await ledgerHas(card, "12.5 petrol");
  await says(page, quorate("history", card).purchases[0].request_id.slice(0, 8), ".reference");
  assert.deepEqual(await barriers(page), []);

  await hand.tap(".print");
  const felt = await page.evaluate(() => globalThis.felt);
  assert.ok(felt.length >= 3 && felt.at(-1) === "print", String(felt));
  await page.emulateMedia({ media: "print" });
  const printed = await Promise.all(["body", ".sheet"].map(async (it) => (await page.locator(it).innerText()).trim()));
  assert.equal(printed[0], printed[1]);
  assert.match(printed[0], /help desk/);
  assert.ok((await page.locator(".sheet").boundingBox()).width <= (58 / 25.4) * 96);
});

test("a slow refusal offers nothing, and stops a pump that was started without it", async () => {
  const page = await openTill("fuel");
  const [card] = cardsFor("car");
  quorate("sell", card, "--qty=15");
  const { promise: isReleased, resolve: release } = withResolvers();
  await page.route("**/Check", (route) => isReleased.then(() => route.continue()));
  await show(page, card);
  await says(page, "Waiting for the ledger");
  assert.doesNotMatch(await page.locator(".answer").innerText(), /available/);
  await page.keyboard.press("Shift+F12");
  await page.locator(".paper .sell").tap();
  await says(page, "Hand over up to");
  release();
  await says(page, /Stop.*The ration is used up/s, ".answer.bad");
  await finish(page, "0");
  await page.locator(".state.good").waitFor();
  assert.equal(counted(card), "15 petrol");
});

function withResolvers() {
  const all = {};
  all.promise = new Promise((resolve) => (all.resolve = resolve));
  return all;
}

test("two cars alike are told apart after a reload, and a scan finishes each, also at another till", async () => {
  const [page, other] = [await openTill("fuel"), await openTill("fuel")];
  const [first, second] = cardsFor("car", "car");
  await allow(page, first);
  await page.getByLabel("Pump").selectOption("4");
  await page.locator(".settle .later").tap();
  await says(page, "4", ".grants b");
  await allow(page, second);
  await page.reload();
  await page.locator(".grants li").nth(1).waitFor();
  assert.deepEqual(await page.locator(".grants b").allInnerTexts(), ["4", "1"]);
  assert.deepEqual(await barriers(page), []);

  await page.keyboard.press("Shift+F6");
  await says(page, "Finish the open visits first", "aside form");
  await Promise.all([page.waitForResponse("**/Check"), scan(page, first)]);
  await says(page, "How much was handed over?", ".answer.resumed");
  assert.deepEqual(await barriers(page), []);
  await finish(page, "7");
  await scan(other, second);
  await says(other, "Another till of this site has allowed this");
  await finish(other, "9");
  await says(other, /Left6\sL/, ".receipt");
  await ledgerHas(first, "7 petrol");
  await ledgerHas(second, "9 petrol");
  await page.locator(".grants").waitFor({ state: "detached" });
});

test("a saved file has settlements, also with nothing handed over, and undoings", async () => {
  const [page, other] = [await openTill("fuel", DESKTOP), await openTill("fuel", DESKTOP)];
  const [lorry, empty, undone] = cardsFor("lorry", "car", "car");
  for (const card of [lorry, empty]) await allow(page, card);
  await cut(page);
  await finish(page, "0");
  await page.locator(".grants button", { hasText: "Lorry" }).click();
  await finish(page, "50");
  await allow(page, undone, "paper");
  await finish(page, "5");
  await says(page, /5\sL sold/);
  for (const key of ["F4", "F12"]) await page.keyboard.press(key);
  await says(page, "being undone", "aside li");
  const [file] = await Promise.all([page.waitForEvent("download"), page.locator(".files button").click()]);
  await other.locator(".files input").setInputFiles(await file.path());
  await says(other, "All slips are handed in", ".note");
  assert.deepEqual([lorry, empty, undone].map(counted), ["50 petrol", "0 petrol", ""]);

  await reconnect(page);
  await page.locator(".state.good").waitFor();
  assert.deepEqual(
    [...[lorry, empty, undone].map(counted), await page.locator(".note").count()],
    ["50 petrol", "0 petrol", "", 0],
  );
});

test("what the ledger refuses stays on the screen after a reload, with its reference", async () => {
  const page = await openTill("fuel", DESKTOP);
  const [card] = cardsFor("car");
  await allow(page, card);
  const [{ request_id: sale }] = quorate("history", card).purchases;
  await page.route("**/ListSiteSales", (route) => route.abort());
  quorate("admin", "settle", card, "--sale", sale, "--line=petrol=3", "--reason=asked", "--case=1");
  await finish(page, "8");
  await says(page, "was not changed", ".note");
  await page.reload();
  await says(page, new RegExp(`8\\sL.*${sale.slice(0, 8)}`, "i"), ".note");
  await page.locator(".note button").click();
  await page.locator(".note").waitFor({ state: "detached" });
});

test("two days later and without a connection, the till knows its sales and refusals of the week", async () => {
  const page = await openTill("fuel");
  const [served, refused] = cardsFor("car", "car");
  quorate("sell", refused, "--qty=15");
  await allow(page, served);
  await finish(page, "11");
  await show(page, refused);
  await says(page, "The ration is used up");
  await cut(page);
  await page.addInitScript(() => {
    const { now } = Date;
    Date.now = () => now() + 48 * 3600_000;
  });
  await page.reload();
  await show(page, served);
  await says(page, /4\sL available/);
  await show(page, refused);
  await says(page, "The ration is used up", ".answer.doubt");
});

test("a forgotten decimal point is questioned, and undoing the sale ends its review", async () => {
  const page = await openTill("fuel", DESKTOP);
  const [card] = cardsFor("car");
  const awaited = () => quorate("history", card).purchases.filter((sale) => sale.awaits_confirmation && !sale.voided_at).length;
  await allow(page, card);
  await page.locator(".settle input").fill("1234");
  await page.keyboard.press("Shift+F12");
  await says(page, "Is the decimal point missing?");
  await page.keyboard.press("Shift+F12");
  await says(page, "to be confirmed", "aside li");
  assert.equal(awaited(), 1);
  for (const key of ["F4", "F12"]) await page.keyboard.press(key);
  await says(page, /undone\s*$/, "aside li.own");
  await page.locator(".state.good").waitFor();
  assert.deepEqual([awaited(), counted(card)], [0, ""]);
});

test("a card is read under an Arabic keyboard layout, and half a card is refused", async () => {
  const page = await openTill("fuel", DESKTOP);
  const [card] = cardsFor("van");
  const ARABIC =
    "\u0650\ufef5}]\u064f[\ufef7\u0623\u00f7\u0640\u060c/'\u0622\u00d7\u061b\u064e\u064c\u064d\ufef9`{\u064b\u0652\u0625~";
  await scan(page, card, (key) => ARABIC[key.charCodeAt(0) - 65] ?? key);
  await says(page, /40\sL available/);
  await scan(page, card.slice(0, 100));
  await says(page, "This scan was not read", ".answer.bad");
  await page.keyboard.press("F12");
  await page.keyboard.press("Escape");
  await says(page, /Allow up to 40\sL/);
  assert.equal(counted(card), "");
});

test("all open cars are in view, and a low screen has the litres above the pad", async () => {
  const page = await openTill("fuel");
  for (const card of cardsFor("car", "motorcycle", "three-wheeler", "van")) await allow(page, card);
  assert.deepEqual([await page.locator(".grants li").count(), await obscured(page, [".grants button"])], [3, []]);
  await page.setViewportSize(WITH_KEYBOARD);
  await writeBlindly(page, "12.5");
});

test("storage is promised only after the browser has agreed", async () => {
  const browsers = [
    () => (StorageManager.prototype.persist = () => new Promise(() => {})),
    () => delete Navigator.prototype.storage,
  ];
  for (const script of browsers) await says(await openTill("fuel", DESKTOP, script), "may delete its records", "aside .warning");
});

test("a basket takes three taps, and the next household sees its own products", async () => {
  const page = await openTill("grain");
  const [[poorest, priority], hand] = [
    ["aay", "priority"].map((name) => table("holders.csv").find((it) => it.class === name).id),
    finger(page),
  ];
  await scan(page, poorest);
  await says(page, /Sugar 1\skg left/);
  await hand.write("20");
  await hand.tap(".product", "Wheat");
  await hand.write("14.5");
  await hand.tap(".product", "Sugar");
  await hand.write("1");
  assert.deepEqual(await barriers(page), []);
  await hand.tap(".sell", /Rice 20\skg \+ Wheat 14.5\skg \+ Sugar 1\skg/);
  await says(page, /Rice \+ Wheat0.5\skg/, ".receipt");
  assert.deepEqual([hand.taps, counted(poorest)], [3, "20 rice + 14.5 wheat + 1 sugar"]);

  await page.setViewportSize(WITH_KEYBOARD);
  await scan(page, priority);
  await page.locator(".good .sell").waitFor();
  assert.deepEqual(await page.locator(".product b").allInnerTexts(), ["Rice", "Wheat"]);
  await page.evaluate(() => scrollTo(0, 0));
  await hand.tap(".sell");
  await page.locator(".settle").waitFor();
  await page.evaluate(() => scrollTo(0, 0));
  await hand.tap(".settle .later");
});

test("the next household's number never lands in a quantity, and the day ends with a report", async () => {
  const page = await openTill("grain", DESKTOP);
  const [first, second, third] = table("holders.csv")
    .filter((it) => it.class === "priority")
    .slice(-3)
    .map((it) => it.id);
  await scan(page, first);
  await page.locator(".good .sell").waitFor();
  await page.locator("#amount").click();
  await page.keyboard.type("5");
  await page.keyboard.press("F12");
  await says(page, /5\skg sold/);
  for (const id of [second, third]) {
    await scan(page, id);
    await says(page, `…${id.slice(-3)}`, ".good:has(.sell)");
    assert.deepEqual(await page.locator(".product input").evaluateAll((all) => all.map((it) => it.value)), ["", ""]);
  }
  assert.deepEqual([first, second, third].map(counted), ["5 rice", "", ""]);

  await page.keyboard.press("Shift+F6");
  await page.locator("aside form input").fill("1");
  await says(page, /Difference from the stock: .-\d/, "aside form");
  await page.keyboard.press("F12");
  await says(page, /^1$/, ".stock b");
  await page.keyboard.press("Shift+F9");
  await says(page, /The ledger has everything.*this till1 sale.*Waiting slips0.*Rice.*this till5\skg.*Variance.-\d/s, ".closing");
  assert.deepEqual(await barriers(page), []);
});

test("the clerk is asked to check a typed ID that has no ration", async () => {
  const page = await openTill("grain");
  await scan(page, "1234567890");
  await says(page, /No ration of this product.*Check that the ID/s, ".answer.bad");
});

test("after a tap on a household's number, the next one keeps its first digit", async () => {
  const page = await openTill("grain");
  await scan(page, "28284729140");
  await page.locator(".answer .who").waitFor();
  await page.locator("#id").tap();
  await typeByHand(page, "44653256071");
  assert.equal(await idOnScreen(page), "44653256071");
});

test("the first tap on the ID of a visit begins the next customer, and only a further step corrects it", async () => {
  const page = await openTill("pharmacy");
  quorate("sell", "NY80000002", "--product=hcl-30", "--qty=146");
  const open = async (id, colour) => {
    await page.keyboard.press("Escape");
    await scan(page, id);
    await page.locator(`.answer.${colour}`).waitFor();
  };
  for (const [id, colour] of [
    ["NY80000001", "good"],
    ["NY80000002", "bad"],
  ]) {
    for (const [target, enter] of [
      ["#id", typeByHand],
      ["#id", scan],
      [".number label", typeByHand],
    ]) {
      await open(id, colour);
      await page.locator(target).tap();
      assert.equal(await idOnScreen(page), id, "the tap has ended the visit");
      await enter(page, "WA8887776");
      assert.equal(await idOnScreen(page), "WA8887776", `${enter.name} after a tap on ${target} of ${id}`);
    }
  }

  await open("NY80000001", "good");
  for (const target of ["#id", "#amount", "#id"]) await page.locator(target).tap();
  await typeByHand(page, "WA8887776");
  assert.equal(await idOnScreen(page), "WA8887776", "a tap after a quantity is a first tap again");

  for (const step of [() => page.locator("#id").click(), () => page.keyboard.press("ArrowRight")]) {
    await open("NY80000001", "good");
    await page.locator("#id").tap();
    await step();
    await page.keyboard.press("Backspace");
    await typeByHand(page, "7");
    assert.equal(await idOnScreen(page), "NY80000007");
  }
});

async function padStaysInPlace(locale) {
  const page = await openTill("pharmacy", { ...PHONE, locale });
  await cut(page);
  for (const viewport of [PHONE.viewport, WITH_KEYBOARD]) {
    await page.setViewportSize(viewport);
    await scan(page, `TX70000${viewport.height}`);
    await page.locator(".answer.paper").waitFor();
    // The second product goes beyond the ration, which changes the heading and the button.
    for (const digits of ["10", "40", "7", "0.5"]) {
      await writeBlindly(page, digits);
      await page.keyboard.press("ArrowDown");
    }
    await page.locator(".answer.doubt .sell").waitFor();
    const heights = await page.locator(".product").evaluateAll((rows) => rows.map((row) => row.offsetHeight));
    assert.ok(Math.max(...heights) < 70, `the names are squeezed: ${heights}`);
    assert.doesNotMatch(await page.locator(".details").innerText(), /May buy|Puede comprar/);
    if (viewport === PHONE.viewport) assert.deepEqual(await barriers(page), []);
  }
}

test("with four products and no connection, the pad stays whole and in place", () => padStaysInPlace("en-US"));

test("the pad also stays whole and in place with the longer texts of Spanish", () => padStaysInPlace("es-US"));

test("a receipt names the period of each limit, and Print is in view on a long report", async () => {
  const page = await openTill("pharmacy");
  await scan(page, "TX60000001");
  await page.locator("#amount").fill("10");
  await page.locator(".good .sell").tap();
  await says(page, /Left.*3.6\sgsince .*Left.*9\sgsince /s, ".receipt");
  await page.keyboard.press("Shift+F9");
  await page.locator(".closing").waitFor();
  assert.deepEqual(await obscured(page, [".print", ".main"]), []);
});

test("a quantity is typed after a licence is scanned, and an exception ends with its customer", async () => {
  const page = await openTill("pharmacy", DESKTOP);
  const licence = (number) =>
    `@\n\nANSI 636015090001DL00310080DLDAQ${number}\nDCSINVENTED\nDBB01011980\nDAJTX\nDCGUSA\nDDB10102016`;
  await scan(page, licence("90000001"));
  await says(page, /…001.*146\stablets left/s, ".answer.good");
  await page.keyboard.type("48", { delay: 100 });
  await says(page, /Sell 48\stablet/);
  await page.keyboard.press("F12");
  await ledgerHas("TX90000001", "48 hcl-30");

  quorate("sell", "TX90000002", "--product=hcl-30", "--qty=146");
  await scan(page, "TX90000003");
  await page.locator(".exception select").selectOption("threat");
  await page.locator("#amount").fill("192");
  await says(page, /Sell 192\stablet/);
  await scan(page, licence("90000002"));
  await says(page, /The ration is used up.*…002/s, ".answer.bad");
  await page.keyboard.press("F12");
  assert.deepEqual([await page.locator(".exception select").inputValue(), counted("TX90000002")], ["", "146 hcl-30"]);
});
