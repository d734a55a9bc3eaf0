// The console's help desk, reports and rules, and the commands for the same work. They have a demo of their own, with masks,
// Sri Lanka's fuel and India's grain, because they require approval for the whole cluster. Later tests build on earlier ones.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { barriers, launch, quorate, startConsole, until } from "./browser.mjs";
import { tableOf } from "./console.mjs";
import { startDemo } from "./demo.mjs";

/** All are invented. */
const PERSON = "770214-1765431";
const HOUSEHOLD = "271000482913";
const HOSTILE = "<img src=x>";

const MASK_FILE = `{id: mask, time_zone: Asia/Seoul, id_schemes: [KR-RRN],
  rules: [{id: first, from: "2020-03-09T00:00", limit: 2, largest_sale: 10, window: calendar-week}]}`;

const MASK = ["--program", "mask", "--id-scheme", "KR-RRN"];
const FUEL = ["--program", "lk-fuel-2026"];
const GRAIN = ["--program", "in-ration-card"];

const demo = startDemo([...FUEL, "--shards=1", "--clock=2026-03-20T10:00+05:30"]);
const consoles = [];
const addresses = [];
let browser;
/** Of an operator with all roles. */
let page;
/** Of one of the demo's vehicles. */
let plate;
let card;

/** The exit code of a command, and what it prints for people. */
function run(...options) {
  const { status, stdout, stderr } = spawnSync(process.env.QUORATE, options, { encoding: "utf8" });
  return { status, text: stdout + stderr };
}

async function openConsole(options) {
  const started = await startConsole(options);
  consoles.push(started.child);
  const opened = await browser.newPage({ locale: "en-US", viewport: { width: 1280, height: 1000 } });
  opened.on("pageerror", (error) => assert.fail(error.message));
  opened.on("request", (request) => addresses.push(request.url()));
  await opened.goto(started.address);
  return opened;
}

/** The console of a new operator with one role. */
function consoleOf(role) {
  const { dir } = quorate("pki", "--dir", demo.directory, "issue", "operator", `the-${role}`, "--roles", role);
  return openConsole(["--allow-changes", "--context", join(dir, "context.toml")]);
}

before(async () => {
  [browser] = await Promise.all([launch(), demo.ready()]);
  const masks = join(demo.directory, "masks.yaml");
  writeFileSync(masks, MASK_FILE);
  for (const file of [masks, join(process.env.QUORATE_REPOSITORY, "deploy/programs/in-ration-card.yaml")]) {
    quorate("admin", "program", "apply", file, "--now");
  }
  // The demo's date is even, so plates that end in an even digit may buy.
  [, plate, card] = /^([^,\n]*[02468]),[^,]*,\d+,(.+)$/m.exec(readFileSync(join(demo.directory, "cards.csv"), "utf8"));
  page = await openConsole();
});
after(async () => {
  for (const child of consoles) child.kill();
  await browser?.close();
  await demo.end();
});

const press = (name, within = page) => within.getByRole("button", { name }).first().click();
const show = (name, on = page) => on.getByRole("link", { name }).click();
const section = (id, on = page) => on.locator(`section[aria-labelledby=${id}]`);
const says = (id, text, on = page) => section(id, on).getByText(text).first().waitFor();
const choose = (program, on = page) => on.getByRole("combobox", { name: "Program" }).selectOption(program);

async function lookUp(program, id, on = page) {
  await show("Help desk", on);
  await choose(program, on);
  await on.locator("#holder").fill(id);
  await press("Look up", on);
}

/** Fills in the dialog of a correction, by the labels of its fields, and confirms it. */
async function correct(button, caseNumber, fields = []) {
  const dialog = page.locator("dialog");
  await press(button);
  for (const [label, value] of [...fields, ["Reason", "the holder called"], ["Case number", caseNumber]]) {
    const field = dialog.getByLabel(label).first();
    await ((await field.evaluate((it) => it.matches("select"))) ? field.selectOption(value) : field.fill(value));
  }
  for (const name of ["Continue", "Confirm"]) await press(name, dialog);
  await dialog.getByText("Recorded.", { exact: true }).waitFor();
  await press("Close", dialog);
}

/** Confirms a change of the cluster by typing its name. */
async function confirm(name, on = page) {
  await on.locator("dialog .plan li").first().waitFor();
  await on.locator("dialog input").fill(name);
  await press("Go on", on.locator("dialog"));
}

test("an ID is not offered as a site", async () => {
  await page.getByRole("searchbox").fill(PERSON);
  await page.keyboard.press("Enter");
  await page.locator("#sites ~ [role=alert]", { hasText: "no such site" }).waitFor();
  assert.equal(await page.locator("#sites ~ .rows li").count(), 0);
});

test("masks: a denial is explained, and a correction whose answer is lost is sent again as it was", async () => {
  const sale = quorate("sell", PERSON, ...MASK).request_id;
  assert.equal(run("sell", PERSON, ...MASK, "--qty", "2").status, 3);
  const lowered = run("admin", "settle", PERSON, ...MASK, "--sale", sale, "--line=mask=0", "--reason=none", "--case=1");
  assert.deepEqual([lowered.status, lowered.text.includes("quorate admin correct")], [2, true]);
  await lookUp("mask", PERSON);
  await says("denials", /Deciding limit.* 1 of 2 left/);
  assert.deepEqual(await barriers(page), []);

  const dialog = page.locator("dialog");
  await press("Undo");
  await dialog.getByLabel("Reason").fill(`sold to ${PERSON}`);
  await dialog.getByLabel("Case number").fill(HOSTILE);
  for (const name of ["Continue", "Confirm"]) await press(name, dialog);
  await dialog.getByText("write it without the ID").waitFor();
  const sent = [];
  await page.route("**/call", async (route) => {
    const { method, request } = route.request().postDataJSON();
    if (method !== "CorrectSale" || sent.push(request) > 1) return route.continue();
    await route.fetch();
    return route.abort();
  });
  await dialog.getByLabel("Reason").fill("wrong person");
  for (const name of ["Continue", "Confirm", "Send again"]) await press(name, dialog);
  await dialog.getByText("Recorded.", { exact: true }).waitFor();
  assert.deepEqual(sent[1], sent[0]);
  await press("Close", dialog);
  await page.locator(".undone", { hasText: HOSTILE }).waitFor();
  await page.unroute("**/call");
  const kept = await page.evaluate(() => JSON.stringify([localStorage, sessionStorage, location.href, document.body.innerHTML]));
  assert.ok(![kept, ...addresses].some((text) => text.includes(PERSON.slice(-7))));
});

test("a large paper sale is rejected without its ID", async () => {
  run("terminal", "sell", PERSON, ...MASK, "--on-paper", "--override-stored-rule", "--qty=20");
  run("terminal", "hand-in");
  await until(() => run("admin", "report", "over-quota").text.includes("to be confirmed"), "the report lacks the sale");
  await page.getByRole("button", { name: "Close", exact: true }).click();
  await press("List them");
  await says("awaiting", "Shown: 1 of 1");
  await correct("Reject", "M-1");
  await until(async () => {
    await press("List them");
    return section("awaiting").getByText("None awaits review").isVisible();
  }, "the sale is still listed");
});

test("fuel: a vehicle's class is corrected, it is held and released, its sale is lowered to the millilitre, and its card is blocked", async () => {
  await lookUp("lk-fuel-2026", "no plate");
  await says("desk", "not a valid ID");
  await lookUp("lk-fuel-2026", plate);
  await correct("Correct the row", "F-1", [["Class", "car"]]);
  await says("limits", "15 L of 15 L left");

  await correct("Put on hold", "F-0");
  await says("register", "On hold since");
  assert.equal(run("check", card, ...FUEL, "--qty=1").status, 3);
  await correct("Release the holder", "F-0");
  await says("limits", "15 L of 15 L left");

  quorate("sell", card, ...FUEL, "--product=diesel", "--qty=40", "--or-less");
  assert.equal(run("sell", card, ...FUEL, "--qty=0.5").status, 3);
  // The card names its program.
  await lookUp("mask", card);
  await says("sales", "not settled");
  await says("denials", "Asked for: Petrol 0.5 L");
  await correct("Lower", "F-2", [["Handed over", "12.345"]]);
  await says("sales", /granted was Diesel 15\sL · case F-2/);
  await says("limits", "2.655 L of 15 L left");

  await correct("Block the cards", "F-3");
  await section("register").getByText("blocked", { exact: true }).waitFor();
  assert.equal(run("sell", card, ...FUEL).status, 3);
  await press("Reload");
  await says("denials", "The card was blocked");
  assert.deepEqual(await barriers(page), []);

  const { text } = run("admin", "history", plate, ...FUEL);
  for (const fact of [
    /2\.655 of 15 L/,
    /below serial 1/,
    /12\.345 L diesel.*settled from 15 L diesel, case F-2/,
    /0\.5 L petrol/,
  ]) {
    assert.match(text, fact);
  }
});

test("the desk opens with whether the holder may buy, and gives a grant after a theft", async () => {
  const [, odd] = /^([^,\n]*[13579]),car,/m.exec(readFileSync(join(demo.directory, "cards.csv"), "utf8"));
  await lookUp("lk-fuel-2026", odd);
  await says("may-buy", /^No, from Mar 21, 2026/);
  await says("may-buy", "Today is not this holder's day.");
  await correct("Give a grant", "T-1", [["Diesel", "7.5"]]);
  await says("may-buy", /Diesel 7\.5\sL · Mar 20, 2026 · case T-1/);
  await says("limits", "22.5 L of 22.5 L left");
  assert.deepEqual(await barriers(page), []);
  assert.match(
    run("admin", "history", odd, ...FUEL).text,
    /may buy +from .*21 Mar.*grant +7\.5 L diesel on 2026-03-20, case T-1/s,
  );
});

test("a second grant under one case number is warned of, and a guard stops it with its own message", async () => {
  quorate("admin", "help-desk", "guards", "--grants=1");
  const dialog = page.locator("dialog");
  await press("Give a grant");
  for (const [label, value] of Object.entries({ Diesel: "1", Reason: "called again", "Case number": " T-1" }))
    await dialog.getByLabel(label).fill(value);
  await press("Continue", dialog);
  await dialog.getByText(/got a grant with this case number on Mar 20, 2026: Diesel 7\.5\sL/).waitFor();
  await press("Confirm anyway", dialog);
  await dialog
    .getByText(/^A guard of the help desk has stopped this\. \(your daily budget for grants is 1.*tomorrow\)$/)
    .waitFor();
  await press("Cancel", dialog);
});

test("an auditor sees the work of the help desk and its guards, and saves the command's file", async () => {
  await show("Oversight");
  const row = section("oversight").getByRole("row", { name: /Diesel/ });
  await row.waitFor();
  assert.deepEqual((await row.getByRole("cell").allTextContents()).slice(-3), ["1", "1", "Diesel 7.5\u00a0L"]);
  assert.match(await section("guards").textContent(), /Grants1 a day.*Look-ups300 a day/);
  assert.deepEqual(await barriers(page), []);
  const [file] = await Promise.all([page.waitForEvent("download"), press("Save as CSV")]);
  const csv = run("admin", "report", "help-desk", "--from=2026-03-14", "--format=csv").text;
  assert.equal(readFileSync(await file.path(), "utf8"), `\ufeff${csv}`);
  const [workbook] = await Promise.all([page.waitForEvent("download"), press("Save as a workbook")]);
  assert.match(tableOf(readFileSync(await workbook.path())), /<t>diesel=7\.5<\/t>/);
  quorate("admin", "help-desk", "guards", "--grants=unlimited");
});

test("a worker who has no look-ups left can still place a hold and block the cards", async () => {
  const [, id] = /^([^,\n]*[13579]),car,/m.exec(readFileSync(join(demo.directory, "cards.csv"), "utf8"));
  quorate("admin", "help-desk", "guards", "--lookups=0");
  await lookUp("lk-fuel-2026", id);
  await says("desk", "your daily budget for lookups is 0");
  await correct("Put on hold", "L-1");
  await correct("Block the cards", "L-1");
  quorate("admin", "help-desk", "guards", "--lookups=300");
  const { row } = quorate("admin", "register", "show", id, ...FUEL);
  assert.deepEqual([row.is_held, row.card_serial], [true, 1]);
  quorate("admin", "register", "release", id, ...FUEL, "--reason=found");
});

test("grain: the limit that denied a basket is named, and commands lower and undo baskets", async () => {
  await lookUp("in-ration-card", HOUSEHOLD);
  await says("register", "Not in the register");
  await correct("Correct the row", "G-1", [["Class", "aay"]]);
  const sell = (...lines) => ["sell", HOUSEHOLD, ...GRAIN, ...lines.map((line) => `--line=${line}`)];
  const first = quorate(...sell("rice=20", "sugar=0.75"), "--exception=no-fingerprint").request_id;
  assert.equal(run(...sell("wheat=1", "sugar=0.5")).status, 3);
  const second = quorate(...sell("wheat=2.5", "sugar=0.25")).request_id;

  const change = (verb, sale, ...lines) =>
    run("admin", verb, HOUSEHOLD, ...GRAIN, "--sale", sale, "--reason=weighed again", "--case=G-2", ...lines);
  const refused = change("settle", first, "--line=rice=19.5");
  assert.equal(refused.status, 3);
  assert.match(refused.text, /NOT SETTLED.*\n.*20 kg rice, 0\.75 kg sugar/);
  assert.match(change("settle", first, "--line=sugar=0.75", "--line=rice=19.5").text, /^SETTLED: .*19\.5 kg rice/);
  assert.match(change("correct", second).text, /^UNDONE: 2\.5 kg wheat, 0\.25 kg sugar given back/);

  await press("Reload");
  await says("denials", /Deciding limit: Sugar · each month, with 0\.25\skg of 1\skg left/);
  await says("sales", "Rice 19.5 kg + Sugar 0.75 kg");
  await says("sales", "exception: Fingerprint not recognised");
  await says("limits", "15.5 kg of 35 kg left");
  await page.setViewportSize({ width: 320, height: 900 });
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "it scrolls sideways");
  await page.setViewportSize({ width: 1280, height: 1000 });
});

test("a report of erased days names the first complete day, and does not say that nothing happened", async () => {
  await show("Oversight");
  await section("oversight").getByLabel("First day").fill("2020-01-01");
  await section("oversight").getByRole("button", { name: "Show", exact: true }).click();
  await says("oversight", "the first day that is still complete is");
  assert.equal(await section("oversight").locator("[role=status]").textContent(), "");
});

test("the report has exact quantities in its charts, and the CSV file of the command", async () => {
  const command = ["admin", "report", "daily", "--from=2026-03-14", ...GRAIN];
  await until(() => /wheat 2\.5 \(2\.5 returned\)/.test(run(...command).text), "the report lacks the correction");
  await show("Reports");
  await says("by-day-amounts-0", "Rice: 19.5 kg");
  await says("by-day-refusals", "Over the limit or not entitled: 1");
  await says("by-day-exceptions", "Fingerprint not recognised: 1");
  await says("regions", "0.75 kg");
  assert.deepEqual(await barriers(page), []);
  const [file] = await Promise.all([page.waitForEvent("download"), press("Save as CSV")]);
  const csv = readFileSync(await file.path(), "utf8");
  assert.equal(csv, `\ufeff${run(...command, "--format=csv").text}`);
  const [names, values] = csv.split("\n").map((line) => line.split(","));
  const columns = ["sold_rice", "returned_rice", "sold_sugar", "exception_no-fingerprint"];
  assert.deepEqual(
    columns.map((name) => values[names.indexOf(name)]),
    ["20", "0.5", "1", "1"],
  );
  const [workbook] = await Promise.all([page.waitForEvent("download"), press("Save as a workbook")]);
  assert.match(tableOf(readFileSync(await workbook.path())), /<t>sold_rice<\/t>.*<v>0\.5<\/v>/);

  await choose("mask");
  await says("by-day-sales", "Online: 1");
  await page.getByLabel("First day").fill("2026-03-21");
  await press("Show");
  await says("reports", "must not be before the first");
});

test("a rule is checked by line, tried on a basket, run in shadow, and approved by a second operator", async () => {
  await show("Rules");
  await choose("in-ration-card");
  await until(async () => (await page.locator("#yaml").inputValue()).includes("in-ration-card"), "the text is not loaded");
  await says("effects", "the cluster has this program");
  const editor = page.locator("#yaml");
  const text = await editor.inputValue();
  const [upToNext, indent] = /^[\s\S]*^rules:\n( *)-.*\n(?:[ -].*\n)*/m.exec(text);
  const withRule = (rule) => editor.fill(`${upToNext}${indent}- {id: more, ${rule}}\n${text.slice(upToNext.length)}`);
  const allow = "largest_sale: 500, allow: [{of: [rice, wheat], amount: 35, per: month}, {of: [sugar], amount: 2, per: month}]";
  await withRule("limt: 1");
  await page.getByRole("button", { name: `line ${upToNext.split("\n").length}` }).waitFor();
  await withRule(`from: 2026-03-20T00:00, ${allow}`);
  await says("effects", "+ rule more");

  await page.getByRole("combobox", { name: "Class" }).selectOption("aay");
  await press("Add a product");
  const further = page.getByRole("group", { name: "Product 2" });
  await further.getByRole("combobox").selectOption("sugar");
  await further.getByLabel("Quantity").fill("1.5");
  await page.locator(".side.alarm", { hasText: "In force" }).getByText("more than was left").waitFor();
  await page.locator(".side.fine", { hasText: "As edited" }).waitFor();
  assert.deepEqual(await barriers(page), []);

  await press("Run in shadow");
  await confirm("in-ration-card");
  await page.locator("dialog").getByText("has version 2").waitFor();
  await press("Close", page.locator("dialog"));
  const wouldGrant = section("shadow").getByRole("row", { name: "more" }).getByRole("cell").last();
  await until(async () => {
    assert.equal(run("sell", HOUSEHOLD, ...GRAIN, "--line=sugar=1").status, 3);
    await press("Reload");
    return Number(await wouldGrant.textContent()) > 0;
  }, "the shadow rule has counted nothing");

  quorate("admin", "program", "approval", "require");
  await withRule(`from: 2026-04-01T00:00, ${allow}`);
  await says("effects", "2026-04-01");
  await press("Propose");
  await confirm("in-ration-card");
  await page.locator("dialog").getByText("until another operator approves").waitFor();
  await press("Close", page.locator("dialog"));
  await says("approval", "another operator must approve it");
  assert.equal(await page.getByRole("button", { name: "Approve" }).count(), 0);
  const state = () => quorate("admin", "program", "show", "in-ration-card").rules.find(({ id }) => id === "more").state;
  assert.equal(state(), "RULE_STATE_SHADOW");

  const second = await consoleOf("rule-maker");
  await show("Rules", second);
  await press("Approve", second);
  await second
    .locator("dialog")
    .getByText(/From 2026-04-01 00:00.*sugar/)
    .first()
    .waitFor();
  await confirm(`change-${quorate("admin", "program", "changes").changes[0].number}`, second);
  await says("effects", "the cluster has this program");
  assert.equal(state(), "RULE_STATE_ACTIVE");
  await second.close();
});

/** The reason or the message with which a call of the page fails. */
const refusal = (on, method, request) =>
  on.evaluate(
    async (asked) => (await import("/calls.js")).call(...asked).catch((error) => error.reason ?? error.message),
    [method, request],
  );

test("a registrar sees the row but no sales, reports or rules, and a read-only console corrects nothing", async () => {
  const registrar = await consoleOf("registrar");
  await lookUp("lk-fuel-2026", plate, registrar);
  await says("limits", "2.655 L", registrar);
  assert.deepEqual(await registrar.getByRole("navigation").getByRole("link").allTextContents(), ["Cluster", "Help desk"]);
  assert.equal(await section("sales", registrar).count(), 0);
  await registrar.evaluate(() => location.assign("#reports"));
  await registrar.getByText("needs one of these roles: auditor, rule-maker").waitFor();
  const holder = { program: "lk-fuel-2026", scheme: "LK-PLATE", number: plate, with_sales: true };
  assert.equal(await refusal(registrar, "holder", holder), "ROLE_REQUIRED");
  assert.equal(await refusal(registrar, "report", { program: "mask" }), "ROLE_REQUIRED");
  assert.equal(await refusal(registrar, "PutProgram", {}), "ROLE_REQUIRED");
  await registrar.close();

  const reader = await openConsole([]);
  await lookUp("lk-fuel-2026", plate, reader);
  await says("sales", "Diesel 12.345 L", reader);
  assert.equal(await reader.getByRole("button", { name: /Undo|Correct|Block/ }).count(), 0);
  assert.match(await refusal(reader, "BlockCards", {}), /changes nothing/);
  await reader.close();
});

test("the audit log has every look-up and correction with its operator and case, and no ID", () => {
  const entries = quorate("admin", "audit", "list");
  const lines = entries.map(({ operator, action, subject }) => `${operator} ${action} ${subject}`).join("\n");
  for (const entry of [
    /^the-registrar get-holder/m,
    /list-citizen-sales/,
    /correct-sale .*wrong person/,
    /set-register-row .*class car.*case F-1: the holder called/,
    /set-hold .*on hold: case F-0/,
    /settle-sale .*case F-2/,
    /block-cards .*case F-3/,
    /review-large-sale .*M-1/,
    /report-daily/,
    /^the-registrar refused report-daily/m,
    /put-program .*in-ration-card/,
    /^the-rule-maker approve-change/m,
  ]) {
    assert.match(lines, entry);
  }
  assert.ok(![PERSON.slice(-7), HOUSEHOLD, plate, card].some((id) => lines.includes(id)));
});

test("a limit is shown in the unit that its products share, unless one has a weight", async () => {
  const units = await page.evaluate(async () => {
    const { unitOf } = await import("/programs.js");
    const products = [
      { id: "rice", unit: "kg" },
      { id: "oil", unit: "L" },
      { id: "sack", unit: "sack", weight: "5" },
    ];
    return [["rice"], ["sack"], ["rice", "oil"], []].map((ids) => unitOf({ unit: "points", products, languages: [] }, ids));
  });
  assert.deepEqual(units, ["kg", "points", "points", "points"]);
});
