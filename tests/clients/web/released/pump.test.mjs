// A till that a release has left with waiting slips of two programs and an open grant, after the gateway was upgraded.
// `tests/released/stored` runs this on a fixture, and then compares the ledger with that of the release.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { launch, quorate, until } from "../browser.mjs";
import { openReleased, released, upgrade } from "./opened.mjs";
import { authorise, choose, customers, handOver, plates, reconnect, shiftsShown, shown } from "./scene.mjs";

const browser = await launch();
after(() => browser.close());

const litres = (plate) =>
  quorate("history", plate, "--program=fuel")
    .purchases.map(({ lines }) => lines[0].quantity)
    .sort();

test("today's page settles the open grant of the release, and hands in its slips", async () => {
  const { line, page } = await openReleased(browser);
  await upgrade(page, line);
  assert.deepEqual(await shown(page), released.shown);
  // Tills have shifts from format 5 on.
  if (released.shifts) assert.deepEqual(await shiftsShown(page), released.shifts);
  assert.deepEqual([litres(plates.granted), litres(plates.onSlip)], [["15"], []]);

  await choose(page, "Petrol");
  await page.locator(".grants li button").click();
  await handOver(page, "7.5");
  await authorise(page, plates.onSlip, "paper");
  await handOver(page, "1.5");

  await reconnect(page, line);
  await until(() => litres(plates.granted)[0] === "7.5", "the grant was not settled");
  assert.deepEqual(litres(plates.onSlip), ["1.5", "3.25"], "the stored slip, and one that the stored keys have signed");
  assert.equal(quorate("history", customers.waiting).purchases.length, 1);
  await page.context().close();
});
