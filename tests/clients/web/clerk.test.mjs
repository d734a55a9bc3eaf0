// The till's state machine under a clerk who presses any key at any moment, taps twice, and scans the next customer early:
// node tests/clients/web/clerk.test.mjs. SEED=7 replays one run, and prints it.
//
// The clerk hands goods over only if the screen has permitted them for long enough. At the end, the ledger must have exactly those
// goods, or the till must ask about the sale.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

/** `make test` runs a copy of this folder. */
const repository = process.env.QUORATE_REPOSITORY ?? join(import.meta.dirname, "../../..");
const [machine, counter, books, ration, shifts, closing] = await Promise.all(
  ["machine", "counter", "books", "ration", "shift", "closing"].map(
    (name) => import(join(repository, `gateway/web/till/${name}.js`)),
  ),
);

const RUNS = 1000;
const ACTIONS = 60;
/** What a person needs: to recognise a colour, and to read a warning. */
const [COLOUR_MS, WARNING_MS] = [250, 500];
/** As the till waits before it says that the ledger is slow, and before it offers a slip. */
const [SLOW_MS, GIVEN_UP_MS] = [1500, 4000];
const NOW_MS = Date.parse("2020-06-08T12:00+09:00");
const at = (ms) => ({ seconds: ms / 1000, nanos: 0 });

/** Invented numbers. */
const CUSTOMERS = ["8505041991415", "1104283970110", "9001011234568"];
const OTHER_KEYS = ["Enter", "+", "-", "F2", "F3", "F4", "Shift+F4", "F6", "F7", "F8", "F9", "F10", "Shift+F3", "Shift+F9"];
const program = { id: "mask", products: [{ id: "mask" }], timeZone: "Asia/Seoul", proxyGrounds: [], idSchemes: ["KR-RRN"] };
const [start, end] = [at(NOW_MS - 3600_000), at(NOW_MS + 3600_000)];
const rule = { start, end, windowStart: start, closed: 0, limit: 4, largestSale: 2, birthYearLimits: [], proxies: [] };
const YES = { kind: "yes", verdict: { limit: 4, remaining: 4, purchases: [], windowStart: start } };

/** A till with the work that selling.js does for it, a ledger, and a clerk who watches the screen. */
class Shop {
  state = machine.INITIAL;
  nowMs = 0;
  timers = [];
  log = [];
  /** Request ids: of the sales that count, and of those whose goods the customer has. */
  ledger = new Set();
  handedOver = new Set();
  shift = shifts.emptyShift(NOW_MS);
  permit = {};
  warning = {};
  sales = 0;

  constructor(seed) {
    this.seed = seed;
    this.on(machine.learned, { device: {}, site: { programs: [program] }, rules: { mask: [rule] } });
  }

  /** Mulberry32. */
  random() {
    this.seed = (this.seed + 0x6d2b79f5) | 0;
    let mixed = Math.imul(this.seed ^ (this.seed >>> 15), 1 | this.seed);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  }

  pick = (choices) => choices[Math.floor(this.random() * choices.length)];
  after = (ms, work) => this.timers.push({ atMs: this.nowMs + ms, work });

  wait(ms) {
    const untilMs = this.nowMs + ms;
    while (this.timers.sort((a, b) => a.atMs - b.atMs)[0]?.atMs <= untilMs) {
      const { atMs, work } = this.timers.shift();
      this.nowMs = atMs;
      work();
    }
    this.nowMs = untilMs;
    this.look();
  }

  on(event, detail) {
    this.look();
    const before = this.state;
    const { state, effects } = machine.update(before, { machineMs: NOW_MS + this.nowMs, steadyMs: this.nowMs }, event, detail);
    this.log.push(
      `${this.nowMs} ms: ${event.name} ${typeof detail === "string" ? detail : ""} -> ${effects.map((it) => it.type)}`,
    );
    this.state = state;
    if (effects.some((it) => it.type === "sell") && this.warning.text) {
      assert.ok(this.nowMs - this.warning.sinceMs >= WARNING_MS, "the clerk has overruled a warning that nobody could read");
    }
    const counted = (it) => it.books.sales.reduce((shift, sale) => shifts.withChange(shift, null, sale), shifts.emptyShift(0));
    for (const sale of state.books.sales) {
      const earlier = before.books.sales.find((it) => it.requestId === sale.requestId);
      if (earlier !== sale) this.shift = shifts.withChange(this.shift, earlier, sale);
    }
    assert.equal(this.shift.sales, counted(state).sales);
    this.look();
    for (const effect of effects) this[effect.type]?.(effect);
  }

  /** Notes what the screen shows, as view-answer.js draws it. */
  look() {
    const { sold, task, misread, customer } = this.state;
    if (this.permit.id && this.nowMs - this.permit.sinceMs >= COLOUR_MS && this.isSold(this.permit.id))
      this.handedOver.add(this.permit.id);
    const id = sold && !misread && !counter.isScreen(task) ? sold.requestId : undefined;
    if (id !== this.permit.id) this.permit = { id, sinceMs: this.nowMs };
    const text = ration.basketOf(this.state)?.isDoubtful ? customer.id.number : "";
    if (text !== this.warning.text) this.warning = { text, sinceMs: this.nowMs };
  }

  isSold = (id) => this.state.books.sales.some((it) => it.requestId === id && books.isSold(it));

  change(requestId, edit) {
    this.on(machine.learned, { sales: this.state.books.sales.map((it) => (it.requestId === requestId ? edit(it) : it)) });
  }

  check({ serial, question }) {
    const known = { serial, tag: question.citizen.number };
    const show = (ms, answer) => this.after(ms, () => this.on(counter.checked, { ...known, answer }));
    const takesMs = this.pick([20, 20, 300, 2000, 4200, Infinity]);
    show(0, { kind: "checking" });
    if (takesMs > SLOW_MS) show(SLOW_MS, { kind: "asking" });
    if (takesMs > GIVEN_UP_MS) show(this.pick([10, GIVEN_UP_MS]), { kind: "unanswered" });
    if (takesMs < Infinity) show(takesMs, YES);
  }

  sell({ serial, sale: decided }) {
    const sale = { ...decided, requestId: `sale-${this.sales++}` };
    if (sale.isPaper) return this.writeSlip({ serial, sale });
    this.on(counter.sending, sale.requestId);
    const fate = this.pick(["answered", "answered", "answered", "request lost", "answer lost"]);
    if (fate !== "request lost") this.ledger.add(sale.requestId);
    if (fate === "answered")
      return this.after(this.pick([30, 200, 2000]), () => this.on(counter.sold, { serial, sale, changes: [] }));
    this.after(GIVEN_UP_MS, () => this.on(counter.answerLost, { serial, sale: { ...sale, isUnsure: true } }));
    // The site's list shows that it was recorded.
    const listed = () => this.change(sale.requestId, (it) => books.reconciled(it, {}));
    if (fate === "answer lost") this.after(GIVEN_UP_MS + this.pick([100, 5000]), listed);
  }

  writeSlip({ serial, sale }) {
    this.ledger.add(sale.requestId);
    this.after(10, () => this.on(counter.sold, { serial, sale: { ...sale, isPaper: true, isUnsure: false }, changes: [] }));
  }

  /** A clerk who undoes a sale takes its goods back. */
  undo({ sale: { requestId } }) {
    this.change(requestId, (it) => ({ ...it, isUndone: true }));
    for (const sales of [this.ledger, this.handedOver]) sales.delete(requestId);
  }

  act() {
    const press = (key) => this.on(machine.pressed, key);
    const twice = (key) => [press(key), this.wait(120), press(key)];
    const scan = () => this.on(counter.scanned, this.pick(CUSTOMERS));
    const answer = () => {
      const asked = books.undecided(this.state).at(-1);
      if (asked && this.handedOver.has(asked.requestId)) this.on(counter.handedOver, asked);
    };
    const [sell, overrule] = [() => press("F12"), () => press("Shift+F12")];
    const rare = [
      () => press("Escape"),
      () => twice("F12"),
      () => twice("Shift+F12"),
      () => press(this.pick(OTHER_KEYS)),
      answer,
    ];
    this.pick([scan, scan, sell, sell, sell, overrule, ...rare])();
    this.wait(this.pick([0, 60, 200, 600, 600, 1600, 3900]));
  }
}

test("the ledger has what an impatient clerk has handed over, or the till asks", () => {
  const seeds = process.env.SEED ? [Number(process.env.SEED)] : Array.from({ length: RUNS }, (_, seed) => seed);
  let [sold, asked] = [0, 0];
  for (const seed of seeds) {
    const shop = new Shop(seed);
    try {
      for (let action = 0; action < ACTIONS; action += 1) shop.act();
      shop.wait(60_000);
      const questions = books.undecided(shop.state).map((it) => it.requestId);
      const differing = [...shop.ledger, ...shop.handedOver].filter((id) => shop.ledger.has(id) !== shop.handedOver.has(id));
      assert.deepEqual(
        differing.filter((id) => !questions.includes(id)),
        [],
        "the ledger differs from the goods, and nobody is asked",
      );
      [sold, asked] = [sold + shop.handedOver.size, asked + questions.length];
    } catch (error) {
      assert.fail(`SEED=${seed}: ${error.message}`);
    } finally {
      if (process.env.SEED) console.log(shop.log.join("\n"));
    }
  }
  assert.ok(process.env.SEED || (sold > RUNS && asked > RUNS / 2), `${sold} sales and ${asked} questions show too little`);
});

/** A customer with an answer, on a line that takes 30 ms. */
function served() {
  const shop = new Shop(0);
  shop.pick = (choices) => choices[0];
  shop.on(counter.scanned, CUSTOMERS[0]);
  shop.wait(20);
  return shop;
}

test("a clerk who reads the screen is neither held up nor asked", () => {
  const shop = served();
  for (const customer of CUSTOMERS) {
    shop.on(counter.scanned, customer);
    shop.wait(20);
    shop.on(machine.pressed, "F12");
    shop.wait(30 + COLOUR_MS);
  }
  shop.on(machine.pressed, "Escape");
  assert.deepEqual([shop.handedOver.size, books.undecided(shop.state)], [CUSTOMERS.length, []]);
});

test("F4 undoes the sale on the screen, and none while that is being recorded", () => {
  const shop = served();
  shop.on(machine.pressed, "F12");
  shop.wait(1000);
  const later = { ...shop.state.sold, requestId: "later", soldAtMs: NOW_MS + 60_000 };
  shop.on(machine.learned, { sales: [later, ...shop.state.books.sales] });
  shop.on(machine.pressed, "F4");
  assert.equal(shop.state.task.sale.requestId, "sale-0");
  shop.on(machine.pressed, "Escape");
  shop.on(counter.scanned, CUSTOMERS[1]);
  shop.wait(20);
  shop.on(machine.pressed, "F12");
  shop.on(machine.pressed, "F4");
  assert.equal(shop.state.task, null);
});

test("a visit counts in the shift and at the till that finish it, and a correction in the shift that makes it", () => {
  const litres = (quantity) => books.withLines([{ product: "petrol", quantity }]);
  const open = { requestId: "visit", program: "fuel", orLess: true, ...litres("15") };
  const finished = { ...open, ...litres("12.5"), isSettled: true };
  const state = { books: { site: { programs: [{ id: "fuel", products: [{ id: "petrol", decimals: 3 }] }] } } };
  const figures = (shift) => [shift.sales, shift.undone, closing.soldIn(state, shift)[0].steps];
  const first = shifts.withChange(shifts.emptyShift(0), undefined, open);
  assert.deepEqual(figures(first), [0, 0, 0]);
  const elsewhere = books.reconciled(open, { settledAt: at(0), lines: finished.lines });
  assert.deepEqual(figures(shifts.withChange(first, open, elsewhere)), [0, 0, 0]);
  const { open: next, last } = shifts.closed({ open: shifts.withChange(first, open, finished) }, 5);
  assert.deepEqual([figures(last), last.untilMs, next.fromMs], [[1, 0, 12_500], 5, 5]);
  assert.deepEqual(figures(shifts.withChange(next, finished, { ...finished, undoId: "void" })), [-1, 1, -12_500]);
});

test("a question about the customer at the counter comes first", () => {
  const shop = served();
  const unseen = (at) => ({ requestId: `sale-${at}`, tag: CUSTOMERS[at], quantity: 1, soldAtMs: NOW_MS - at, isUnseen: true });
  shop.on(machine.learned, { sales: [0, 1].map(unseen) });
  assert.equal(counter.saleInQuestion(shop.state).requestId, "sale-0");
  shop.on(machine.pressed, "Escape");
  assert.equal(counter.saleInQuestion(shop.state).requestId, "sale-1");
});

test("after a reload with a clock that has fallen back, time goes on from the last sale", () => {
  const clock = { aheadMs: 0, answeredAtMs: NOW_MS + 86_400_000, isAsGateway: false };
  const first = served();
  first.on(machine.learned, { clock });
  first.wait(60_000);
  first.on(machine.pressed, "F12");
  first.wait(1000);
  const second = new Shop(0);
  second.on(machine.learned, { clock, sales: first.state.books.sales });
  second.on(machine.timeRecalled);
  assert.deepEqual([first.state.sold.soldAtMs, second.state.nowMs], Array(2).fill(clock.answeredAtMs + 60_000));
});
