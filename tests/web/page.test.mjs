// The public page of a running demo in a real browser: budgets, accessibility, and what works without a script.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { get } from "node:http";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { address, barriers, launch, longest, shortest } from "./browser.mjs";

/** A phone near the shops of the demo. */
const phone = { viewport: { width: 390, height: 844 }, hasTouch: true };
const shops = "/?near=37.571,126.978";

/** What a first answer may have, bytes: the first packets that a server sends without waiting. */
const firstAnswerMax = 14 * 1024;
const scriptMax = 6 * 1024;
const readableMax = 2000;
const writtenMax = 5;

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

test("the gateway writes a page within five milliseconds", async () => {
  const times = [];
  // Many places, so that no cache answers.
  for (let at = 0; at < 4000 && longest(times) > writtenMax; at += 1) {
    const startedAt = performance.now();
    const [answer] = await once(get(`${address}/?near=37.${560 + (at % 20)},126.${950 + (at % 49)}`), "response");
    times.push(performance.now() - startedAt);
    assert.equal(answer.statusCode, 200);
    await once(answer.resume(), "end");
  }
  assert.ok(longest(times) <= writtenMax, `${longest(times)} ms`);
});

test("answers are compressed, those of 2020 too", async () => {
  for (const path of [shops, "/v1/sites", "/corona19-masks/v1/stores/json"]) {
    const answer = await fetch(address + path);
    assert.equal(answer.headers.get("content-encoding"), "gzip", path);
    await answer.arrayBuffer();
  }
});

/** Has a page note when the first frame with the list was there, milliseconds after the request. */
function noteFirstList() {
  requestAnimationFrame(() => {
    if (!document.querySelector(".sites li")) noteFirstList();
    else setTimeout(() => (globalThis.readableAt = performance.now()));
  });
}

/** Milliseconds from the request to the list, on a phone that has never seen the page. */
async function timeToRead() {
  const context = await browser.newContext(phone);
  await context.addInitScript(`${noteFirstList}; noteFirstList()`);
  const page = await context.newPage();
  const device = await context.newCDPSession(page);
  const rate = 400_000 / 8;
  await device.send("Network.enable");
  await device.send("Network.emulateNetworkConditions", {
    offline: false,
    latency: 400,
    downloadThroughput: rate,
    uploadThroughput: rate,
  });
  await device.send("Emulation.setCPUThrottlingRate", { rate: 6 });
  await page.goto(address + shops);
  // Only now: questions to the page take its processor time.
  const noted = await page.waitForFunction(() => globalThis.readableAt);
  const readable = await noted.jsonValue();
  await context.close();
  return readable;
}

test("the list is readable within two seconds on an old phone with a slow line", async () => {
  const time = await shortest(timeToRead, readableMax);
  assert.ok(time <= readableMax, `${time} ms`);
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

for (const colorScheme of ["light", "dark"]) {
  for (const lang of ["ko", "en"]) {
    test(`no barriers: ${lang}, ${colorScheme}`, async () => {
      const { page, close } = await open("/", { colorScheme });
      for (const path of pages) {
        const query = lang === "en" ? `${path.includes("?") ? "&" : "?"}lang=en` : "";
        await page.goto(address + path + query);
        assert.deepEqual(await barriers(page), [], path);
        // The age changes every second.
        assert.equal(await page.locator("[aria-live], [role=status], [role=alert], [role=timer]").count(), 0, path);
      }
      await close();
    });
  }
}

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
  assert.equal(await page.locator(".large").count(), 0);
  assert.equal(await page.evaluate(() => document.activeElement.className), "open");
  await close();
});

test("the large map names the level if there is no number", async () => {
  const { page, close } = await open(shops, { locale: "ko-KR" });
  const site = { name: "약국", address: "서울", latitude: 37.571, longitude: 126.978, level: "few", available: null };
  await page.route("**/v1/sites?*", (route) => route.fulfill({ json: { sites: [site] } }));
  await page.locator(".map .open").click();
  assert.equal(await page.locator(".large .pin").textContent(), "적음");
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

test("a delivery is shown within two seconds on reload, and within 20 without", async () => {
  const { page, close } = await open(shops);
  await page.clock.install();
  await page.reload();
  const number = page.locator(".sites li", { hasText: "첫째보기약국" }).locator(".left b");
  const shown = Number(await number.textContent());
  execFileSync(process.env.QUORATE, ["stock", "receive", "5"]);
  const reloaded = await open(shops);
  const again = reloaded.page.locator(".sites li", { hasText: "첫째보기약국" }).locator(".left b");
  const deadline = performance.now() + 2000;
  while (Number(await again.textContent()) !== shown + 5) {
    assert.ok(performance.now() < deadline, "not there after two seconds");
    await reloaded.page.reload();
  }
  await reloaded.close();
  await page.clock.fastForward(20_000);
  // Shorter than the pause between two requests of the page.
  await number.getByText(String(shown + 5), { exact: true }).waitFor({ timeout: 5000 });
  await close();
});
