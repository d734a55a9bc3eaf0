// The till's clock and its offline rule against the vectors that all terminals share: node tests/clients/web/offline-rule.test.mjs

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

/** `make test` runs a copy of this folder. */
const repository = process.env.QUORATE_REPOSITORY ?? join(import.meta.dirname, "../../..");
const [machine, clock, rule, memory, books, ids] = await Promise.all(
  ["machine", "clock", "offline-rule", "memory", "books", "id"].map(
    (name) => import(join(repository, `gateway/web/till/${name}.js`)),
  ),
);

/** `DenialReason` of the contract. */
const REASONS = [null, "OVER_LIMIT", "NOT_YOUR_DAY", "ALREADY_VISITED", "PROGRAM_CLOSED", "SITE_TYPE_NOT_ALLOWED"];
/** `DenialDetail` of the contract. */
const NOT_OWN_SITE = 3;

/** Reads times and reasons as the till gets them from a gateway. */
function asMessage(_, value) {
  if (/^\d{4}-\d\d-\d\dT/.test(value)) return { seconds: Date.parse(value) / 1000, nanos: 0 };
  if (value === "DENIAL_DETAIL_NOT_OWN_SITE") return NOT_OWN_SITE;
  return /^DENIAL_REASON_/.test(value) ? REASONS.indexOf(value.replace("DENIAL_REASON_", "")) : value;
}

const vectors = (name) => JSON.parse(readFileSync(join(repository, `proto/vectors/${name}.json`), "utf8"), asMessage);

test("the ledger's time is that of the shared vectors", () => {
  const { answered_at_ms: answeredAtMs, cases } = vectors("clock");
  assert.ok(cases.length > 0);
  // A browser has no count that is known to include sleep.
  for (const it of cases.filter((it) => !it.is_whole)) {
    const time = clock.ledgerTime({ aheadMs: it.ahead_ms, answeredAtMs }, it.steady_ms, it.machine_ms);
    assert.deepEqual(time, { nowMs: it.now_ms, impossibleMs: it.impossible_ms }, it.note);
  }
});

test("decisions are those of the shared vectors", () => {
  const { id, now, program, periods, verdicts, cases } = vectors("offline-rule");
  const nowMs = clock.msOf(now);
  const reading = ids.read({ scheme: "KR-RRN", number: ids.normalize(id) }, nowMs);
  assert.ok(cases.length > 0);
  for (const { note, period, verdict, sales, lines, orLess = false, exception = "", reason, granted } of cases) {
    const rules = { [program.id]: period ? [periods[period]] : [] };
    const state = { ...machine.INITIAL, nowMs, books: { ...books.UNREAD, site: { programs: [program] }, rules } };
    let remembered = verdict ? memory.withVerdict(memory.NOTHING, verdicts[verdict], () => true) : memory.NOTHING;
    for (const [at, sale] of sales.entries()) {
      remembered = memory.withSale(remembered, `sale-${at}`, {
        soldAtMs: clock.msOf(sale.soldAt),
        ...books.withLines(sale.lines),
      });
    }
    const product = program.products.find((it) => it.id === lines[0].product);
    const customer = { reading, answer: { kind: "unanswered" }, memory: remembered };
    const decision = rule.decide({ lines: orLess ? [] : lines, product, orLess, exception }, state, customer);
    assert.equal(REASONS[decision.denial], reason, note);
    if (!reason) assert.deepEqual(decision.lines, granted, note);
  }
});
