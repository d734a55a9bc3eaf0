// What a till does with its settled slips, without a browser or a cluster: node tests/clients/web/kept.test.mjs

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

/** `make test` runs a copy of this folder. */
const repository = process.env.QUORATE_REPOSITORY ?? join(import.meta.dirname, "../../..");
const { afterUpload, expired, expiredCorrections, inDoubt, isVoid, keptCorrection, undoneAmong } = await import(
  join(repository, "gateway/web/till/kept.js")
);

const DAY_MS = 86_400_000;
const [ACCEPTED, DUPLICATE, OVER_QUOTA, REJECTED, NOT_DECIDED, UNCONFIRMED] = [1, 2, 3, 4, 5, 6];
const slip = (sequence, more) => ({ sequence, requestId: `sale-${sequence}`, soldAt: { seconds: 0, nanos: 0 }, ...more });
const resends = (slips) => slips.map(({ sequence, resend }) => [sequence, resend]);

test("accepted slips are sent again, and of undone ones only the void", () => {
  const outcomes = [ACCEPTED, UNCONFIRMED, REJECTED, undefined, ACCEPTED, ACCEPTED, ACCEPTED];
  const slips = outcomes.map((outcome, at) => slip(at + 1, { outcome }));
  const sales = [{ isUndone: true }, { undoId: "void" }, { isRefused: true }].map((it, at) => ({
    ...it,
    requestId: `sale-${at + 5}`,
  }));
  const voids = [5, 6, 7].map((sequence) => [sequence, "void"]);
  assert.deepEqual(resends(inDoubt(slips, sales)), [[1, "slip"], [2, "slip"], ...voids]);
  assert.deepEqual(resends(inDoubt(undoneAmong(slips, sales), [])), voids, "also when the sales are forgotten");
  assert.deepEqual(inDoubt([slip(5, { outcome: ACCEPTED, resend: "slip" })], sales), [], "a void does not overtake an upload");
});

test("the clerk is told what the ledger had lost, and what it refuses", () => {
  const after = (first, outcome, rejection = 0, more = {}) => {
    const { slip: kept, news } = afterUpload(slip(1, { outcome: first, resend: "slip", ...more }), { outcome, rejection });
    return [kept.outcome, kept.resend, news];
  };
  assert.deepEqual(after(OVER_QUOTA, DUPLICATE), [OVER_QUOTA, undefined, undefined]);
  assert.deepEqual(after(UNCONFIRMED, UNCONFIRMED), [UNCONFIRMED, undefined, undefined]);
  assert.deepEqual(after(UNCONFIRMED, DUPLICATE), [DUPLICATE, undefined, undefined]);
  assert.deepEqual(after(ACCEPTED, OVER_QUOTA), [OVER_QUOTA, undefined, "recovered"]);
  assert.deepEqual(after(ACCEPTED, ACCEPTED, 0, { isUndone: true }), [ACCEPTED, "void", undefined]);
  assert.deepEqual(after(ACCEPTED, NOT_DECIDED), [ACCEPTED, "slip", undefined]);
  const [tooOld, unreadable, notConfirmed] = [1, 5, 12];
  assert.deepEqual(after(ACCEPTED, REJECTED, unreadable), [ACCEPTED, "slip", undefined]);
  for (const rejection of [tooOld, notConfirmed]) {
    assert.deepEqual(after(UNCONFIRMED, REJECTED, rejection), [REJECTED, undefined, "refused"]);
  }
});

test("an undone sale that the ledger has lost stays undone", () => {
  const [notFound, tooLate, alreadyVoided] = [1, 3, 4].map((refusal) => ({ refusal }));
  const answers = [{ voided: true }, notFound, alreadyVoided, tooLate];
  assert.deepEqual(
    answers.map((answer) => isVoid({ outcome: ACCEPTED }, answer)),
    [true, true, true, false],
  );
  assert.equal(isVoid({ outcome: UNCONFIRMED }, notFound), false);
});

test("settled slips are kept for 35 days, and at most 35,000", () => {
  const slips = [slip(1, { outcome: ACCEPTED }), slip(2)];
  assert.deepEqual(expired(slips, 35 * DAY_MS - 1), []);
  assert.deepEqual(expired(slips, 35 * DAY_MS), [slips[0]]);
  const many = Array.from({ length: 35_000 }, (_, at) => slip(at + 3, { outcome: ACCEPTED }));
  assert.deepEqual(expired([...slips, ...many], 0), [slips[0]]);
});

test("the slips and sales of format 2 are read", () => {
  const { facts, slips, sales } = JSON.parse(readFileSync(join(import.meta.dirname, "till-format-2.json"), "utf8"));
  assert.equal(facts.format, 2);
  assert.deepEqual(resends(slips), [
    [1, "slip"],
    [2, "void"],
  ]);
  const confirmed = slips.map(({ resend: _, ...rest }) => rest);
  assert.deepEqual(inDoubt(confirmed, sales), slips);
  assert.deepEqual(expired(slips, sales[0].soldAtMs + 36 * DAY_MS), slips);
});

test("a correction is kept for two days, or while it is in doubt, and only its sealed ID says who bought", () => {
  const customer = { name: { ending: "secret" }, tag: "secret", mark: "secret", balance: "secret", lateAnswer: "secret" };
  const kept = keptCorrection({ requestId: "sale", soldAtMs: 0, settleId: "settle", sealed: "id", ...customer }, 0);
  assert.deepEqual([kept.sale.settleId, kept.sale.sealed], ["settle", "id"]);
  assert.doesNotMatch(JSON.stringify(kept), /secret/);
  const both = [kept, { ...kept, isInDoubt: true }];
  const over = [1.9, 2, 34, 35].map((days) => expiredCorrections(both, days * DAY_MS));
  assert.deepEqual(over, [[], [kept], [kept], both]);
});
