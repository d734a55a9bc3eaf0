// The public page of a running demo in a real browser: sizes, accessibility, and what works without a script.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { address, barriers, launch, until } from "./browser.mjs";

/** A phone near the shops of the demo. */
const phone = { viewport: { width: 390, height: 844 }, hasTouch: true };
const shops = "/?near=37.571,126.978";

/** What a first answer may have, bytes: the first packets that a server sends without waiting. */
const firstAnswerMax = 14 * 1024;
const scriptMax = 6 * 1024;

let browser;
before(async () => {
  browser = await launch();
});
after(() => browser.close());

/** Opens a page. Errors and violations of the security policy fail the test. */
async function open(path, options = {}) {
  const context = await browser.newContext({ ...phone, ...options });
  const page = await context.newPage();
  const complaints = [];
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("console", (message) => message.type() === "error" && complaints.push(message.text()));
  await page.goto(address + path);
  return {
    page,
    async close() {
      await context.close();
      assert.deepEqual(complaints, []);
    },
  };
}

const transferred = async (path) => gzipSync(Buffer.from(await (await fetch(address + path)).arrayBuffer())).length;

test("the first answer fits into the first packets, and its script is small", async () => {
  const html = await (await fetch(address + shops)).text();
  assert.ok(!html.includes('rel="stylesheet"'), "the style is in the page");
  const [, script] = html.match(/<script type="module" src="([^"]+)"/);
  const first = await transferred(shops);
  assert.ok(first <= firstAnswerMax, `${first} bytes`);
  assert.ok((await transferred(script)) <= scriptMax);
  const update = await transferred(`${shops}&part=answer`);
  assert.ok(update < first / 2, `an update has ${update} of ${first} bytes`);
});

test("answers are compressed, those of 2020 too", async () => {
  for (const path of [shops, "/v1/sites", "/corona19-masks/v1/stores/json"]) {
    const answer = await fetch(address + path);
    assert.equal(answer.headers.get("content-encoding"), "gzip", path);
    await answer.arrayBuffer();
  }
});

test("everything is there without a script", async () => {
  const { page, close } = await open("/", { javaScriptEnabled: false });
  await page.fill("[name=q]", "보기동");
  await page.keyboard.press("Enter");
  await page.waitForURL(/q=/);
  assert.match(await page.locator("h1").textContent(), /곳에 있습니다/);
  assert.ok((await page.locator(".sites li").count()) >= 5);
  assert.equal(await page.locator(".pin").count(), await page.locator(".sites li").count());
  const before = await page.locator(".sites li").count();
  await page.locator(".more").click();
  assert.ok((await page.locator(".sites li").count()) > before);
  await close();
});

test("a search leads to a station, a quarter, a street and a shop", async () => {
  const { page, close } = await open("/");
  for (const name of ["보기역", "보기동", "본보기로", "큰나무약국", "Bogi"]) {
    await page.goto(`${address}/?q=${encodeURIComponent(name)}`);
    assert.ok((await page.locator(".sites li").count()) > 0, name);
  }
  await close();
});

const pages = [shops, `${shops}&all=1`, "/", "/?q=%EC%97%86%EB%8A%94%EA%B3%B3", "/embed?q=%EB%B3%B4%EA%B8%B0%EB%8F%99", "/api"];

async function hasNoBarriers(lang, colorScheme) {
  const { page, close } = await open("/", { colorScheme });
  for (const path of pages) {
    const query = lang === "en" ? `${path.includes("?") ? "&" : "?"}lang=en` : "";
    await page.goto(address + path + query);
    assert.deepEqual(await barriers(page), [], path);
    // The age changes every second.
    assert.equal(await page.locator("[aria-live], [role=status], [role=alert], [role=timer]").count(), 0, path);
  }
  await close();
}

test("no barriers: ko, light", () => hasNoBarriers("ko", "light"));
test("no barriers: en, light", () => hasNoBarriers("en", "light"));
test("no barriers: ko, dark", () => hasNoBarriers("ko", "dark"));
test("no barriers: en, dark", () => hasNoBarriers("en", "dark"));

test("it fits on 320 pixels, and every target is large enough for a finger", async () => {
  const { page, close } = await open("/", { viewport: { width: 320, height: 640 } });
  for (const path of pages) {
    await page.goto(address + path);
    const sideways = await page.evaluate(() => document.documentElement.scrollWidth > innerWidth);
    assert.ok(!sideways, `${path} scrolls sideways`);
    const small = await page.evaluate(() =>
      [...document.querySelectorAll("header a, main :is(a, button, input:not([type=hidden]))")]
        .filter((it) => !it.closest("p, li:not([class]), dd, dt"))
        .filter((it) => it.getBoundingClientRect().height < 44)
        .map((it) => it.outerHTML.slice(0, 80)),
    );
    assert.deepEqual(small, [], path);
  }
  await close();
});

test("the large map opens and closes with the keyboard", async () => {
  const { page, close } = await open(shops);
  await page.locator(".map .open").focus();
  await page.keyboard.press("Enter");
  await page.locator(".large .pin").first().waitFor();
  await page.locator(".large .leaflet-tile-loaded").first().waitFor();
  await page.keyboard.press("Escape");
  await page.locator(".large").waitFor({ state: "detached" });
  assert.equal(await page.evaluate(() => document.activeElement.className), "open");
  await close();
});

test("Back closes the large map, and stays on the page", async () => {
  const { page, close } = await open(shops);
  await page.locator(".map .open").click();
  await page.locator(".large .pin").first().waitFor();
  await page.goBack();
  await page.locator(".large").waitFor({ state: "detached" });
  assert.equal(page.url(), address + shops);
  await close();
});

test("the shops of one building share a pin that lists them all", async () => {
  const { page, close } = await open(shops);
  const shop = (name, level, available) => ({ name, address: "서울", latitude: 37.571, longitude: 126.978, level, available });
  const sites = [shop("가", "few", 3), shop("나", "plenty", 200), { ...shop("다", "plenty", 250), updated_at: "2000-01-01T00:00:00Z" }];
  await page.route("**/v1/sites?*", (route) => route.fulfill({ json: { sites } }));
  await page.locator(".map .open").click();
  assert.equal(await page.locator(".large .pin").textContent(), "200 (+2)");
  await page.locator(".large .pin").click();
  assert.deepEqual(await page.locator(".leaflet-popup strong").allTextContents(), ["나: 200", "가: 3", "다: 250?"]);
  await close();
});

test("requests for tiles name the page's origin, and not the visitor's place", async () => {
  const { page, close } = await open(shops);
  const [tile] = await Promise.all([page.waitForRequest("**/map/*/*/*.svg"), page.locator(".map .open").click()]);
  assert.equal((await tile.allHeaders()).referer, `${address}/`);
  await close();
});

test("the place of the phone is rounded before it is sent", async () => {
  const geolocation = { latitude: 37.5714321, longitude: 126.9781234 };
  const { page, close } = await open("/", { geolocation, permissions: ["geolocation"] });
  await page.locator(".here").click();
  await page.waitForURL(/near=37.571%2C126.978/);
  await close();
});

test("a refused place moves the focus to the field", async () => {
  const { page, close } = await open("/", { permissions: [] });
  await page.locator(".here").click();
  await page.locator("[name=q]:focus").waitFor();
  await close();
});

test("a delivery is shown on reload, and after 20 seconds without", async () => {
  const { page, close } = await open(shops);
  await page.clock.install();
  await page.reload();
  const number = page.locator(".sites li", { hasText: "첫째보기약국" }).locator(".left b");
  const shown = Number(await number.textContent());
  execFileSync(process.env.QUORATE, ["stock", "receive", "100"]);
  const reloaded = await open(shops);
  const again = reloaded.page.locator(".sites li", { hasText: "첫째보기약국" }).locator(".left b");
  await until(async () => {
    await reloaded.page.reload();
    return Number(await again.textContent()) === shown + 100;
  }, "the delivery is not shown");
  await reloaded.close();
  // The clock stands still afterwards, so that no later request of the page can bring the number.
  await page.clock.pauseAt((await page.evaluate(() => Date.now())) + 20_000);
  await number.getByText(String(shown + 100), { exact: true }).waitFor();
  await close();
});
