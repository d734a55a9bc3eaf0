// The page on which a holder scans their card, at a gateway that is added to a demo of Sri Lanka's fuel.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { barriers, launch, quorate, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";

const demo = startDemo(["--program=lk-fuel-2026", "--shards=1", "--clock=2026-03-20T10:00+05:30"]);
/** What the camera sees: one picture. */
const film = join(demo.directory, "camera.mjpeg");
/** The demo does not use these two. */
const [port, pagePort] = [40, 41].map((above) => Number(process.env.QUORATE_PORT_BASE ?? 27400) + above);
const address = `http://127.0.0.1:${pagePort}`;

let browser, page, gateway, pages;
/** Cars, each a plate and a card. The demo's date is even, so only the first may buy. */
let today, tomorrow;

const post = (to, body) => fetch(`${to}/balance`, { method: "POST", body });
const says = (text) => page.getByText(text).first().waitFor();

/** As a hand scanner does. */
async function type(text) {
  await page.locator("input").fill(text);
  await page.keyboard.press("Enter");
}

before(async () => {
  pages = await demo.ready();
  const cards = readFileSync(join(demo.directory, "cards.csv"), "utf8");
  [today, tomorrow] = ["02468", "13579"].map((digits) => {
    const [, plate, card] = new RegExp(`^([^,\\n]*[${digits}]),car,\\d+,(.+)$`, "m").exec(cards);
    return { plate, card };
  });
  const usual = readFileSync(join(demo.directory, "gateway-1/gateway.toml"), "utf8");
  const config = join(demo.directory, "gateway-1/with-page.toml");
  const own = usual.slice(0, usual.indexOf("[tills]")).replace(/^listen = .*/m, `listen = "127.0.0.1:${port}"`);
  writeFileSync(config, `${own}[holders.page]\nlisten = "127.0.0.1:${pagePort}"\n`);
  gateway = spawn(process.env.QUORATE, ["gateway", "--config", config], { stdio: "ignore" });
  await until(async () => (await post(address, today.card).catch(() => null))?.ok, "the gateway does not serve the page");

  const camera = ["--use-fake-device-for-media-stream", `--use-file-for-fake-video-capture=${film}`];
  browser = await launch({ flags: camera });
  const sheet = await browser.newPage({ deviceScaleFactor: 2 });
  await sheet.goto(pathToFileURL(join(demo.directory, "cards.html")).href);
  writeFileSync(film, await sheet.locator("article", { hasText: today.plate }).screenshot({ type: "jpeg" }));
  await sheet.close();
  page = await browser.newPage({ locale: "en-US", viewport: { width: 320, height: 640 }, permissions: ["camera"] });
  page.on("pageerror", (error) => assert.fail(error.message));
  await page.goto(address);
});

after(async () => {
  await browser?.close();
  if (gateway?.kill()) await once(gateway, "exit");
  await demo.end();
});

test("a holder scans her card, and sees what is left and what was sold", async () => {
  quorate("sell", today.card, "--product=diesel", "--qty=2.5");
  await page.getByRole("button", { name: "Scan" }).click();
  await says(/12\.5\sL left of 15\sL/);
  await page.getByRole("heading", { name: "May buy" }).waitFor();
  await says(/Diesel 2\.5\sL sold/);
  assert.equal(await page.getByText(/12\.5\sL left/).count(), 1, "petrol and diesel share one ration");
  assert.ok(await page.locator("video").isHidden());
  assert.deepEqual(await barriers(page), []);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "it scrolls sideways");
  const kept = await page.evaluate(() => JSON.stringify([localStorage, sessionStorage, location.href, document.body.innerHTML]));
  assert.ok(!kept.includes(today.card) && !kept.includes(today.plate));
});

test("a pump's open authorisation is not shown as sold", async () => {
  quorate("sell", today.card, "--product=petrol", "--qty=4", "--or-less");
  await type(today.card);
  await says(/Petrol 4\sL/);
  assert.equal(await page.getByText(/Petrol 4\sL sold/).count(), 0);
});

test("on another day, the page says from when, in the holder's language", async () => {
  await type(tomorrow.card);
  await says("May buy from Sat, March 21");
  await page.getByRole("combobox", { name: "Language" }).selectOption("es");
  await page.getByRole("heading", { name: "Su ración" }).waitFor();
  await type(tomorrow.card);
  await says("Gasolina");
  await says(/21 de marzo/);
  await page.goto(address);
});

test("a typed ID, a changed card and a blocked card learn nothing", async () => {
  await type(today.plate);
  await says("A typed number is not accepted");
  const at = today.card.length - 20;
  const changed = today.card.slice(0, at) + (today.card[at] === "A" ? "B" : "A") + today.card.slice(at + 1);
  for (const body of [today.plate, changed, "", "A".repeat(5000)]) {
    const answer = await post(address, body);
    assert.deepEqual([answer.status, Object.keys(await answer.json())], [400, ["refusal"]]);
  }
  const valid = await post(address, today.card);
  assert.equal(valid.headers.get("cache-control"), "no-store");
  const { site_code: site, request_id: sale } = quorate("admin", "history", today.plate).purchases[0];
  const text = await valid.text();
  assert.ok(![today.plate, site, sale].some((secret) => text.includes(secret)), text);

  quorate("admin", "card", "block", today.plate, "--reason=lost");
  await type(today.card);
  await says("This card is blocked");
  const { limits, sales, class: own } = await (await post(address, today.card)).json();
  assert.deepEqual([limits, sales, own], [[], [], ""]);
});

test("a holder who belongs to a shop is told so", async () => {
  await page.route("**/balance", async (route) => {
    const balance = await (await route.fetch()).json();
    assert.equal(balance.hasOwnSite, false);
    await route.fulfill({ json: { ...balance, hasOwnSite: true } });
  });
  await page.goto(address);
  await type(tomorrow.card);
  await says("Buy at the shop where you are registered.");
  await page.unrouteAll();
});

test("no other listener answers about a card", async () => {
  for (const other of [pages.public, pages.till]) {
    assert.ok(!(await post(new URL(other).origin, tomorrow.card)).ok, other);
  }
});
