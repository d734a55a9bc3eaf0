// The console's help desk, reports and rules, on a running demo.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { barriers, launch, quorate, startConsole } from "./browser.mjs";

/** Invented, and used by no other test. */
const ID = "770214-1765430";
const HOSTILE = "<img src=x>";

let browser;
let started;
let page;
const addresses = [];

before(async () => {
  [browser, started] = await Promise.all([launch(), startConsole()]);
  page = await browser.newPage({ locale: "en-US", viewport: { width: 1280, height: 1000 } });
  page.setDefaultTimeout(15_000);
  page.on("pageerror", (error) => assert.fail(error.message));
  page.on("request", (request) => addresses.push(request.url()));
  await page.goto(started.address);
});
after(async () => {
  started.child.kill();
  await browser.close();
});

const press = (name, within = page) => within.getByRole("button", { name }).first().click();
const show = (name) => page.getByRole("link", { name }).click();

test("an ID is not offered as a site", async () => {
  await page.getByRole("searchbox").fill(ID);
  await page.keyboard.press("Enter");
  await page.locator("#sites ~ [role=alert]", { hasText: "no such site" }).waitFor();
  assert.equal(await page.locator("#sites ~ .rows li").count(), 0);
});

test("a denial is explained, and a correction whose answer is lost is sent again as it was", async () => {
  const { verdict } = quorate("sell", ID);
  assert.equal(spawnSync(process.env.QUORATE, ["sell", ID, "--qty", String(verdict.limit)]).status, 3);
  await show("Help desk");
  await page.locator("#holder").fill(ID);
  await press("Look up");
  await page.getByText("Deciding limit").waitFor();
  assert.deepEqual(await barriers(page), []);

  const sent = [];
  await page.route("**/call", async (route) => {
    const { method, request } = route.request().postDataJSON();
    if (method !== "CorrectSale" || sent.push(request) > 1) return route.continue();
    await route.fetch();
    return route.abort();
  });
  const dialog = page.locator("dialog");
  await press("Undo");
  await dialog.getByLabel("Reason").fill(`sold to ${ID}`);
  await dialog.getByLabel("Case number").fill(HOSTILE);
  await press("Continue", dialog);
  await dialog.getByText("Take the ID out").waitFor();
  await dialog.getByLabel("Reason").fill("wrong person");
  for (const name of ["Continue", "Confirm", "Send again"]) await press(name, dialog);
  await dialog.getByText("Recorded.", { exact: true }).waitFor();
  assert.deepEqual(sent[1], sent[0]);
  await press("Close", dialog);
  await page.locator(".undone", { hasText: HOSTILE }).waitFor();
  await page.unroute("**/call");
  const kept = await page.evaluate(() => JSON.stringify([localStorage, sessionStorage, location.href, document.body.innerHTML]));
  assert.ok(![kept, ...addresses].some((text) => text.includes(ID.slice(-7))));
});

test("the report has charts and a CSV file", async () => {
  await show("Reports");
  await page.locator("section[aria-labelledby=by-day-refusals] .plot rect").first().waitFor();
  assert.deepEqual(await barriers(page), []);
  const [file] = await Promise.all([page.waitForEvent("download"), press("Save as CSV")]);
  assert.match(readFileSync(await file.path(), "utf8"), /^\ufeffdate,region,.*,program,sold_out_sites,exceptions\n\d{4}-/);
});

test("a rule is checked by line, and tried beside the one in force", async () => {
  await show("Rules");
  await page.getByText("the cluster has this program").waitFor();
  const editor = page.locator("#yaml");
  const text = await editor.inputValue();
  await editor.fill(`${text}- {id: next, limt: 1}\n`);
  await page.getByRole("button", { name: `line ${text.split("\n").length}` }).waitFor();
  await editor.fill(`${text}- {id: next, from: 2099-01-05T00:00, closed: true}\n`);
  await page.locator(".differences", { hasText: "+ rule next" }).waitFor();
  await page.getByLabel("Time", { exact: true }).fill("2099-01-11T10:00");
  await page.locator(".side.alarm", { hasText: "As edited" }).getByText("The program is closed").waitFor();
  await page.locator(".side.fine", { hasText: "In force" }).waitFor();
  assert.deepEqual(await barriers(page), []);
});
