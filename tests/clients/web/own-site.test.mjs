// A household comes to a shop that is not its own: what the clerk and the help desk see. It starts a demo of its own.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { launch, quorate, startConsole, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";
import { enrol, scan } from "./till.mjs";

const PROGRAM = `{id: rice, time_zone: Asia/Dhaka, id_schemes: [{name: BOOK, shapes: ["9{8}"]}], unit: kg, classes: [poor],
  exceptions: [{ground: shop-closed}],
  rules: [{id: a, from: "2026-01-01T00:00", largest_sale: 5, allow: [{for: [poor], amount: 5, per: month}],
    own_site: {except_grounds: [shop-closed]}}]}`;
/** Both are invented. */
const [REFUSED, EXCUSED] = ["90000001", "90000002"];

const files = mkdtempSync(join(tmpdir(), "quorate-own-site-"));
writeFileSync(join(files, "rice.yaml"), PROGRAM);
const demo = startDemo(["--program", join(files, "rice.yaml"), "--shards=1", "--clock=2026-03-20T10:00+06:00"]);
let browser, page, desk, ownSite, tillSite;

before(async () => {
  const { till } = await demo.ready();
  const sites = readFileSync(join(demo.directory, "sites.csv"), "utf8").split("\n").slice(1, 3);
  const [here, there] = sites.map((line) => line.match(/\d{8}/)[0]);
  [tillSite, ownSite] = [here, there];
  writeFileSync(join(files, "register.csv"), `id,class,own_site\n${REFUSED},poor,${there}\n${EXCUSED},poor,${there}\n`);
  quorate("admin", "register", "import", join(files, "register.csv"));
  browser = await launch();
  page = await browser.newPage({ locale: "en-US" });
  page.on("pageerror", (error) => assert.fail(error.message));
  await enrol(page, here, till);
});

after(async () => {
  desk?.child.kill();
  await browser?.close();
  await demo.end();
  rmSync(files, { recursive: true });
});

const says = (text, selector = ".answer") => page.locator(selector, { hasText: text }).first().waitFor();

test("the clerk is told of the denial but not of the shop, and can state an exception", async () => {
  await scan(page, EXCUSED);
  await says("must buy at their own shop", ".answer.bad");
  await says("The help desk can tell them");
  assert.ok(!(await page.locator("body").innerText()).includes(ownSite));
  await page.getByLabel("Exception").selectOption("shop-closed");
  await page.locator(".answer.good .sell").click();
  await says("sold");
});

test("without a connection, the till remembers why the ledger has denied the holder", async () => {
  await scan(page, REFUSED);
  await says("must buy at their own shop", ".answer.bad");
  await page.keyboard.press("Escape");
  await page.context().setOffline(true);
  await scan(page, REFUSED);
  await says("must buy at their own shop", ".answer.doubt");
});

test("the help desk sees the shop and its status, and the plan for closing a shop names the loss", async () => {
  desk = await startConsole();
  const screen = await browser.newPage({ locale: "en-US" });
  await screen.goto(desk.address);
  await screen.getByRole("link", { name: "Help desk" }).click();
  await screen.locator("#holder").fill(REFUSED);
  await screen.getByRole("button", { name: "Look up" }).first().click();
  await screen.locator("section[aria-labelledby=may-buy] dd", { hasText: ownSite }).waitFor();

  quorate("admin", "sites", "close", ownSite, "--strand-holders");
  // The gateway learns of it a moment later.
  await until(() => quorate("admin", "history", REFUSED).own_site_status === "closed", "the shop is not shown as closed");
  await screen.locator("#holder").fill(REFUSED);
  await screen.getByRole("button", { name: "Look up" }).first().click();
  await screen.getByText("Their own site is closed.").waitFor();

  await screen.goto(new URL("/", desk.address).href);
  await screen.getByRole("searchbox").fill(tillSite);
  await screen.keyboard.press("Enter");
  await screen.getByRole("button", { name: `Close: ${tillSite}` }).click();
  await screen.locator("dialog .plan li", { hasText: "In rice, holders whose own site it is" }).waitFor();
});
