// The operator's page of a running demo: who may use it, what it shows, and that each change asks first.

import assert from "node:assert/strict";
import { request } from "node:http";
import { after, before, test } from "node:test";
import { barriers, launch, quorate, startConsole, until, wordsOf } from "./browser.mjs";
import { editOverview, showLargeCluster } from "./console.mjs";

let browser;
let started;
/** The secret of the first browser. */
let storageState;

before(async () => {
  [browser, started] = await Promise.all([launch(), startConsole()]);
  const page = await open({}, started.address);
  await page.locator(".shards").waitFor();
  assert.equal(page.url(), `${new URL(started.address).origin}/`, "the token is not left in the address");
  storageState = await page.context().storageState();
  await page.context().close();
});
after(async () => {
  started.child.kill();
  await browser.close();
});

async function open(options = {}, address = new URL(started.address).origin) {
  const context = await browser.newContext({ locale: "ko-KR", viewport: { width: 1280, height: 900 }, ...options });
  const page = await context.newPage();
  page.on("pageerror", (error) => assert.fail(error.message));
  await page.goto(address);
  return page;
}

test("the address works in one browser only", async () => {
  const other = await open({}, started.address);
  await other.locator("[role=alert]", { hasText: "quorate console" }).waitFor();
  assert.equal(await other.locator(".shards").count(), 0);
  await other.context().close();
});

/** The status of a call with these headers. */
const status = (headers) =>
  new Promise((resolve, reject) => {
    const { hostname, port, host } = new URL(started.address);
    const own = { host, origin: `http://${host}`, "content-type": "application/json" };
    const sent = request({ hostname, port, path: "/call", method: "POST", headers: { ...own, ...headers } }, (answer) => {
      answer.resume();
      resolve(answer.statusCode);
    });
    sent.on("error", reject);
    sent.end(JSON.stringify({ method: "overview", request: {} }));
  });

test("only the page itself may call", async () => {
  assert.deepEqual(storageState.cookies, [], "a cookie would be sent to other ports");
  const authorization = storageState.origins[0].localStorage.find(({ name }) => name === "authorization").value;
  assert.equal(await status({ authorization }), 200);
  assert.equal(await status({}), 403);
  assert.equal(await status({ authorization, origin: "http://localhost:7450" }), 403);
  assert.equal(await status({ authorization, "content-type": "text/plain" }), 403);
  assert.equal(await status({ authorization, host: "rebound.example" }), 421);
});

test("it shows every node, shard, program and rule", async () => {
  const { nodes, programs } = quorate("admin", "status");
  const page = await open({ storageState });
  await page.locator(".shards tbody tr").first().waitFor();
  assert.equal(await page.locator(".shards tbody tr").count(), nodes.length);
  // On a busy machine, a status lacks the leaders of a node that answers late.
  const leaders = () => quorate("admin", "status").shards.filter((shard) => shard.leader_node).length;
  await until(async () => (await page.locator(".shards td.leads").count()) === leaders(), "it shows other leaders");
  await page.getByRole("rowheader", { name: programs[0].program }).waitFor();
  await page.locator("summary", { hasText: "rule" }).first().click();
  await page.locator("details[open] dt", { hasText: "largest sale" }).waitFor();
  await page.context().close();
});

async function hasNoBarriers(locale, colorScheme, width) {
  const page = await open({ storageState, colorScheme, locale, viewport: { width, height: 900 } });
  await page.getByRole("searchbox").fill("11000005");
  await page.keyboard.press("Enter");
  await page.locator("#sites ~ .rows button").first().click();
  await page.locator("#audit ~ button").click();
  await page.locator("#audit ~ .scrolls td").first().waitFor();
  assert.deepEqual(await barriers(page), []);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "it scrolls sideways");
  await page.locator("#sites ~ .rows button").nth(1).click();
  await page.locator("dialog .plan li").first().waitFor();
  assert.deepEqual(await barriers(page), []);
  await page.context().close();
}

test("no barriers: ko-KR, light, 1280 pixels", () => hasNoBarriers("ko-KR", "light", 1280));
test("no barriers: en-US, light, 320 pixels", () => hasNoBarriers("en-US", "light", 320));
test("no barriers: ko-KR, dark, 1280 pixels", () => hasNoBarriers("ko-KR", "dark", 1280));
test("no barriers: en-US, dark, 320 pixels", () => hasNoBarriers("en-US", "dark", 320));

test("both languages say the same", async () => {
  const names = async (locale) => {
    const page = await open({ storageState, locale });
    const texts = await wordsOf(page);
    await page.context().close();
    return texts.map(([name]) => name).sort();
  };
  assert.deepEqual(await names("ko-KR"), await names("en-US"));
});

test("a change shows its plan and asks, all by keyboard", async () => {
  const page = await open({ storageState });
  await page.getByRole("searchbox").focus();
  await page.keyboard.type("11000006");
  await page.keyboard.press("Enter");
  const suspend = page.getByRole("button", { name: "정지: 11000006" });
  await suspend.focus();
  await page.keyboard.press("Enter");
  await page.locator("dialog .plan li").first().waitFor();
  assert.ok(await page.locator("dialog .make").isDisabled());
  await page.keyboard.press("Escape");
  await page.locator("dialog").waitFor({ state: "detached" });
  assert.ok(await suspend.evaluate((button) => button === document.activeElement), "the focus is where it was");

  await page.keyboard.press("Enter");
  await page.locator("dialog .plan li").first().waitFor();
  await page.locator("dialog input").focus();
  await page.keyboard.type("11000006");
  await page.keyboard.press("Enter");
  await page.locator("dialog").waitFor({ state: "detached" });
  assert.equal(quorate("admin", "sites", "resume", "11000006").changed, true, "it was suspended");
  await page.context().close();
});

test("only the site that is meant can be changed", async () => {
  const page = await open({ storageState });
  const find = async (text) => {
    await page.getByRole("searchbox").fill(text);
    await page.keyboard.press("Enter");
  };
  await find("11000006");
  await page.getByRole("button", { name: "정지: 11000006" }).waitFor();
  await find("없는 곳");
  await page.locator("#sites ~ [role=alert]:not(:empty)").waitFor();
  await page.locator("#sites ~ .rows button").first().waitFor({ state: "detached" });
  await page.context().close();
});

test("the audit log is verified and has what the console did", async () => {
  const page = await open({ storageState });
  await page.locator("#audit ~ button").click();
  await page.locator("#audit ~ [role=status] .HEALTH_OK").waitFor();
  await page.locator("#audit ~ .scrolls td", { hasText: "suspend-site" }).first().waitFor();
  await page.context().close();
});

test("the plan to double the shards lists the splits, after a warning", async () => {
  const dataShards = quorate("admin", "status").shards.length - 1;
  const page = await open({ storageState, locale: "en-US" });
  await page.getByRole("button", { name: "Double the shards" }).click();
  await page.locator("dialog .plan li:first-child", { hasText: "more shards sell less" }).waitFor();
  assert.equal(await page.locator("dialog .plan li", { hasText: "Split shard" }).count(), dataShards);
  await page.context().close();
});

test("beyond 64 data shards, a column shows the worst of eight", async () => {
  const page = await open({ storageState, locale: "en-US" });
  let dataShards = 64;
  await editOverview(page, ({ status }) => {
    const [shard] = status.shards;
    const replica = (at) => ({ ...shard.replicas[0], health: { 10: "HEALTH_UNKNOWN", 12: "HEALTH_BAD" }[at] ?? "HEALTH_OK" });
    status.shards = Array.from({ length: dataShards + 1 }, (_, at) => ({ ...shard, shard: at, replicas: [replica(at)] }));
  });
  await page.locator("td.bad[title='Shard 12']").waitFor();
  dataShards = 65;
  await page.locator("td.bad[title='Shard 9–16']").waitFor();
  assert.equal(await page.locator("th.shard").count(), 10);
  await page.context().close();
});

test("an operator is told when their certificate ends, and what to do", async () => {
  const page = await open({ storageState, locale: "en-US" });
  await page.locator(".shards").waitFor();
  assert.equal(await page.locator(".expiry").count(), 0);
  await editOverview(page, (answer) => (answer.expiries = [{ kind: "expires", at_ms: Date.UTC(2031, 4, 20) }]));
  await page.getByText(/Your certificate expires on 5\/20\/31.*quorate pki renew/).waitFor();
  await page.context().close();
});

test("the archive is called restorable only while its archiver says so", async () => {
  const page = await open({ storageState, locale: "en-US", timezoneId: "UTC" });
  await page.locator(".shards").waitFor();
  const section = page.getByRole("region", { name: "Archive" });
  assert.equal(await section.count(), 0);
  const span = { restorable_from: "2031-05-01T12:00:00Z", restorable_until: "2031-05-20T12:00:00Z" };
  const report = { place: "s3://<b>archive", proven_at: "2031-05-20T11:58:00Z", notes: [] };
  let archive = { report: { ...report, ...span }, silent: false };
  await editOverview(page, (answer) => (answer.status.archives = [archive]));
  await section.getByText(/Restorable from 5\/1\/31.* until 5\/20\/31/).waitFor();
  assert.match(await section.innerText(), /s3:\/\/<b>archive.*Last proven 5\/20\/31/s);
  assert.deepEqual(await barriers(page), []);
  archive = { ...archive, silent: true };
  await section.getByText("The archiver does not report").waitFor();
  archive = { report, silent: false };
  await section.getByText("Not restorable to the present").waitFor();
  await page.context().close();
});

test("a refused certificate is not shown as an outage", async () => {
  const page = await open({ storageState, locale: "en-US" });
  await page.locator(".shards").waitFor();
  const error = { message: "it is revoked", is_about_certificate: true };
  await page.route("**/call", (route) => route.fulfill({ json: { error } }));
  await page.getByText("Cannot tell whether we are selling").first().waitFor();
  await page.getByText("it is revoked").first().waitFor();
  await page.context().close();
});

test("an operation says how long it has waited for the same thing", async () => {
  const page = await open({ storageState, locale: "en-US" });
  const operation = { number: 1, kind: { balance: {} }, state: "OPERATION_STATE_UNDER_WAY", steps_done: 0, steps_left: 2, detail: "a copy" };
  await editOverview(page, (answer) => (answer.operations = [operation]));
  const waited = page.getByText(/wait for the same thing for \d+ s/);
  await waited.waitFor();
  operation.detail = "a leader";
  await waited.waitFor({ state: "detached" });
  await page.context().close();
});

test("64 shards on 30 nodes fit on a laptop", async () => {
  const page = await open({ storageState });
  await showLargeCluster(page);
  const fits = await page.locator(".shards").evaluate((table) => table.offsetWidth <= table.parentElement.clientWidth);
  assert.ok(fits, "all columns fit on a laptop");
  await page.context().close();
});
