// The till's main path in real Firefox and WebKit, through WebDriver: make test-browsers

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, request as forward } from "node:http";
import { after, before, test } from "node:test";
import { quorate, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";
import { cardsOf, FUEL_MORNING, STATION } from "./forecourt.mjs";

const { GECKODRIVER, FIREFOX, WEBKIT_DRIVER } = process.env;

/** Firefox takes the line as its proxy for other hosts than this one, so that its own requests go nowhere. */
const QUIET = { "network.proxy.type": 1, "network.proxy.socks": "127.0.0.1", "network.proxy.socks_remote_dns": true };

/** As WebDriver writes these keys. */
const [ENTER, F12] = ["\ue007", "\ue03c"];

const demo = startDemo(FUEL_MORNING);
let tills, cards;

before(async () => {
  tills = (await demo.ready()).till;
  cards = cardsOf(demo);
});
after(() => demo.end());

async function listening(server) {
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return server.address().port;
}

/** A proxy before the gateway. While it is down, it breaks every connection, also those for the page's files. */
async function startLine() {
  const line = { isUp: true };
  const server = createServer((request, response) => {
    const { method, headers, url } = request;
    if (!line.isUp || !url.startsWith("/")) return response.destroy();
    const forwarded = forward(new URL(url, tills), { method, headers }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode, answer.headers));
    });
    request.pipe(forwarded.on("error", () => response.destroy()));
  });
  return Object.assign(line, { port: await listening(server) });
}

/** Starts a driver in a process group of its own, and a browser with it. Both end with the test. */
async function startBrowser(context, program, capabilities) {
  const probe = createServer();
  const port = await listening(probe);
  await once(probe.close(), "close");
  const child = spawn(program, [`--port=${port}`], { detached: true, stdio: "ignore" });
  context.after(() => process.kill(-child.pid, "SIGKILL"));
  const send = async (path, body) => {
    const post = body && { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    const answer = await fetch(`http://127.0.0.1:${port}${path}`, post);
    const { value } = await answer.json();
    if (!answer.ok) throw new Error(`${path}: ${value.error}: ${value.message}`);
    return value;
  };
  await until(() => send("/status").catch(() => false), "the driver has not started");
  const session = await send("/session", { capabilities: { alwaysMatch: capabilities } });
  context.diagnostic(`${session.capabilities.browserName} ${session.capabilities.browserVersion}`);
  const command = (path, body) => send(`/session/${session.sessionId}${path}`, body);
  const run = (script, ...args) => command("/execute/sync", { script, args });
  const textOf = (selector) =>
    run("return document.querySelector(arguments[0])?.textContent ?? null", selector).catch(() => null);
  return {
    run,
    open: (url) => command("/url", { url }),
    async says(selector, pattern = /^/) {
      const isShown = async () => (await textOf(selector))?.match(pattern);
      await until(isShown, "").catch(async () => assert.fail(`${selector} does not say ${pattern}: ${await textOf("body")}`));
    },
    async click(selector) {
      const element = await command("/element", { using: "css selector", value: selector });
      await command(`/element/${Object.values(element)[0]}/click`, {});
    },
    type(text) {
      const actions = [...text].flatMap((value) => ["keyDown", "keyUp"].map((type) => ({ type, value })));
      return command("/actions", { actions: [{ type: "key", id: "keyboard", actions }] });
    },
  };
}

/** Registers, sells a tank online, reloads without a network, sells on a slip, and hands that in. */
async function mainPath(browser, line, [online, offline]) {
  const litres = (name) => quorate("history", cards.today(name).card).purchases.map(({ lines }) => lines[0].quantity);
  await browser.open(`http://localhost:${line.port}/#${quorate("admin", "device", "code", "--site", STATION).code}`);
  await browser.says(".enrol li.good:first-child", /without the internet/);
  await browser.says(".enrol li.good:last-child", /key cannot leave/);
  await browser.click(".enrol form button");
  await browser.says(".stock");
  await browser.says("aside .warning", /may delete its records/);

  await browser.type(cards.today(online).card + ENTER);
  await browser.says(".good .sell", /Allow up to/);
  await browser.type(F12);
  await browser.says(".settle");
  await browser.type(`3.5${F12}`);
  await browser.says(".receipt", /Petrol3.5\sL/);
  await until(() => litres(online)[0] === "3.5", "the sale was not settled");
  await browser.says(".state.good");

  line.isUp = false;
  await browser.run("document.body.textContent = ''; location.reload()");
  await browser.says(".state", /No internet/);
  await browser.type(cards.today(offline).card + ENTER);
  await browser.says(".paper .sell", /Allow up to/);
  await browser.type(`2${F12}`);
  await browser.says(".state", /1 slip waiting/);

  line.isUp = true;
  await browser.run("dispatchEvent(new Event('online'))");
  await browser.says(".state.good");
  assert.deepEqual([litres(online), litres(offline)], [["3.5"], ["2"]]);
}

test("Firefox sells online and through an outage", async (context) => {
  const line = await startLine();
  const prefs = { ...QUIET, "network.proxy.socks_port": line.port, "intl.accept_languages": "en-US" };
  const browser = await startBrowser(context, GECKODRIVER, {
    "moz:firefoxOptions": { binary: FIREFOX, args: ["-headless"], prefs },
  });
  await mainPath(browser, line, ["car", "van"]);
});

test("WebKit sells online and through an outage", async (context) => {
  const line = await startLine();
  await mainPath(await startBrowser(context, WEBKIT_DRIVER, {}), line, ["bus", "land"]);
});
