// The console's editor, as a policy officer uses it on Sri Lanka's fuel. Later tests build on earlier ones.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { barriers, launch, quorate, startConsole, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";

const PROGRAM = "lk-fuel-2026";

const demo = startDemo(["--program", PROGRAM, "--shards=1", "--clock=2026-03-20T10:00+05:30"]);
let browser;
let started;
let page;

before(async () => {
  [browser] = await Promise.all([launch(), demo.ready()]);
  started = await startConsole();
  page = await browser.newPage({ locale: "en-US", viewport: { width: 1280, height: 800 } });
  page.on("pageerror", (error) => assert.fail(error.message));
  await page.goto(started.address);
  await page.getByRole("link", { name: "Rules" }).click();
});
after(async () => {
  started?.child.kill();
  await browser?.close();
  await demo.end();
});

const button = (name) => page.getByRole("button", { name, exact: true });
const effects = () => page.locator("section[aria-labelledby=effects]");
const says = (text) => effects().getByText(text).first().waitFor();
const row = (hasText) => page.locator("table.effect tbody tr", { hasText }).first();

/** The litres that a car may take in the week of this local time. */
const litresAt = (at) =>
  quorate("admin", "program", "explain", "--program", PROGRAM, "--at", at, "--class=car").clause.match(/of (\d+) L/)[1];

/** Changes the cars' amount in the last rule. */
async function change(litres) {
  await says("the cluster has this program");
  const editor = page.locator("#yaml");
  await editor.fill((await editor.inputValue()).replace(/^(.*amount: )15\b/s, (_, start) => start + litres));
}

/** Applies the text, after the dialog has named this effect. */
async function apply(effect, version) {
  const dialog = page.locator("dialog");
  await button("Apply").click();
  await dialog.getByText(effect).first().waitFor();
  await dialog.locator("input").fill(PROGRAM);
  await button("Go on").click();
  await dialog.getByText(`has version ${version}`).waitFor();
  await button("Close").click();
}

test("the editor opens with the rule in force in view", async () => {
  await says("the cluster has this program");
  const lines = (await page.locator("#yaml").inputValue()).split("\n");
  const index = lines.findLastIndex((line) => line.includes("amount: 15"));
  assert.ok(index > 30, "the rules would be in view anyway");
  const [box, line] = [
    await page.locator(".editor").boundingBox(),
    await page.locator(".editor > div > div").nth(index).boundingBox(),
  ];
  assert.ok(line.y >= box.y && line.y + line.height <= Math.min(box.y + box.height, 800), JSON.stringify([box, line]));
  assert.ok(await button("Previous version").isDisabled());
});

test("a change of a rule that has ended points to the rule in force", async () => {
  const editor = page.locator("#yaml");
  const text = await editor.inputValue();
  await editor.fill(text.replace("amount: 15", "amount: 20"));
  await says("No decision changes");
  await says(`The rule in force begins at line ${text.split("\n").indexOf("- id: odd-even") + 1}.`);
  await editor.fill(text);
});

test("a change of the rule in force is explained before the confirmation, and can take effect at once", async () => {
  await change(200);
  await row(/At once.*car and three-wheeler.*gains.*15 L a calendar week.*200 L a calendar week/s).waitFor();
  await says("The rule odd-even is in force");
  await says("decisions change at once");
  assert.ok(await button("Apply").isDisabled());
  assert.doesNotMatch(await effects().textContent(), /--now/);
  assert.deepEqual(await barriers(page), []);

  await page.getByLabel("take effect at once").check();
  await apply("→ 200 L a calendar week", 2);
  assert.equal(litresAt("2026-03-20T11:00"), "200");
});

test("the previous version takes the typing error back", async () => {
  await says("the cluster has this program");
  await button("Previous version").click();
  await says("goes back to the rules of version 1");
  await row(/At once.*loses.*200 L a calendar week.*15 L a calendar week/s).waitFor();
  await page.getByLabel("take effect at once").check();
  await apply("→ 15 L a calendar week", 3);
  assert.equal(litresAt("2026-03-20T11:00"), "15");
});

test("a change of the rule in force can start later, as a new rule", async () => {
  await change(20);
  const start = page.getByLabel("Start of the new rule");
  assert.equal(await start.inputValue(), "2026-03-21T00:00");
  await start.fill("2026-03-01T00:00");
  await button("Start it later").click();
  await says("choose a later time");
  await start.fill("2026-03-21T06:00");
  await button("Start it later").click();
  await row(/From 2026-03-21 06:00.*gains.*15 L a calendar week.*20 L a calendar week/s).waitFor();
  await until(async () => !(await effects().textContent()).includes("decisions change at once"), "it still warns");
  await apply("From 2026-03-21 06:00", 4);
  assert.deepEqual(["2026-03-21T05:59", "2026-03-21T06:00"].map(litresAt), ["15", "20"]);
});

test("a rule that ties holders to their shop is tried on an example, and applied whole", async () => {
  await says("the cluster has this program");
  const { version } = quorate("admin", "program", "show", PROGRAM);
  const editor = page.locator("#yaml");
  const text = await editor.inputValue();
  const indent = text.match(/^( *)- id: .*\n +from:/m)[1];
  const rule = "{id: tied, from: 2026-12-01T00:00, largest_sale: 20, allow: [{amount: 20, per: week}], own_site: required}";
  await editor.fill(`${text.trimEnd()}\n${indent}- ${rule}\n`);
  await row("at another site than their own").waitFor();
  const example = page.locator("li.example").first();
  await example.locator("input[type=datetime-local]").fill("2026-12-02T10:00");
  await example.locator("select", { hasText: "Another one" }).selectOption("other");
  await example.getByText("The holder had to buy at their own shop.").waitFor();
  await apply("at another site than their own", version + 1);
  assert.equal(quorate("admin", "program", "show", PROGRAM).supplement.rules[0].rule, "tied");
});

test("a shorter period is applied only after its loss is accepted", async () => {
  await says("the cluster has this program");
  const editor = page.locator("#yaml");
  await editor.fill(`erase_after_days: 69\n${(await editor.inputValue()).replace(/^erase_after_days:.*\n/m, "")}`);
  const box = page.getByLabel(/Accept this: .*erased for good/);
  await box.waitFor();
  assert.ok(await button("Apply").isDisabled());
  await box.check();
  await apply("erased for good", quorate("admin", "program", "show", PROGRAM).version + 1);
});
