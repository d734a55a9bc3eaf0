// The public page of a fuel program with stations outside Korea, on a demo of its own, in browsers of several languages.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { barriers, launch, quorate, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";

const PROGRAM = "lk-fuel-2026";
const HOSTILE = "<img src=x> & Sons";

/** Invented: name, address, region, latitude, longitude, and litres of petrol. */
const STATIONS = [
  ["Sample Filling Station", "12 Example Road, Colombo 03", "Western", 6.911, 79.849, 12400],
  ["Estación Peñón", "5 Model Lane (rear gate), Colombo 03", "Western", 6.915, 79.853, 1800],
  [HOSTILE, "7 Trial Street, Colombo 03", "Western", 6.907, 79.854, 60],
  ["محطة المثال", "9 Specimen Avenue, Colombo 03", "Western", 6.909, 79.851, 49],
  ["Coast Fuels", "1 Example Road, Negombo", "Western", 7.208, 79.838, 0],
  ["Hill Fuels", "3 Sample Way, Kandy", "Central", 7.293, 80.635, 0],
];

const folder = mkdtempSync(join(tmpdir(), "quorate-abroad-"));
const demo = startDemo(["--shards=1"]);
let browser;
let address;

/** Enters a delivery at a new terminal of the site. */
function deliver(site, litres) {
  const context = process.env.QUORATE_CONTEXT;
  const [key, own] = [join(folder, `${site}.key`), join(dirname(context), `${site}.toml`)];
  quorate("admin", "device", "enroll", "--site", site, "--device", "pump", "--key", key);
  const [cluster] = readFileSync(context, "utf8").split(/^\[/m);
  const terminal = { site, device: "pump", key, journal: join(folder, `${site}.journal`) };
  const lines = Object.entries(terminal).map(([name, value]) => `${name} = ${JSON.stringify(value)}\n`);
  writeFileSync(own, `${cluster}[terminal]\n${lines.join("")}`);
  quorate("--context", own, "stock", "receive", String(litres), "--program", PROGRAM);
}

const api = async (path) => (await fetch(address + path)).json();

before(async () => {
  address = new URL((await demo.ready()).public).origin;
  quorate("admin", "program", "apply", join(process.env.QUORATE_REPOSITORY, `deploy/programs/${PROGRAM}.yaml`), "--now");
  quorate("admin", "program", "default", PROGRAM);
  const rows = STATIONS.map((station, at) => [`LK${at}`, "01", ...station.slice(0, 5)].map((it) => `"${it}"`).join());
  const file = join(folder, "stations.csv");
  writeFileSync(file, ["code,type,name,addr,region,latitude,longitude", ...rows].join("\n"));
  assert.equal(quorate("admin", "sites", "import", file).without_region, 0);
  for (const [at, station] of STATIONS.entries()) if (station[5] > 0) deliver(`LK${at}`, station[5]);
  const isShown = async () => (await api("/v1/sites?q=colombo+03")).sites?.filter((it) => it.level).length === 4;
  await until(isShown, "the deliveries are not shown");
  browser = await launch();
});

after(async () => {
  await browser?.close();
  await demo.end();
  rmSync(folder, { recursive: true });
});

/** Runs a check on a phone with this language. Errors and violations of the security policy fail the test. */
async function onPhone(locale, path, check) {
  const context = await browser.newContext({ locale, viewport: { width: 320, height: 640 }, hasTouch: true });
  const page = await context.newPage();
  const complaints = [];
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("console", (message) => message.type() === "error" && complaints.push(message.text()));
  await page.goto(address + path);
  await check(page);
  await context.close();
  assert.deepEqual(complaints, []);
}

const texts = (page, selector) => page.locator(selector).allInnerTexts();
const language = (page) => page.locator("html").getAttribute("lang");

test("the API has litres, the product's levels, the region and the limits", async () => {
  const site = await api("/v1/sites/LK1");
  assert.deepEqual(
    [site.available, site.decimal_available, site.unit, site.level, site.region],
    [1000, "1000", "L", "some", "Western"],
  );
  const { ration } = await api("/v1/today");
  assert.deepEqual(
    ration.limits.map((it) => it.amount),
    ["5", "15", "25", "40", "60", "200"],
  );
});

test("a visitor gets from a region to a town and its stations", () =>
  onPhone("en-GB", "/", async (page) => {
    assert.match(await page.locator(".limits").innerText(), /Car, Three-wheeler\s+15 L a week\s+Land/);
    assert.deepEqual(await texts(page, ".limits > p"), ["All products together", "Bring your card with the QR code."]);
    // The demo's pharmacies follow.
    assert.deepEqual((await texts(page, ".choices a")).slice(0, 3), ["Central", "Western", "Seoul 서울특별시"]);
    await page.getByRole("link", { name: "Western" }).click();
    await page.getByRole("link", { name: "Colombo 03, Western" }).click();
    assert.equal(await page.locator("h1").innerText(), "In stock at 3 places nearby");
    const stock = (name) => page.locator(".sites li", { hasText: name }).locator(".left").innerText();
    assert.match(await stock("Sample Filling Station"), /12,000\s+L\s+Plenty/);
    assert.match(await stock(HOSTILE), /50\s+L\s+Few/);
    assert.ok((await page.locator(".map .shop").allTextContents()).includes("Sample Filling…"));
  }));

test("a name is found without its accents, and the answer has the program's Spanish names", () =>
  onPhone("es-PE", "/", async (page) => {
    await page.fill("[name=q]", "estacion penon");
    await page.keyboard.press("Enter");
    assert.equal(await page.locator(".place").innerText(), "Estación Peñón, Colombo 03, Western");
    assert.match(await page.locator(".home").innerText(), /⛽\s+Gasolina\s+Pase de combustible/);
    assert.match(await page.locator(".sites li").first().innerText(), /\(rear gate\).*Gasolinera/s);
  }));

test("Arabic runs from right to left, and its large map has units", () =>
  onPhone("ar-EG", "/?q=colombo+03", async (page) => {
    const left = async (selector) => (await page.locator(selector).first().boundingBox()).x;
    assert.ok((await left(".sites .left")) > (await left(".sites .go")));
    await page.locator(".map .open").click();
    await page.locator(".large .pin", { hasText: "12,000 لتر" }).waitFor();
  }));

test("a chosen language outlasts a search, and a browser that has none of them gets the first", () =>
  onPhone("fr-FR", "/", async (page) => {
    assert.equal(await language(page), "en");
    await page.getByLabel("More languages").click();
    await page.getByRole("link", { name: "한국어" }).click();
    await page.locator("html[lang=ko]").waitFor();
    await page.fill("[name=q]", "kandy");
    await page.keyboard.press("Enter");
    await page.locator(".place").waitFor();
    assert.equal(await language(page), "ko");
  }));

test("the page of the masks stays Korean beside it", () =>
  onPhone("es-PE", `/?program=mask&q=${encodeURIComponent("보기동")}`, async (page) => {
    assert.match(await page.locator("h1").innerText(), /곳에 있습니다/);
  }));

test("no language has barriers, or anything wider than 320 pixels", async () => {
  for (const locale of ["en", "es", "ar", "ko", "si", "ta"]) {
    await onPhone(locale, "/", async (page) => {
      for (const path of ["/", "/?q=colombo+03&all=1", "/?q=atlantis", "/embed?q=colombo+03"]) {
        await page.goto(address + path);
        assert.equal(await language(page), locale);
        assert.deepEqual(await barriers(page), [], `${locale} ${path}`);
        assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${locale} ${path}`);
      }
    });
  }
});
