// The till of a running demo in a real browser: size, accessibility, and sales with a connection.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, get } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { barriers, launch, quorate, until, wordsOf } from "./browser.mjs";
import { confirm, customer, enrol, openWithCode, rejection, scan, sell, show, submit, tills, type, undo } from "./till.mjs";

const site = "11000004";
/** What a till loads the first time, bytes. */
const loadedMax = 192 * 1024;

let browser;
before(async () => {
  browser = await launch();
});
after(() => browser.close());

/** A page that can be reloaded while slips wait. Its errors fail the test. */
async function open(options = {}) {
  const context = await browser.newContext({ locale: "ko-KR", viewport: { width: 1280, height: 800 }, ...options });
  const page = await context.newPage();
  page.on("dialog", (dialog) => dialog.accept());
  page.on("pageerror", (error) => assert.fail(error.message));
  return page;
}

/** Cuts the connection to the gateway. */
const cut = (page) => page.route("**/quorate.v1.*/*", (route) => route.abort());
async function restore(page) {
  await page.unroute("**/quorate.v1.*/*");
  await page.evaluate(() => dispatchEvent(new Event("online")));
}

const roundNow = (page) => page.evaluate(async () => (await import("/sync.js")).roundNow());

/** A handle of the addresses that the page calls from now on. */
const callsOf = (page) =>
  page.evaluateHandle(() => {
    const [calls, send] = [[], fetch];
    globalThis.fetch = (url, options) => calls.push(url) && send(url, options);
    return calls;
  });

const showsLeft = (page, units) => page.locator(".stock b").getByText(String(units), { exact: true }).waitFor();
const left = async (page) => Number(await page.locator(".stock b").innerText());

/** Sets the computer's clock. The till is kept from noticing the new day, at which it would reload itself at any moment. */
async function setClock(page, time) {
  await page.evaluate(() => {
    const today = new Date().toDateString();
    Date.prototype.toDateString = () => today;
  });
  await page.clock.setSystemTime(time);
}

test("the first load is small", async () => {
  const page = await open({ serviceWorkers: "block" });
  const bodies = [];
  page.on("response", (response) => bodies.push(response.body()));
  await page.goto(tills);
  await page.locator(".enrol").waitFor();
  await page.waitForLoadState("networkidle");
  const bytes = (await Promise.all(bodies)).reduce((sum, body) => sum + gzipSync(body).length, 0);
  assert.ok(bytes <= loadedMax, `${bytes} bytes`);
  await page.context().close();
});

test("the link of a letter opens the till with its code, which no request's address contains", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-letters-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const [order, codes, letters] = ["order.csv", "codes.csv", "letters.html"].map((name) => join(directory, name));
  const usable = quorate("admin", "device", "list", "--site", site).devices.filter((device) => !device.revocation);
  writeFileSync(order, `code,tills\n${site},${usable.length + 1}\n`);
  quorate("admin", "device", "codes", "--from", order, "--csv", codes, "--html", letters, "--url", tills);
  const [code, , link] = readFileSync(codes, "utf8").trim().split(",").slice(-3);
  const page = await open({ serviceWorkers: "block" });
  await page.goto(`file://${letters}`);
  assert.equal(await page.locator("section code").innerText(), code);
  const requested = [];
  page.on("request", (request) => requested.push(request.url().split("#")[0]));
  await page.goto(link);
  assert.equal(await page.locator(".enrol input").inputValue(), code);
  await page.locator(".enrol form button").click();
  await page.locator("#id").waitFor();
  assert.ok(requested.length > 0 && requested.every((address) => !address.includes(code)));
  assert.ok(!page.url().includes(code));
  await page.context().close();
});

test("later loads need no network, and neither an update nor its interruption loses a slip", async () => {
  const page = await open({ bypassCSP: true });
  await enrol(page, site);
  await page.waitForFunction(() => navigator.serviceWorker.controller);
  // A route can miss the requests of a page that a worker has just taken over.
  await page.reload();
  await page.locator("#id").waitFor();
  await cut(page);
  await sell(page, customer(40), "paper");
  // Another address makes the browser install the worker again, as another version does.
  await page.evaluate(async () => {
    const replaced = new Promise((resolve) => (navigator.serviceWorker.oncontrollerchange = resolve));
    await navigator.serviceWorker.register("/worker.js?next");
    await replaced;
    // What an update leaves behind if the browser is killed.
    await caches.open("files-interrupted");
  });
  await page.context().setOffline(true);
  await page.reload();
  await page.getByText("전표 1장 보관 중").waitFor();
  await page.context().setOffline(false);
  await restore(page);
  await page.locator(".state.good").waitFor();
  assert.equal(quorate("history", customer(40)).purchases.length, 1);
  await page.context().close();
});

test("a till warns for as long as its browser may delete its records", async () => {
  const page = await open({ serviceWorkers: "block", locale: "en-US" });
  await page.addInitScript(() => (navigator.storage.persist = async () => globalThis.isInstalled === true));
  const warning = page.locator("aside .warning", { hasText: "the browser may delete its records" });
  await enrol(page, site);
  await warning.waitFor();
  await page.reload();
  await warning.waitFor();
  await page.evaluate(() => {
    globalThis.isInstalled = true;
    dispatchEvent(new Event("appinstalled"));
  });
  await warning.waitFor({ state: "detached" });
  await page.context().close();
});

test("a wrong code is reported as wrong", async () => {
  const page = await open({ serviceWorkers: "block", locale: "en-US" });
  await openWithCode(page, site);
  await page.locator(".enrol input").fill(`${site}-0000-0000-0000`);
  await page.keyboard.press("Enter");
  await page.getByText("The code is wrong or was used already.").waitFor();
  await page.context().close();
});

test("a clerk sells and undoes with the keyboard", async () => {
  const page = await open();
  await enrol(page, site);
  const before = await left(page);
  const field = page.locator("aside form input");
  await page.keyboard.press("F6");
  await field.fill("5o");
  await confirm(page);
  // It was refused, and the field is still there.
  await field.fill("1,000");
  await confirm(page);
  await field.waitFor({ state: "detached" });
  await showsLeft(page, before + 1000);

  await type(page, customer(0));
  await page.locator(".answer.good .sell").waitFor();
  // The next customer, without a sale to the first. A scanner ends with Enter: that sells nothing.
  await scan(page, customer(1));
  await page.locator(".answer.good .sell").waitFor();
  assert.equal((await page.locator("#id").inputValue()).replace("-", ""), customer(1));
  assert.equal(await page.locator("aside li.own").count(), 0);
  await confirm(page);
  await page.locator("aside li.own").first().waitFor();
  await show(page, customer(1));
  await page.locator(".answer.bad").waitFor();
  // The sale is undone, and not what the next customer has bought.
  await show(page, customer(2));
  await page.locator(".answer.good .sell").waitFor();
  await page.keyboard.press("F4");
  await confirm(page);
  // The button is gone before the ledger has answered.
  await page.locator("aside li.own", { hasText: "취소됨" }).waitFor();
  assert.equal(quorate("check", customer(1)).remaining, 2);
  await page.context().close();
});

test("wherever the focus is, keys are for the customer at the counter", async () => {
  const page = await open();
  await enrol(page, site);
  const offer = page.locator(".answer.good .sell");
  const undo = page.locator("aside li.own button");
  const sellTo = async (number) => {
    await page.keyboard.type(customer(number));
    await offer.waitFor();
    await confirm(page);
    await offer.waitFor({ state: "detached" });
  };
  await sellTo(20);
  await undo.click();
  await confirm(page);
  await undo.waitFor({ state: "detached" });
  assert.equal(await page.locator(".answer h1").innerText(), "다음 손님");
  await sellTo(21);
  await page.getByRole("button", { name: "판매 멈춤" }).click();
  await page.getByRole("button", { name: "판매 시작" }).click();
  await page.getByRole("button", { name: "판매 멈춤" }).waitFor();
  for (const clicked of [".quantity button", ".quantity button:last-child", "main", "h2"]) {
    await page.locator(clicked).first().click();
    await page.keyboard.type(customer(22));
    await offer.waitFor();
    await page.keyboard.press("Escape");
  }
  // A task that is not finished waits while the next customer is served.
  const task = page.locator(".tasks button").first();
  await task.click();
  await task.click();
  await page.keyboard.type("5");
  await page.locator(".answer").click();
  await page.keyboard.type(customer(22));
  await offer.waitFor();
  // A scanner's keys press no button, and do not answer the question before an undoing.
  await offer.focus();
  for (const key of ["Enter", "Space"]) await page.keyboard.press(key);
  await page.getByText("아직 판매되지 않았습니다").waitFor();
  await confirm(page);
  await page.locator("aside li.own").nth(2).waitFor();
  assert.equal(await page.locator("aside form input").inputValue(), "5");
  await undo.first().click();
  await page.keyboard.press("Enter");
  await page.getByText("아직 처리되지 않았습니다").waitFor();
  await sellTo(23);
  await undo.nth(2).waitFor();
  await page.context().close();
});

test("a check is repeated after a rejection, a lost call and an expired session", async () => {
  const page = await open({ serviceWorkers: "block" });
  await enrol(page, site);
  quorate("sell", customer(100), "--qty", "2");
  const fates = [
    (route) => route.fulfill(rejection(8, "OVERLOADED", 200)),
    (route) => route.abort(),
    (route) => route.fulfill(rejection(16, "SESSION_EXPIRED")),
  ];
  await page.route("**/Check", (route) => fates.shift()?.(route) ?? route.continue());
  await show(page, customer(100));
  await page.locator(".answer.bad .purchases").waitFor();
  await page.context().close();
});

test("a till closes its other connections to a gateway that cannot sell, and repeats the call", async () => {
  const page = await open({ serviceWorkers: "block" });
  await enrol(page, site);
  const notReady = rejection(14, "SHARD_UNAVAILABLE", 1, "gateway_not_ready");
  await page.route("**/Check", (route) => route.fulfill(notReady), { times: 1 });
  const calls = await callsOf(page);
  await show(page, customer(144));
  await page.locator(".answer.good .sell").waitFor();
  const names = (await calls.jsonValue()).map((url) => url.split("/").at(-1));
  assert.match(names.filter((name) => ["Check", "icon.svg"].includes(name)).join(" "), /^Check( icon.svg){5} Check/);
  await page.context().close();
});

const withHeader = (name, value) => async (route) => {
  const response = await route.fetch();
  await route.fulfill({ response, headers: { ...response.headers(), [name]: value } });
};

test("a till says that the ledger is busy, and sends nothing until the delay has passed", async () => {
  const page = await open({ serviceWorkers: "block", locale: "en-US" });
  await enrol(page, site);
  // The delay lasts until the test moves this clock.
  await page.evaluate(() => {
    const stoppedAt = performance.now();
    performance.now = () => stoppedAt + (globalThis.passedMs ?? 0);
  });
  const rejected = rejection(8, "OVERLOADED", 3000);
  rejected.headers["quorate-upload-pause-ms"] = "600000";
  await page.route("**/Check", (route) => route.fulfill(rejected), { times: 1 });
  await show(page, customer(101));
  await page.locator(".state", { hasText: "busy" }).waitFor();
  const calls = await callsOf(page);
  await sell(page, customer(102), "paper");
  await page.evaluate(() => dispatchEvent(new Event("online")));
  await page.waitForTimeout(500);
  assert.deepEqual(await calls.jsonValue(), []);
  assert.match(await page.locator(".state").innerText(), /busy · 1 slip/);
  await page.evaluate(() => (globalThis.passedMs = 3500));
  // Slips wait for their own pause, which the answer to a sale renews or ends.
  await page.route("**/Record", withHeader("quorate-upload-pause-ms", "600000"), { times: 1 });
  await sell(page, customer(142));
  assert.equal(quorate("history", customer(102)).purchases.length, 0);
  await sell(page, customer(143));
  await roundNow(page);
  await page.locator(".state.good").waitFor();
  assert.equal(quorate("history", customer(102)).purchases.length, 1);
  await page.context().close();
});

test("after a sale whose answer asks for a pause, a till sells on a slip until that has passed", async () => {
  const page = await open({ serviceWorkers: "block", locale: "en-US" });
  await enrol(page, site);
  await page.route("**/Record", withHeader("quorate-pause-ms", "60000"), { times: 1 });
  await sell(page, customer(140));
  await page.locator(".state", { hasText: "busy" }).waitFor();
  await sell(page, customer(141), "paper");
  assert.equal(quorate("history", customer(141)).purchases.length, 0);
  await page.evaluate(() => {
    const now = performance.now.bind(performance);
    performance.now = () => now() + 60_000;
  });
  await roundNow(page);
  await page.locator(".state.good").waitFor();
  assert.equal(quorate("history", customer(141)).purchases.length, 1);
  await page.context().close();
});

test("a sale is repeated with its id, and stays unknown if the repetition is refused", async () => {
  const page = await open({ serviceWorkers: "block", locale: "en-US" });
  await enrol(page, site);
  const sellWith = async (number, ...fates) => {
    await page.route("**/Record", (route) => fates.shift()?.(route) ?? route.continue());
    await show(page, customer(number));
    await page.locator(".answer.good .sell").click();
  };
  await sellWith(103, (route) => route.fetch().then(() => route.abort()));
  await page.locator(".answer.good .receipt").waitFor();
  assert.equal(quorate("history", customer(103)).purchases.length, 1);
  await sellWith(
    104,
    (route) => route.fulfill(rejection(13, "INTERNAL")),
    (route) => route.fulfill(rejection(8, "TOO_MANY_LOOKUPS", 1000)),
  );
  await page.getByText("The sale may be recorded").waitFor();
  await show(page, customer(106));
  await page.locator(".state.paper", { hasText: "1 sale waiting" }).waitFor();
  const nextWeek = Date.now() + 7 * 86_400_000;
  assert.equal(await page.evaluate(async (ms) => (await (await import("/journal.js")).sales(ms, ms)).length, nextWeek), 1);
  await page.locator("main .note").getByRole("button", { name: "They were" }).click();
  await roundNow(page);
  await page.locator(".state.good").waitFor();
  assert.equal(quorate("history", customer(104)).purchases.length, 1);
  await page.context().close();
});

test("a till opens a closed database again, and names a slip whose sale was undone elsewhere", async () => {
  const page = await open({ serviceWorkers: "block", locale: "en-US" });
  await enrol(page, site);
  await page.evaluate(() => {
    const { transaction } = IDBDatabase.prototype;
    IDBDatabase.prototype.transaction = function (...all) {
      IDBDatabase.prototype.transaction = transaction;
      this.close();
      return this.transaction(...all);
    };
  });
  await show(page, customer(107));
  await page.locator(".answer.good .sell").waitFor();
  await cut(page);
  await page.route("**/Record", (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await roundNow(page);
  await confirm(page);
  await page.locator(".answer.paper .sell").click();
  const [{ request_id: sale }] = quorate("admin", "history", customer(107)).purchases;
  quorate("admin", "correct", customer(107), "--sale", sale, "--reason=asked", "--case=1");
  await restore(page);
  await page.locator(".note", { hasText: new RegExp(`undone elsewhere.*${sale.slice(0, 8)}`, "i") }).waitFor();
  await page.context().close();
});

test("a suspension outlasts a reload without a connection, and ends when a gateway accepts the till", async () => {
  const page = await open({ serviceWorkers: "block", locale: "en-US" });
  await enrol(page, site);
  await cut(page);
  await page.route("**/Check", (route) => route.fulfill(rejection(7, "SITE_SUSPENDED")), { times: 1 });
  for (const next of [() => page.reload(), () => restore(page)]) {
    await show(page, customer(108));
    await page.locator(".answer.bad", { hasText: "suspended" }).waitFor();
    await next();
  }
  await page.locator(".state.good").waitFor();
  await page.context().close();
});

test("after a silence, a check gets past a dead connection, and time limits follow the line", async () => {
  const page = await open({ serviceWorkers: "block" });
  await enrol(page, site);
  await page.route("**/GetStock", (route) => route.abort());
  await roundNow(page);
  await page.route("**/Check", () => {}, { times: 1 });
  await page.evaluate(() => {
    const now = performance.now.bind(performance);
    globalThis.passedMs = 21_000;
    performance.now = () => now() + globalThis.passedMs;
  });
  await show(page, customer(109));
  assert.match(await page.locator(".answer:has(.sell)").getAttribute("class"), /good/);
  const limitMs = await page.evaluate(async () => {
    const { limitMs, send } = await import("/line.js");
    const answers = Array.from({ length: 5 }, () => send("/icon.svg", {}, false));
    globalThis.passedMs += 1000;
    await Promise.all(answers);
    return limitMs(4000);
  });
  assert.ok(limitMs >= 10_000, `${limitMs} ms`);
  await page.context().close();
});

test("a till counts its own sale without reading the stock", async () => {
  const page = await open({ serviceWorkers: "block" });
  await enrol(page, site);
  await page.route("**/GetStock", (route) => route.abort());
  await roundNow(page);
  const first = await left(page);
  await sell(page, customer(105));
  await showsLeft(page, first - 2);
  await page.reload();
  await showsLeft(page, first - 2);
  await page.context().close();
});

test("a broken installation is repeated, and an update fetches only the page and the files that differ", async (t) => {
  const fetched = [];
  let isBroken = true;
  let release = "";
  const proxy = createServer(({ url, headers }, response) => {
    fetched.push(url);
    if (url === "/sound.js" && /worker/.test(fetched.join()) && isBroken) {
      isBroken = false;
      return response.writeHead(502).end();
    }
    if (url.startsWith("/worker.js") && release) {
      const served = (text) => response.writeHead(200, { "content-type": "text/javascript" }).end(text + release);
      return fetch(tills + url).then((answer) => answer.text()).then(served);
    }
    // Without the browser's own cache, which may drop a file at any time.
    get(tills + url, { headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode, { ...answer.headers, "cache-control": "no-store" })),
    );
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close().closeAllConnections());
  const page = await open({ bypassCSP: true });
  await page.goto(`http://127.0.0.1:${proxy.address().port}`);
  await page.waitForFunction(() => dispatchEvent(new Event("online")) && navigator.serviceWorker.controller, null, { polling: 200 });
  assert.deepEqual([isBroken, ...new Set(fetched.filter((url) => url.startsWith("/languages/")))], [false, "/languages/ko.json"]);
  fetched.length = 0;
  // A language that this till does not keep has changed.
  release = 'digests["/languages/en.json"] = "other";';
  await page.evaluate(async () => {
    const [old] = await caches.keys();
    await (await caches.open(old)).put("/sound.js", new Response("// Of an earlier release."));
    await navigator.serviceWorker.register("/worker.js?languages=ko&next");
    while (await caches.has(old)) await new Promise((resolve) => setTimeout(resolve, 50));
  });
  // The browser asks for these whenever it likes.
  assert.deepEqual(fetched.filter((url) => !/worker|icon|manifest/.test(url)).sort(), ["/", "/sound.js"]);
  await page.context().setOffline(true);
  await page.reload();
  await page.locator(".enrol").waitFor();
  await page.context().close();
});

test("a sale whose answer was lost is recorded once", async () => {
  const page = await open({ serviceWorkers: "block" });
  await enrol(page, site);
  await page.route("**/quorate.v1.Ration/Record", async (route) => {
    await route.fetch();
    await route.abort();
  });
  await show(page, customer(3));
  await page.locator(".answer.good .sell").waitFor();
  await confirm(page);
  await page.locator(".answer.paper .sell").waitFor();
  await confirm(page);
  await page.locator(".state.good").waitFor();
  const { purchases } = quorate("history", customer(3));
  assert.deepEqual(purchases.map((purchase) => purchase.quantity), [2]);
  await page.unrouteAll({ behavior: "ignoreErrors" });
  await page.context().close();
});

test("a sale whose answer was lost is listed after a reload, and another till undoes one with the customer's ID", async () => {
  const [page, other] = [await open({ serviceWorkers: "block" }), await open({ serviceWorkers: "block" })];
  await enrol(page, "11000008");
  await sell(page, customer(50));
  await page.route("**/ListSiteSales", (route) => route.abort());
  await page.route("**/Record", (route) => route.fetch().then(() => route.abort()));
  await show(page, customer(51));
  await page.locator(".answer.good .sell").waitFor();
  await confirm(page);
  await page.locator(".answer.paper .sell").waitFor();
  await page.reload();
  await undo(page, page.locator("aside li.own").first());
  await page.locator("aside li.own", { hasText: "취소됨" }).waitFor();
  assert.equal(quorate("check", customer(51)).remaining, 2);

  await enrol(other, "11000008");
  await other.locator(".update button").click();
  const undoWith = async (number) => {
    await other.locator("aside li.foreign button").first().click();
    await other.locator(".task input").fill(customer(number));
    await confirm(other);
  };
  await undoWith(52);
  await other.locator(".note", { hasText: "이 신분증으로 산 것이 아닙니다" }).waitFor();
  await undoWith(50);
  await other.locator("aside li.foreign", { hasText: /1985년 5월생.*취소됨/s }).waitFor();
  assert.equal(quorate("check", customer(50)).remaining, 2);
  await page.context().close();
  await other.context().close();
});

test("goods, a count and tickets wait with the slips", async () => {
  const page = await open({ serviceWorkers: "block" });
  await page.addInitScript(() => (navigator.storage.persist = async () => false));
  await enrol(page, "12000001");
  const ledgerHas = async (expected) => {
    await page.locator(".state.good").waitFor();
    const read = () =>
      page.evaluate(async () => {
        const [{ onHand, held }] = (await (await import("/gateway.js")).call("Stock", "getStock", {})).products;
        return `${onHand} ${held}`;
      });
    await until(async () => (await read()) === expected, `the ledger does not have ${expected}`);
  };
  await cut(page);
  await submit(page, "F6", "200");
  await submit(page, "F7", "10");
  await page.getByText("번호표 몫 10개").waitFor();
  for (const number of [53, 54]) await sell(page, customer(number), "paper");
  await page.getByText("전표 2장이 이 브라우저에만").waitFor();
  await submit(page, "Shift+F6", "20");
  await showsLeft(page, 14);
  const [question] = await Promise.all([page.waitForEvent("dialog"), page.reload()]);
  assert.equal(question.type(), "beforeunload");
  await showsLeft(page, 14);
  await restore(page);
  await ledgerHas("20 6");
  await undo(page, page.locator("aside li.own").first());
  await ledgerHas("22 8");
  await page.context().close();
});

test("the ID is hidden without a connection, too, and is shown to correct a digit", async () => {
  const page = await open({ serviceWorkers: "block" });
  await enrol(page, site);
  await cut(page);
  await type(page, customer(55));
  await page.locator(".answer.paper .sell").waitFor();
  assert.equal(await page.locator("#id + span").innerText(), "850504-1••••••");
  for (const key of ["Home", ...Array(4).fill("ArrowRight"), "Backspace", "6", "Delete", "1"]) await page.keyboard.press(key);
  assert.equal(await page.locator("#id").inputValue(), `850614-${customer(55).slice(6)}`);
  assert.equal(await page.locator("#id + span").count(), 0);
  await page.context().close();
});

test("a sale that fails after the clerk has turned to the next customer is not lost", async () => {
  const page = await open({ serviceWorkers: "block" });
  await enrol(page, site);
  const offer = page.locator(".answer.good .sell");
  /** Returns the call that records the sale, which has not left the browser yet. */
  const sellInHaste = async (number) => {
    let hold;
    const held = new Promise((resolve) => (hold = resolve));
    await page.route("**/quorate.v1.Ration/Record", hold, { times: 1 });
    await show(page, customer(number));
    await offer.waitFor();
    await confirm(page);
    const route = await held;
    await show(page, customer(43));
    await offer.waitFor();
    return route;
  };
  const lost = await sellInHaste(41);
  await page.route("**/Record", (route) => route.abort());
  await lost.abort();
  await page.locator(".note.unsure .confirms").click();
  await page.locator("aside li.own", { hasText: "전표" }).waitFor();
  await page.keyboard.press("Escape");

  const route = await sellInHaste(42);
  quorate("sell", customer(42), "--qty", "2");
  await route.continue();
  await page.locator(".note", { hasText: "팔지 못했습니다: 1985년 5월생" }).waitFor();
  await offer.waitFor();
  await page.locator(".state.good").waitFor();
  assert.equal(quorate("history", customer(41)).purchases.length, 1);
  await page.context().close();
});

test("tickets and the notice are shown, and a card that is scanned into their form is the next customer's", async () => {
  const page = await open();
  await enrol(page, "11000010");
  await submit(page, "F7", "6");
  await page.getByText("번호표 몫 6개").waitFor();
  await submit(page, "F9", "13시부터");
  await page.getByText("안내문: 13시부터").waitFor();
  await page.keyboard.press("F9");
  await page.locator("aside form input").fill(`14시부터${customer(44)}`);
  await page.locator(".answer.good .sell").waitFor();
  assert.ok(await page.getByText("안내문: 13시부터").isVisible());
  await page.context().close();
});

test("selling twice at once writes one slip", async () => {
  const page = await open({ serviceWorkers: "block" });
  await enrol(page, site);
  await cut(page);
  await show(page, customer(12));
  await page.locator(".answer.paper .sell").waitFor();
  await page.locator(".answer.paper .sell").evaluate((button) => {
    button.click();
    button.click();
  });
  await page.locator("aside li.own").first().waitFor();
  await page.waitForTimeout(500);
  assert.equal(await page.evaluate(async () => (await (await import("/journal.js")).waiting()).length), 1);
  await page.context().close();
});

test("a slip gets the right time if the clock is a day ahead", async () => {
  const page = await open({ serviceWorkers: "block" });
  await enrol(page, site);
  await cut(page);
  await setClock(page, Date.now() + 24 * 60 * 60 * 1000);
  await sell(page, customer(8), "paper");
  await restore(page);
  // The ledger cannot record it yet, and the till learns the time from the next answer.
  await show(page, customer(9));
  await page.getByText("시계가 5분 넘게 틀립니다").waitFor();
  await page.locator(".state.good").waitFor();
  const { purchases } = quorate("admin", "history", customer(8));
  assert.equal(purchases.length, 1);
  assert.ok(Math.abs(Date.parse(purchases[0].sold_at) - Date.now()) < 5 * 60 * 1000, purchases[0].sold_at);
  await page.context().close();
});

test("a till is not asked to set its clock if only the ledger's differs, as in a trial", async () => {
  const page = await open({ serviceWorkers: "block" });
  const aheadMs = 24 * 60 * 60 * 1000;
  await setClock(page, Date.now() + aheadMs);
  await page.route("**/quorate.v1.*/*", async (route) => {
    const response = await route.fetch();
    const date = new Date(Date.now() + aheadMs).toUTCString();
    await route.fulfill({ response, headers: { ...response.headers(), date } });
  });
  await enrol(page, site);
  await sell(page, customer(77));
  const warning = page.getByText("시계가 5분 넘게 틀립니다");
  assert.equal(await warning.count(), 0);
  // Now it differs from the gateway's, too.
  await page.unrouteAll({ behavior: "wait" });
  await show(page, customer(78));
  await warning.waitFor();
  await page.context().close();
});

test("a clock that falls back while the browser is closed gives no second ration", async () => {
  const page = await open({ serviceWorkers: "block" });
  await enrol(page, site);
  await sell(page, customer(30));
  await cut(page);
  await setClock(page, Date.now() - 4 * 24 * 60 * 60 * 1000);
  await page.reload();
  await sell(page, customer(31), "paper");
  // The answer about the stock would tell the time.
  await page.route("**/GetStock", (route) => route.abort());
  await restore(page);
  await page.getByText("컴퓨터 시계가 늦어").waitFor();
  assert.equal(quorate("history", customer(31)).purchases.length, 0);
  // The ledger does not know of the sale, but the till does. Its next answer tells the time.
  await show(page, customer(31));
  await page.locator(".answer.good", { hasText: "여기서 이미 구매: 2개" }).waitFor();
  await page.unroute("**/GetStock");
  await page.locator(".state.good").waitFor();
  const { purchases } = quorate("admin", "history", customer(31));
  assert.ok(Math.abs(Date.parse(purchases[0].sold_at) - Date.now()) < 5 * 60 * 1000, purchases[0].sold_at);
  await page.context().close();
});

test("a till knows the time before its first customer, and keeps its list when the clock is corrected", async () => {
  const page = await open({ serviceWorkers: "block" });
  const bornLater = "1104283900001";
  await setClock(page, new Date("2009-01-01"));
  await enrol(page, site);
  await page.getByText("시계가 5분 넘게 틀립니다").waitFor();
  await sell(page, bornLater);
  await setClock(page, Date.now());
  await page.reload();
  await page.locator("aside li.own", { hasText: "2011" }).waitFor();
  await page.context().close();
});

test("the clerk corrects a slip that was written with a wrong clock", async () => {
  const page = await open({ serviceWorkers: "block", timezoneId: "America/New_York" });
  await enrol(page, site);
  await cut(page);
  await setClock(page, Date.now() + 6 * 24 * 60 * 60 * 1000);
  await sell(page, customer(33), "paper");
  // Somebody sets the clock right, so that no answer shows how wrong it was.
  await setClock(page, Date.now());
  await page.reload();
  await restore(page);
  await page.getByText("판매 시각이 미래입니다").waitFor();
  await show(page, customer(34));
  const field = page.locator("aside form input");
  await field.waitFor();
  const soldAt = new Date(Math.floor(Date.now() / 60_000) * 60_000 - 60 * 60 * 1000);
  const inSeoul = new Date(soldAt.getTime() + 9 * 60 * 60 * 1000).toISOString().slice(0, 16);
  await field.fill(inSeoul);
  await page.locator("aside form button").click();
  await page.locator(".state.good").waitFor();
  const { purchases } = quorate("admin", "history", customer(33));
  assert.deepEqual(purchases.map((purchase) => Date.parse(purchase.sold_at)), [soldAt.getTime()]);
  await page.context().close();
});

test("without a connection, F12 sells nobody a second ration, and the stock is counted on", async () => {
  const page = await open({ serviceWorkers: "block" });
  // No sale of another test changes the stock of this site.
  await enrol(page, "11000003");
  const first = await left(page);
  await sell(page, customer(35));
  await showsLeft(page, first - 2);
  await cut(page);
  await show(page, customer(35));
  await page.getByText("여기서 이미 구매: 2개").waitFor();
  await confirm(page);
  await page.waitForTimeout(500);
  assert.equal(await page.locator("aside li.own").count(), 1);
  await page.locator(".answer.paper .sell").click();
  await page.locator("aside li.own").nth(1).waitFor();
  await page.reload();
  await showsLeft(page, first - 4);
  await restore(page);
  await page.locator(".state.good").waitFor();
  // The stock has the slip, too, and nobody had to do anything.
  await showsLeft(page, first - 4);
  await page.context().close();
});

test("a revoked till keeps its slips, so that another can hand them in, and registers again", async () => {
  const page = await open({ serviceWorkers: "block" });
  await enrol(page, site);
  const device = await page.evaluate(async () => (await import("/journal.js")).fact("device"));
  // The slip has the time of this answer, in the file, too.
  await show(page, customer(11));
  await page.locator(".answer.good .sell").waitFor();
  await cut(page);
  await sell(page, customer(10), "paper");
  quorate("admin", "device", "revoke", "--site", site, "--device", device.deviceId, "--reason", "stolen");
  await restore(page);
  const refused = page.locator(".answer.bad p", { hasText: "등록이 취소되었습니다" });
  const isRefused = async () => {
    if (await refused.isVisible()) return true;
    await page.keyboard.press("Escape");
    await show(page, customer(11));
    return false;
  };
  await until(isRefused, "it can still sell", 1000);
  const [file] = await Promise.all([page.waitForEvent("download"), page.locator(".files button").click()]);
  const other = await open({ serviceWorkers: "block" });
  await enrol(other, site);
  const handIn = async () => {
    await other.locator(".files input").setInputFiles(await file.path());
    const message = await other.locator(".note p").innerText();
    await other.locator(".note button").click();
    return message;
  };
  assert.match(await handIn(), /1장을 제출하지 못했습니다/);
  quorate("admin", "device", "accept-slips", "--site", site, "--device", device.deviceId);
  await until(async () => /모두 제출했습니다/.test(await handIn()), "the confirmed slips are not accepted", 1000);
  assert.equal(quorate("history", customer(10)).purchases.length, 1);

  await cut(page);
  await page.reload();
  await refused.waitFor();
  await restore(page);
  const register = async (code) => {
    await page.locator(".enrol input").fill(code);
    await page.keyboard.press("Enter");
  };
  await register("11000005-0000-0000-0000");
  await page.getByText("같은 판매처의 등록 번호").waitFor();
  await register(quorate("admin", "device", "code", "--site", site).code);
  await page.locator(".state.good").waitFor();
  await sell(page, customer(11));
  assert.deepEqual([10, 11].map((number) => quorate("history", customer(number)).purchases.length), [1, 1]);
  await page.context().close();
  await other.context().close();
});

test("under another history, a settled slip is handed in again, and of an undone one only the void", async () => {
  const page = await open({ serviceWorkers: "block", locale: "en-US" });
  await enrol(page, site);
  await left(page);
  await cut(page);
  const [kept, undone] = [customer(71), customer(72)];
  for (const number of [kept, undone]) await sell(page, number, "paper");
  await undo(page, page.locator("aside li.own").first());
  await restore(page);
  await page.locator(".state.good").waitFor();

  const sent = [];
  page.on("request", (request) => /HandInSlips|Void/.test(request.url()) && sent.push(request.postDataBuffer()));
  await page.evaluate(async () => (await import("/journal.js")).setFact("history", "before-the-restore"));
  const isConfirmed = async () => {
    dispatchEvent(new Event("online"));
    const { fact, resending } = await import("/journal.js");
    return (await fact("history")) !== "before-the-restore" && (await resending()).length === 0;
  };
  await until(() => page.evaluate(isConfirmed), "the slips were not sent again");
  const [keptSale, undoneSale] = [kept, undone].map((number) => quorate("admin", "history", number).purchases);
  assert.deepEqual([keptSale.length, undoneSale.length, Boolean(undoneSale[0].voided_at)], [1, 1, true]);
  const named = (body) => [keptSale, undoneSale].map(([sale]) => body.includes(sale.request_id));
  assert.deepEqual([named(sent[0]), named(sent.at(-1))].flat(), [true, false, false, true]);
  assert.equal(await page.locator(".note").count(), 0);

  const keptAfter = (days) =>
    page.evaluate(async (days) => {
      const { expire, fact, slip } = await import("/journal.js");
      await expire((await fact("clock")).answeredAtMs + days * 86_400_000);
      return (await slip(1)) !== undefined;
    }, days);
  assert.deepEqual([await keptAfter(34), await keptAfter(36)], [true, false]);
  await page.context().close();
});

test("nothing is sold if a slip cannot be kept", async () => {
  const page = await open({ serviceWorkers: "block" });
  await enrol(page, site);
  await cut(page);
  await page.evaluate(() => {
    IDBObjectStore.prototype.add = () => {
      throw new DOMException("the disk is full", "QuotaExceededError");
    };
  });
  await show(page, customer(4));
  await page.locator(".answer.paper .sell").waitFor();
  await confirm(page);
  await page.locator(".answer.bad h1", { hasText: "팔지 못했습니다" }).waitFor();
  await page.getByText("디스크가 가득").waitFor();
  assert.equal(await page.locator("aside li.own").count(), 0);
  await page.context().close();
});

test("a second window sells nothing until it takes the till over, or the first is closed", async () => {
  const page = await open();
  await enrol(page, site);
  const other = await page.context().newPage();
  await other.goto(tills);
  await other.getByText("다른 창").waitFor();
  assert.equal(await other.locator("#id").count(), 0);
  await other.getByRole("button", { name: "여기서 사용" }).click();
  await Promise.all([other.locator("#id").waitFor(), page.getByText("다른 창").waitFor()]);
  await other.close();
  await page.locator("#id").waitFor();
  await page.context().close();
});

test("it sells every product, for every ID that the program accepts", async () => {
  const folder = dirname(process.env.QUORATE_CONTEXT);
  const program = readFileSync(join(folder, "program-mask.yaml"), "utf8").replace("rules:", "  - { id: small, name: 소형 }\n$&");
  const apply = (text) => {
    const file = join(folder, "program-changed.yaml");
    writeFileSync(file, text);
    quorate("admin", "program", "apply", "--now", file);
  };
  apply(program.replace("[KR-RRN]", "[KR-RRN, TW-NID, VOUCHER]"));
  const [{ number: voucher }] = quorate("admin", "voucher", "issue", "--count", "1");
  const page = await open();
  await enrol(page, site);
  const field = page.locator("#id");
  // The gateway learns of the change a little later.
  await until(async () => {
    await page.reload({ waitUntil: "networkidle" });
    return (await field.getAttribute("inputmode")) === "text";
  }, "the till accepts no letters");
  await show(page, "ㅁ");
  await page.locator(".answer h1", { hasText: "한/영" }).waitFor();
  await page.keyboard.press("Escape");
  const names = ["…789", `…${voucher.slice(-3)}`, "1985년 5월생"];
  for (const [at, id] of ["A123456789", voucher.toLowerCase(), customer(7)].entries()) {
    await field.fill("");
    await sell(page, id);
    await page.locator("aside li.own", { hasText: names[at] }).waitFor();
  }
  await page.keyboard.press("F2");
  await submit(page, "F6", "10");
  await showsLeft(page, 10);
  await sell(page, customer(45));
  await page.locator("aside li.own", { hasText: "소형" }).waitFor();
  await page.reload();
  await showsLeft(page, 8);
  apply(program);
  await page.context().close();
});

test("on a phone with its keyboard open, one tap sells masks, and the receipt has the next date", async () => {
  const page = await open({ viewport: { width: 360, height: 340 }, isMobile: true, hasTouch: true, locale: "en-US" });
  await enrol(page, site);
  await scan(page, customer(90));
  await page.locator(".answer.good .sell").waitFor();
  const { x, y, width, height } = await page.locator(".sell").boundingBox();
  assert.ok(y + height <= 340, `the button ends at ${y + height}`);
  assert.doesNotMatch(await page.locator("main").innerText(), /F12/);
  await page.touchscreen.tap(x + width / 2, y + height / 2);
  await page.locator(".receipt", { hasText: /2 units.*Left0 units.*May buy from/s }).waitFor();
  await page.context().close();
});

async function hasNoBarriers(locale, colorScheme, width) {
  const page = await open({ colorScheme, locale, viewport: { width, height: 800 } });
  const isUsable = async () => {
    assert.deepEqual(await barriers(page), []);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "it scrolls sideways");
    const small = await page.evaluate(() =>
      [...document.querySelectorAll("button, select, input")]
        .filter((it) => it.checkVisibility() && it.getBoundingClientRect().height < 44)
        .map((it) => it.outerHTML.slice(0, 80)),
    );
    assert.deepEqual(small, []);
  };
  await openWithCode(page, "11000006");
  await page.locator(".enrol li.open").first().waitFor({ state: "detached" });
  await isUsable();
  await page.locator(".enrol form button").click();
  await page.locator("#id").waitFor();
  const person = customer(2000 + width + (colorScheme === "dark" ? 1 : 0));
  await sell(page, person);
  await show(page, person);
  await page.locator(".answer.bad").waitFor();
  await isUsable();
  if (await page.locator(".opens-menu").isVisible()) await page.locator(".opens-menu").click().then(isUsable);
  await page.context().setOffline(true);
  await show(page, customer(5));
  await page.locator(".answer.paper .sell").waitFor();
  await isUsable();
  await page.context().close();
}

test("no barriers: ko-KR, light, 1280 pixels", () => hasNoBarriers("ko-KR", "light", 1280));
test("no barriers: en-US, light, 320 pixels", () => hasNoBarriers("en-US", "light", 320));
test("no barriers: ko-KR, dark, 1280 pixels", () => hasNoBarriers("ko-KR", "dark", 1280));
test("no barriers: en-US, dark, 320 pixels", () => hasNoBarriers("en-US", "dark", 320));

test("the answer is announced once, and nothing else is", async () => {
  const page = await open();
  await enrol(page, site);
  const announced = await page.evaluateHandle(() => {
    const texts = [];
    const note = () => {
      const now = [...document.querySelectorAll("[role=status], [role=alert], [aria-live]")].map((it) => it.textContent);
      if (now.join() !== texts.at(-1)) texts.push(now.join());
    };
    new MutationObserver(note).observe(document.body, { subtree: true, childList: true, characterData: true });
    return texts;
  });
  await show(page, customer(6));
  await page.locator(".answer.good .sell").waitFor();
  // Longer than the list of the day and the stock take.
  await page.waitForTimeout(2000);
  const texts = await announced.jsonValue();
  assert.equal(texts.at(-1), "2개 가능");
  assert.equal(texts.filter((text) => text === texts.at(-1)).length, 1, String(texts));
  await page.context().close();
});

test("both languages say the same, and no particle depends on a name", async () => {
  const texts = async (locale) => {
    const page = await open({ locale });
    await page.goto(tills);
    const said = await wordsOf(page);
    await page.context().close();
    return said;
  };
  const [korean, english] = [await texts("ko-KR"), await texts("en-US")];
  assert.deepEqual(korean.map(([name]) => name).sort(), english.map(([name]) => name).sort());
  assert.deepEqual(korean.filter(([, text]) => /이름(은|는|이|가|을|를|과|와|으로|로)( |$)/.test(text)), []);
});
