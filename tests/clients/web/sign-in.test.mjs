// Staff sign in to a served console at an OpenID Connect provider. They have a demo of their own, because they require approval for
// the whole cluster. Later tests build on earlier ones.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { barriers, launch, quorate, startConsole, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";
import { ALIASES, CLIENT, newKey, startProvider } from "./provider.mjs";

const portBase = Number(process.env.QUORATE_PORT_BASE ?? 27400);
/** The console that serves HTTPS itself. */
const SECURE = `https://localhost:${portBase + 60}`;
/** One without TLS, whose sessions end soon. */
const BRIEF = `http://localhost:${portBase + 61}`;

const ACCOUNTS = {
  "desk-1@example.org": ["help-desk", "canteen"],
  "rules-1": ["policy"],
  "rules-2": ["policy"],
  // Groups with the names of roles give none.
  visitor: ["canteen", "cluster", "support"],
};
const DESK = "desk-1@example.org";

const demo = startDemo(["--program", "lk-fuel-2026", "--shards=1", "--clock=2026-03-20T10:00+05:30"]);
const inDemo = (name) => join(demo.directory, name);
const children = [];
/** What the consoles have logged. */
let log = "";
let browser;
let provider;
/** The page of the help desk's worker. */
let desk;
/** A page at the brief console, which nobody touches. */
let idle;
/** Of one of the demo's vehicles. */
let plate;
let card;

const run = (...options) => spawnSync(process.env.QUORATE, options, { encoding: "utf8" });

/** Writes the configuration of a console. The demo's gateway lends its certificate for localhost. */
function configure(url, { keys = "", context = "integrations/console/context.toml" } = {}) {
  const { port, protocol } = new URL(url);
  const https = `https = { cert = "gateway-1/gateway.pem", key = "gateway-1/gateway.key" }`;
  const path = inDemo(`console-${port}.toml`);
  writeFileSync(
    path,
    `url = "${url}"
    listen = "127.0.0.1:${port}"
    context = "${context}"
    roles = { support = ["help-desk"], rule-maker = ["policy"] }
    ${protocol === "https:" ? https : ""}
    ${keys}
    [provider]
    issuer = "${provider.issuer}"
    client_id = "${CLIENT.id}"
    client_secret_file = "client-secret"
    ca = "ca/ca.pem"
    scopes = ["profile", "groups"]
    name_claim = "preferred_username"`,
  );
  return path;
}

async function serve(config) {
  const child = spawn(process.env.QUORATE, ["--output=json", "console", "--config", config]);
  children.push(child);
  child.stderr.on("data", (part) => (log += part));
  for await (const line of createInterface(child.stdout)) return JSON.parse(line);
  throw new Error(`the console has not started: ${log}`);
}

/** As a provider that is down: no request gets an answer. */
const drop = (request) => Boolean(request.socket.destroy());

before(async () => {
  [browser] = await Promise.all([launch(), demo.ready()]);
  // The demo's date is even, so plates that end in an even digit may buy.
  [, plate, card] = /^([^,\n]*[02468]),[^,]*,\d+,(.+)$/m.exec(readFileSync(inDemo("cards.csv"), "utf8"));
  quorate("pki", "--dir", demo.directory, "issue", "integration", "console", "--role", "console");
  writeFileSync(inDemo("client-secret"), `${CLIENT.secret}\n`, { mode: 0o600 });
  const [cert, key] = ["pem", "key"].map((ending) => readFileSync(inDemo(`gateway-1/gateway.${ending}`)));
  provider = await startProvider({ cert, key }, [SECURE, BRIEF], ACCOUNTS);
  provider.intercept = drop;
  await Promise.all([serve(configure(SECURE)), serve(configure(BRIEF, { keys: "idle_seconds = 15" }))]);
});
after(async () => {
  for (const child of children) child.kill();
  provider?.end();
  await browser?.close();
  await demo.end();
});

/** A page in a browser of its own. */
async function open(address = SECURE) {
  const context = await browser.newContext({ locale: "en-US", ignoreHTTPSErrors: true });
  const page = await context.newPage();
  page.on("pageerror", (error) => assert.fail(error.message));
  await page.goto(address);
  return page;
}

const press = (name, within) => within.getByRole("button", { name }).first().click();
const follow = (name, page) => page.getByRole("link", { name }).click();
const alerts = (text, page) => page.getByRole("alert").filter({ hasText: text }).waitFor();
const showsPerson = (name, page) => page.locator("header .person", { hasText: name }).waitFor();

async function signIn(account, page) {
  await follow("Sign in", page);
  await page.getByLabel("Account").fill(account);
  await press("Continue", page);
  return page;
}

async function signedIn(account, address = SECURE) {
  const page = await signIn(account, await open(address));
  await showsPerson(account.toLowerCase(), page);
  return page;
}

/** The answer to a call of the page, or why it fails. */
const ask = (page, method, request = {}) =>
  page.evaluate(
    async (asked) => (await import("/calls.js")).call(...asked).catch((error) => error.reason ?? error.message),
    [method, request],
  );

/** The status of a request with the page's cookies, and these headers in place of its own. */
async function status(page, headers = {}, path = "/call") {
  const { origin } = new URL(page.url());
  const data = JSON.stringify({ method: "overview", request: {} });
  const all = { origin, "content-type": "application/json", ...headers };
  return (await page.request.post(origin + path, { headers: all, data })).status();
}

/** Waits until a console finds the provider down, or up: it remembers that for a moment. */
const findsProvider = (isUp, page, address = SECURE) =>
  until(async () => {
    const answer = await page.request.get(`${address}/sign-in`, { maxRedirects: 0 });
    return answer.headers().location.startsWith(provider.issuer) === isUp;
  }, "the console does not notice its provider");

const logs = (pattern) => until(() => pattern.test(log), `the log lacks ${pattern}`);

const audit = () =>
  quorate("admin", "audit", "list")
    .map(({ operator, action, subject }) => `${operator} ${action} ${subject}`)
    .join("\n");

test("a console starts while its provider is down, and shows nothing until a person has signed in", async () => {
  desk = await open();
  await desk.getByText("Sign in with your organisation's account.").waitFor();
  assert.deepEqual(await barriers(desk), []);
  assert.equal(await status(desk), 401);
  await follow("Sign in", desk);
  await alerts("sign-in service does not answer", desk);

  provider.intercept = null;
  await findsProvider(true, desk);
  await signIn(DESK, desk);
  await showsPerson(DESK, desk);
  assert.equal(desk.url(), `${SECURE}/`);
  idle = await signedIn(DESK, BRIEF);
  await follow("Help desk", idle);
  await idle.locator("#holder").fill(plate);
  await press("Look up", idle);
  await idle.locator("#register").waitFor();
});

test("the page has only what the roles allow, and the gateway refuses the rest", async () => {
  await desk.locator(".shards").waitFor();
  assert.deepEqual(await desk.getByRole("navigation").getByRole("link").allTextContents(), ["Cluster", "Help desk"]);
  assert.deepEqual(await desk.locator("button:not([aria-pressed])").allTextContents(), ["Sign out", "Find"]);
  assert.deepEqual(await barriers(desk), []);
  for (const [method, request] of [
    ["StartOperation", { kind: { balance: {} } }],
    ["audit", {}],
    ["PutProgram", {}],
    ["check-program", { text: "" }],
  ]) {
    assert.equal(await ask(desk, method, request), "ROLE_REQUIRED", method);
  }
  assert.match(audit(), /^staff:desk-1@example\.org refused start-operation/m);
});

test("only the page itself can use a session, and the server has no other files", async () => {
  // Waiting for the provider has begun an attempt that was never finished.
  const cookies = (await desk.context().cookies(SECURE)).sort((one, other) => one.name.localeCompare(other.name));
  assert.deepEqual(
    cookies.map(({ name, httpOnly, secure, sameSite, expires }) => [name, httpOnly, secure, sameSite, expires]),
    [
      ["__Host-quorate-attempt", true, true, "Lax", -1],
      ["__Host-quorate-session", true, true, "Strict", -1],
    ],
  );
  assert.equal(await status(desk), 200);
  for (const path of ["/call", "/sign-out"]) {
    assert.equal(await status(desk, { origin: BRIEF }, path), 403);
    assert.equal(await status(desk, { "content-type": "text/plain" }, path), 403);
  }
  assert.equal(await status(desk, { cookie: "__Host-quorate-session=invented" }), 401);
  assert.equal(await status(desk, {}, "/login?token="), 405);
  assert.equal((await desk.request.get(`${SECURE}/client-secret`)).status(), 404);
  assert.ok(!JSON.stringify(await ask(desk, "overview")).includes(demo.directory));
});

test("the help desk replaces a card, and the audit log names the person", async () => {
  const dialog = desk.locator("dialog");
  await follow("Help desk", desk);
  await desk.locator("#holder").fill(plate);
  await press("Look up", desk);
  await press("Replace the card", desk);
  await dialog.getByLabel("Reason").fill("lost");
  await dialog.getByLabel("Case number").fill("C-1");
  for (const name of ["Continue", "Confirm"]) await press(name, dialog);
  const [download] = await Promise.all([desk.waitForEvent("download"), press("Save the new card", dialog)]);
  await press("Close", dialog);
  const sheet = readFileSync(await download.path(), "utf8");
  assert.match(
    audit(),
    /^staff:desk-1@example\.org block-cards .*case C-1: lost\n(.*\n)?staff:desk-1@example\.org issue-cards /m,
  );

  const valid = quorate("admin", "card", "issue", plate, "--html", inDemo("valid.html"));
  assert.deepEqual([valid.serial, sheet], [1, readFileSync(inDemo("valid.html"), "utf8")]);
  assert.deepEqual([run("check", card).status, run("check", valid.text).status], [3, 0]);

  const request = { citizen: { scheme: "LK-PLATE", number: plate }, program: "lk-fuel-2026", below_serial: 1, reason: "lost" };
  assert.equal((await ask(desk, "ReplaceCard", request)).page, sheet, "a repeated request blocks nothing more");
  assert.equal(await ask(desk, "ReplaceCard", { ...request, below_serial: 0 }), "INVALID_FIELD");
  const shown = { ...request, citizen: { scheme: "CARD", number: valid.text }, below_serial: 2 };
  assert.equal(await ask(desk, "ReplaceCard", shown), "INVALID_CITIZEN_ID");
  assert.equal(run("check", valid.text).status, 0);
  assert.ok(![audit(), log].some((text) => text.includes(plate)));
});

test("with a certificate too, the role support replaces a card and issues none", () => {
  const { dir } = quorate("pki", "--dir", demo.directory, "issue", "operator", "desk-2", "--roles", "support");
  const asSupport = ["--context", join(dir, "context.toml"), "admin", "card"];
  const replaced = quorate(...asSupport, "block", plate, "--reason=lost", "--replace");
  assert.deepEqual([replaced.card.serial, run("check", replaced.card.text).status], [2, 0]);
  assert.match(run(...asSupport, "issue", plate).stderr, /with the role registrar/);
});

test("a person in a wrong group gets no session, and nor does one who cancels", async () => {
  const page = await signIn("visitor", await open());
  await alerts("in no group that may use this console", page);
  assert.deepEqual([await status(page), await page.context().cookies(SECURE)], [401, []]);
  await logs(/none of the 3 groups in the claim `groups` has a role/);
  await signIn("", page);
  await alerts("could not be signed in", page);
  await page.context().close();
});

test("the provider's answer counts only in the browser that has asked, and only once", async () => {
  const page = await open();
  const answered = page.waitForRequest(/\/signed-in\?/);
  await signIn(DESK, page);
  const address = (await answered).url();
  await showsPerson(DESK, page);
  await press("Sign out", page);
  await page.getByRole("link", { name: "Sign in" }).waitFor();
  await page.goto(address);
  await alerts("began in another window", page);
  await follow("Sign in", page);
  await page.getByLabel("Account").waitFor();
  await page.goto(address);
  await alerts("began in another window", page);
  assert.equal(await status(page), 401);
  await page.context().close();
});

test("a token with another nonce or of an unknown key is refused, and a new key is followed", async () => {
  const page = await open();
  provider.intercept = (request) => {
    request.url = request.url.replace("nonce=", "nonce=other");
  };
  await signIn(DESK, page);
  await alerts("could not be signed in", page);
  await logs(/has another nonce/);

  const [key, { d: _, ...other }] = [newKey("ES256"), newKey("ES256")];
  provider.restart(key, true);
  const published = JSON.stringify({ keys: [{ ...other, kid: key.kid }] });
  provider.intercept = (request, response) =>
    request.url === "/jwks" && response.setHeader("content-type", "application/json").end(published);
  await signIn(DESK, page);
  await alerts("could not be signed in", page);
  await logs(/has no valid signature/);

  provider.intercept = null;
  await signIn(DESK, page);
  await showsPerson(DESK, page);
  await page.context().close();
});

test("a change needs another person, and not another session, spelling or name", async () => {
  quorate("admin", "program", "approval", "require");
  const first = await signedIn("rules-1");
  const text = await ask(first, "program-text", "lk-fuel-2026");
  const { wanted } = await ask(first, "check-program", { text: text.replace(/^id: .*/m, "id: second") });
  await ask(first, "PutProgram", { program: wanted.program, immediate: true });
  const pending = () => quorate("admin", "program", "changes").changes;
  const [{ number, operator }] = pending();
  assert.equal(operator, "staff:rules-1");

  const again = await signedIn("RULES-1");
  await again.getByText("another operator must approve it").waitFor();
  assert.equal(await ask(again, "ApproveChange", { number }), "INVALID_FIELD");
  ALIASES["rules-1"] = "policy-officer";
  const renamed = await signIn("rules-1", await open());
  await showsPerson("policy-officer", renamed);
  assert.equal(await ask(renamed, "ApproveChange", { number }), "INVALID_FIELD");
  assert.equal(pending().length, 1);
  const second = await signedIn("rules-2");
  assert.deepEqual(await ask(second, "ApproveChange", { number }), {});
  assert.deepEqual(pending(), []);
  await Promise.all([first, again, renamed, second].map((page) => page.context().close()));
});

test("sign-ins in two tabs both succeed, and a later refusal ends their sessions", async () => {
  const first = await open();
  const tabs = [first, await first.context().newPage()];
  for (const tab of tabs) await tab.goto(`${SECURE}/sign-in`);
  for (const tab of tabs) {
    await tab.getByLabel("Account").fill("rules-2");
    await press("Continue", tab);
    await showsPerson("rules-2", tab);
  }
  ACCOUNTS["rules-2"] = [];
  const leaver = await signIn("rules-2", await open());
  await alerts("in no group", leaver);
  assert.equal(await status(first), 401);
  await Promise.all([first, leaver].map((page) => page.context().close()));
});

test("a session ends although its page keeps calling, and the page says so and forgets its holder", async () => {
  await alerts("Your session has ended", idle);
  assert.equal(await idle.locator("#register, header").count(), 0);
  assert.equal(await status(idle), 401);
  await idle.context().close();
});

test("while the provider is down, sessions, certificates and an operator's own console work", async () => {
  provider.intercept = drop;
  await findsProvider(false, desk);
  assert.equal(await status(desk), 200);
  assert.equal(run("admin", "status").status, 0);
  const own = await startConsole();
  children.push(own.child);
  const page = await open(own.address);
  await page.locator(".shards").waitFor();
  assert.equal(await page.locator(".person").count(), 0);
  await page.context().close();
});

test("signing out ends the session at the server, also while the provider is down", async () => {
  // Waiting for the provider to be missed may have begun an attempt to sign in, which has a cookie of its own.
  const sessions = async () => (await desk.context().cookies(SECURE)).filter((it) => it.name.endsWith("quorate-session"));
  const [{ name, value }] = await sessions();
  assert.equal(await status(desk, { cookie: `${name}=${value}` }), 200);
  await press("Sign out", desk);
  await desk.getByRole("link", { name: "Sign in" }).waitFor();
  assert.deepEqual(await sessions(), []);
  assert.equal(await status(desk, { cookie: `${name}=${value}` }), 401);
  assert.ok(![value, CLIENT.secret].some((secret) => log.includes(secret)));
});

test("a console refuses an operator's certificate, and its own can do nothing alone", async () => {
  const refused = run("console", "--config", configure(BRIEF, { context: "context.toml" }));
  assert.deepEqual([refused.status, refused.stderr.includes("with the role `console`")], [2, true]);
  const alone = run("--context", inDemo("integrations/console/context.toml"), "admin", "status");
  assert.match(alone.stderr, /may not make this call/);

  // The provider is in this process, which must not wait for the command.
  provider.intercept = null;
  const doctor = spawn(process.env.QUORATE, ["doctor", "--config", configure(SECURE)]);
  const report = (await doctor.stdout.toArray()).join("");
  assert.match(report, /integration\/console\/console is valid until[\s\S]*127\.0\.0\.1:\d+ answers/);
});
