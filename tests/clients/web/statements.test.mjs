// Statements in the console and in the till, at two filling stations of a demo. Later tests build on earlier ones.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { barriers, launch, quorate, startConsole, until } from "./browser.mjs";
import { editAnswers, tableOf } from "./console.mjs";
import { startDemo } from "./demo.mjs";
import { cardsOf, FUEL_MORNING, PHONE, STATION } from "./forecourt.mjs";
import { enrol, scan, submit } from "./till.mjs";

const OTHER_STATION = "11000002";

const demo = startDemo(FUEL_MORNING);
const consoles = [];
let browser;
let pages;
let till;
let office;

const petrol = () => quorate("admin", "report", "sites").filter((line) => line.product === "petrol");
const lineOf = (site) => petrol().find((line) => line.site_code === site);

async function open(options) {
  const page = await browser.newPage(options);
  page.on("pageerror", (error) => assert.fail(error.message));
  return page;
}

async function consoleOf(role, locale = "en-US") {
  const { dir } = quorate("pki", "--dir", demo.directory, "issue", "operator", `the-${role}`, "--roles", role);
  const started = await startConsole(["--context", join(dir, "context.toml")]);
  consoles.push(started.child);
  const page = await open({ locale, viewport: { width: 1280, height: 1000 } });
  await page.goto(`${started.address}#statements`);
  return page;
}

before(async () => {
  [browser, pages] = await Promise.all([launch(), demo.ready()]);
  // One station sells 12.5 L online and 7.25 L on paper on the wrong day, and counts 3 L too few.
  const { today, tomorrow } = cardsOf(demo);
  quorate("sell", today("car").card, "--qty", "12.5");
  const list = join(demo.directory, "paper.csv");
  writeFileSync(list, `date,time,id,quantity\n2026-04-07,07:30,${tomorrow("car").id},7.25\n`);
  quorate("terminal", "upload", list, "--product", "petrol");
  quorate("stock", "adjust", "-3", "--reason", "counted");
  await until(() => lineOf(STATION).sold === "19.75", "the sales do not reach the stock");
  // The other receives 100.5 L, and counts 40 L too many.
  till = await open(PHONE);
  await enrol(till, OTHER_STATION, pages.till);
  const { closing, received } = lineOf(OTHER_STATION);
  await submit(till, "F6", "100.5");
  await until(() => lineOf(OTHER_STATION).received !== received, "the goods do not arrive");
  await submit(till, "Shift+F6", String(Number(closing) + 140.5));
  await until(() => lineOf(OTHER_STATION).variance === "40", "the count does not arrive");
});
after(async () => {
  for (const child of consoles) child.kill();
  await browser?.close();
  await demo.end();
});

const plain = (text) =>
  text
    .replace(/\s+/g, " ")
    .replace(/[,\u200e]/g, "")
    .trim();
const section = (id, on = office) => on.locator(`section[aria-labelledby=${id}]`);

/** The cells of each row of a section's table. */
async function rowsOf(id) {
  await section(id).locator("tbody tr").first().waitFor();
  const rows = await section(id)
    .locator("tbody tr")
    .evaluateAll((all) => all.map((row) => [...row.cells].map((it) => it.textContent)));
  return rows.map((row) => row.map(plain));
}

/** Every quantity of these tests is a multiple of a quarter, so sums of numbers are exact. */
const sum = (lines, name) => lines.reduce((all, line) => all + Number(line[name]), 0);

test("the console sums up the statements of the command, and saves the same file", async () => {
  office = await consoleOf("auditor");
  const [opening, received, closing] = ["opening", "received", "closing"].map((name) => sum(petrol(), name));
  const figures = [opening, received, 37, 37, 19.75, 7.25, 7.25, 0, 0, closing, 19.75, 0, 0];
  assert.deepEqual(await rowsOf("total"), [["Petrol", ...figures.map((it) => `${it} L`)]]);
  await section("total").getByText("can still change").waitFor();
  assert.deepEqual(await barriers(office), []);

  const [file] = await Promise.all([
    office.waitForEvent("download"),
    office.getByRole("button", { name: "Save as CSV" }).click(),
  ]);
  const command = ["admin", "report", "sites", "--from=2026-04-01", "--to=2026-04-07", "--format=csv"];
  assert.equal(
    readFileSync(await file.path(), "utf8"),
    `\ufeff${execFileSync(process.env.QUORATE, command, { encoding: "utf8" })}`,
  );
});

test("the console offers the workbook of the command first", async () => {
  const first = section("statements").getByRole("button", { name: /^Save/ }).first();
  const [file] = await Promise.all([office.waitForEvent("download"), first.click()]);
  assert.match(file.suggestedFilename(), /^statements_.*_2026-04-01_2026-04-07\.xlsx$/);
  const command = ["admin", "report", "sites", "--from=2026-04-01", "--to=2026-04-07", "--format=xlsx"];
  assert.equal(tableOf(readFileSync(await file.path())), tableOf(execFileSync(process.env.QUORATE, command)));
});

test("shops are ranked by irregular sales and by variance, and each opens by day", async () => {
  const coded = (rows) => rows.map(([shop, ...cells]) => [shop.match(/\d{8}/)[0], ...cells]);
  assert.deepEqual(coded(await rowsOf("irregular")), [[STATION, "7.25 L", "36.7%"]]);
  assert.deepEqual(coded(await rowsOf("variance")), [
    [OTHER_STATION, "40 L", "no sales"],
    [STATION, "-3 L", "-15.2%"],
  ]);
  await section("irregular").getByRole("button").click();
  const [day, , , adjusted, , sold] = (await rowsOf("one-shop")).at(-1);
  assert.deepEqual([day, adjusted, sold], ["Apr 7 2026 (not final)", "-3 L", "19.75 L"]);
  assert.deepEqual(await barriers(office), []);

  await office.getByLabel("Code of the shop").fill("99999999");
  await office.keyboard.press("Enter");
  await section("one-shop").getByText("no such site").waitFor();
  assert.equal(await section("one-shop").locator("table").count(), 0);
});

test("a region's stock lasts as long as its sales of the period say", async () => {
  const { region } = lineOf(STATION);
  const ofRegion = petrol().filter((line) => line.region === region);
  const onHand = sum(ofRegion, "closing");
  const [, days, shown, perDay] = (await rowsOf("supply")).find(([name]) => name === region);
  // Six days and eight hours have passed.
  assert.deepEqual([shown, perDay], [`${onHand} L`, "3.1 L"]);
  assert.ok(Math.abs(Number(days) / (onHand / (19.75 / (6 + 1 / 3))) - 1) < 0.01, days);
});

test("the console shows another product, and says why a period has nothing", async () => {
  await office.getByRole("combobox", { name: "Product" }).selectOption("diesel");
  await section("irregular").getByText("No shop has any.").waitFor();
  for (const [first, last, text] of [
    ["2026-03-01", "2026-03-31", "nothing moved"],
    ["2026-04-02", "2026-04-01", "must not be after the last"],
  ]) {
    await office.getByLabel("First day").fill(first);
    await office.getByLabel("Last day").fill(last);
    await office.getByRole("button", { name: "Show", exact: true }).click();
    await section("statements").getByText(text).waitFor();
    assert.equal(await section("total").count(), 0);
  }
});

test("only an auditor reads statements", async () => {
  const page = await consoleOf("rule-maker");
  await page.getByText("needs one of these roles: auditor").waitFor();
  const reasons = await page.evaluate(async (site_code) => {
    const { call } = await import("/calls.js");
    const calls = [call("statements"), call("site-statement", { site_code })];
    return Promise.all(calls.map((one) => one.catch((error) => error.reason)));
  }, STATION);
  assert.deepEqual(reasons, ["ROLE_REQUIRED", "ROLE_REQUIRED"]);
  await page.close();
});

const sheet = async () => plain(await till.locator(".statement").textContent());

test("a till shows and prints the statement of its own site, for a day and for a month", async () => {
  const { received, closing } = lineOf(OTHER_STATION);
  const figures = `Received${received} LAdjusted40 Lof which by counts40 LSold0 LReturned0 LClosing stock${closing} LHanded over0 L`;
  await till.getByRole("button", { name: "Menu" }).click();
  await till.getByRole("button", { name: "Statement" }).click();
  assert.match(await sheet(), new RegExp(`Apr 7 2026.*can still change.*Petrol.*${figures}`));
  assert.deepEqual(await barriers(till), []);
  assert.equal(await till.evaluate(() => document.documentElement.scrollWidth), PHONE.viewport.width);

  await till.getByLabel("Period").selectOption({ label: "April 2026" });
  assert.match(await sheet(), new RegExp(`April 2026.*Petrol.*${figures}`));
  await till.evaluate(() => {
    window.print = () => document.body.setAttribute("data-printed", "");
  });
  await till.keyboard.press("F10");
  await till.locator("[data-printed]").waitFor();

  // The oldest month is among the days that the ledger keeps.
  await till.getByLabel("Period").selectOption({ label: "April 2025" });
  assert.match(await sheet(), /April 2025.*nothing moved/);
});

test("without an answer a till shows no old figures, and the next customer ends the statement", async () => {
  await till.route("**/GetStatement", (route) => route.abort());
  await till.getByLabel("Period").selectOption({ label: "April 2026" });
  await till.getByText("The statement could not be read. No answer.").waitFor();
  assert.equal(await till.locator(".statement").count(), 0);
  await till.unroute("**/GetStatement");
  await till.keyboard.press("Shift+F3");
  assert.match(await sheet(), /April 2026.*Petrol/);

  await scan(till, cardsOf(demo).today("van").card);
  await till.locator(".answer.good").waitFor();
  assert.equal(await till.locator(".statement").count(), 0);
});

test("an unsettled sale is in the console's figures, in the shop's list, and on the till's statement", async () => {
  const sale = quorate("sell", cardsOf(demo).today("van").card, "--qty", "10", "--or-less").request_id;
  await until(() => lineOf(STATION).unsettled === "10", "the sale does not reach the stock");
  await office.reload();
  assert.deepEqual((await rowsOf("total"))[0].slice(-3), ["19.75 L", "10 L", "10 L"]);
  await section("irregular").getByRole("button").click();
  assert.deepEqual(
    (await rowsOf("unsettled")).map((row) => row.slice(1)),
    [["Petrol 10 L", sale]],
  );
  assert.deepEqual(await barriers(office), []);

  await till.close();
  till = await open(PHONE);
  await enrol(till, STATION, pages.till);
  await till.getByRole("button", { name: "Menu" }).click();
  await till.getByRole("button", { name: "Statement" }).click();
  assert.match(await sheet(), /Handed over19\.75 LNot yet settled10 L/);
});

test("rare figures and their notices appear if there are any, and those that a gateway lacks do not", async () => {
  await editAnswers(office, "statements", ({ products: { petrol: summary } }) => {
    summary.recheck_from = "2026-04-03";
    Object.assign(summary.total, { unsettled: undefined, unsettled_closing: "", lost: "-0.5", unattributed: "2" });
  });
  await office.getByRole("button", { name: "Show", exact: true }).click();
  for (const text of ["from Apr 3, 2026 on may have changed", "Pay for them only once"])
    await section("total").getByText(text).waitFor();
  const heads = await section("total").locator("thead th").allTextContents();
  assert.deepEqual(heads.slice(-3), ["Handed over", "Lost from records", "Program unknown"]);
  assert.deepEqual((await rowsOf("total"))[0].slice(-2), ["-0.5 L", "2 L"]);
  await office.unrouteAll({ behavior: "wait" });
});

test("the statements of a removed program can be chosen, also when no other program is left", async () => {
  const file = join(demo.directory, "boats.yaml");
  const boats = `{id: boats, time_zone: Asia/Colombo, id_schemes: [{name: HULL, shapes: ["A{3}9{4}"]}], unit: L, decimals: 3,
    products: [{id: kerosene, name: Kerosene}],
    rules: [{id: a, from: "2026-01-01T00:00", largest_sale: 50, allow: [{amount: 50, per: week}]}, {id: end, from: "2026-02-01T00:00", closed: true}]}`;
  writeFileSync(file, boats);
  quorate("admin", "program", "apply", file, "--now");
  quorate("stock", "receive", "2.5", "--program=boats");
  quorate("admin", "program", "remove", "boats", "--yes");
  await office.reload();
  await office.getByRole("combobox", { name: "Program" }).selectOption({ label: "boats (removed)" });
  await section("total").getByText("kerosene").waitFor();

  await editAnswers(office, "programs", (answer) => Object.assign(answer, { programs: [], default_program: "" }));
  await office.reload();
  assert.deepEqual((await rowsOf("total"))[0].slice(0, 3), ["kerosene", "0 L", "2.5 L"]);
  assert.equal(await office.getByText("no program yet").count(), 0);
  await office.unrouteAll({ behavior: "wait" });
});
