// A till that a release has left with waiting slips, after the gateway was upgraded. `tests/released/stored` runs this on a
// fixture, and then compares the ledger with that of the release.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { launch, quorate } from "../browser.mjs";
import { sell, show } from "../till.mjs";
import { openReleased, released, upgrade } from "./opened.mjs";
import { customers, receive, reconnect, shown, slipsFile, unansweredDelivery } from "./scene.mjs";

const browser = await launch();
after(() => browser.close());

async function isDenied(page, number) {
  // A busy machine may answer too late, and then the till offers a slip.
  const answer = page.locator(".answer:is(.good, .bad, .paper)");
  for (let tries = 0; tries === 0 || (tries < 20 && (await page.locator(".answer.paper").isVisible())); tries += 1) {
    await page.keyboard.press("Escape");
    await answer.waitFor({ state: "detached" });
    await show(page, number);
    await answer.waitFor();
  }
  assert.ok(await page.locator(".answer.bad .purchases li").first().isVisible(), await answer.innerText());
}

test("today's page goes on with the storage of the release", async () => {
  const { line, page } = await openReleased(browser);
  await upgrade(page, line);
  assert.deepEqual(await shown(page), released.shown);

  await show(page, customers.waiting);
  await page.locator(".answer.paper .sell").waitFor();
  assert.match(await page.locator(".answer").innerText(), /(Has bought here|이미 구매): 2/, "it knows a customer of today again");
  await page.keyboard.press("Escape");
  // The customer has no ticket: the release left the held units as they were.
  await page.keyboard.press("Shift+F7");
  await sell(page, customers.new, "paper");

  await reconnect(page, line);
  const units = quorate("history", customers.new).purchases.map(({ quantity }) => quantity);
  assert.deepEqual(units, [2], "the stored keys have encrypted and signed a new slip");
  for (const number of [customers.served, customers.settled, customers.waiting]) await isDenied(page, number);
  await receive(page, unansweredDelivery);
  await page.locator(".files input").setInputFiles(slipsFile);
  await page.locator(".note", { hasText: /All slips are handed in|모두 제출/ }).waitFor();
  for (const number of customers.inFile) await isDenied(page, number);
  await page.context().close();
});

test("the page of the release sends the same again, and nothing counts twice", async () => {
  const { line, page } = await openReleased(browser);
  await reconnect(page, line);
  await isDenied(page, customers.waiting);
  // It says that the delivery was recorded before.
  await Promise.all([page.waitForEvent("dialog"), receive(page, unansweredDelivery)]);
  assert.equal(quorate("history", customers.waiting).purchases.length, 1);
  await page.context().close();
});
