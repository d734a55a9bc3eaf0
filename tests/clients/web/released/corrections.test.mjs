// A till that a release has left with a settlement and a void that the ledger has acknowledged, once the cluster may have lost
// them. `tests/released/stored` runs this on a fixture.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { launch, quorate, until } from "../browser.mjs";
import { openReleased, upgrade } from "./opened.mjs";
import { plates, reconnect } from "./scene.mjs";

const browser = await launch();
after(() => browser.close());

test("today's page sends the corrections of the release again", async () => {
  const { line, page } = await openReleased(browser);
  await upgrade(page, line);
  const journal = await page.evaluateHandle(() => import("/journal.js"));
  const inDoubt = () => journal.evaluate(async (it) => (await it.correctionsInDoubt()).length);
  // Under another history, the till would mark them once more after its login, and then wait for a minute.
  await journal.evaluate(async (it) => it.noteHistory(await it.fact("history")));
  assert.equal(await inDoubt(), 2);

  await reconnect(page, line);
  const isSent = async () => {
    await page.evaluate(() => dispatchEvent(new Event("online")));
    return (await inDoubt()) === 0;
  };
  await until(isSent, "the corrections were not sent again", 500);
  const problems = await page.evaluate(async () => {
    const { till } = await import("/store.js");
    return till.value.books.sales.flatMap((sale) => sale.problem ?? []);
  });
  assert.deepEqual(problems, []);
  const { purchases } = quorate("history", plates.settled, "--program=fuel");
  assert.equal(purchases.length, 1);
  assert.equal(purchases[0].lines[0].quantity, "4.5");
  await page.context().close();
});
