// The till's state machine, without a browser or a cluster: node tests/clients/web/machine.test.mjs

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

/** `make test` runs a copy of this folder. */
const repository = process.env.QUORATE_REPOSITORY ?? join(import.meta.dirname, "../../..");
const names = ["machine", "counter", "tasks", "books", "entry", "ration", "id", "text", "pace", "rule"];
const [machine, counter, tasks, books, entry, ration, ids, texts, pace, rules] = await Promise.all(
  names.map((name) => import(join(repository, `gateway/web/till/${name}.js`))),
);
const vectors = (name) => JSON.parse(readFileSync(join(repository, `proto/vectors/${name}.json`), "utf8"));

const DAY_MS = 86_400_000;
const MONDAY_MS = Date.parse("2020-06-08T00:00+09:00");
const NOW_MS = MONDAY_MS + DAY_MS / 2;
const at = (ms) => ({ seconds: ms / 1000, nanos: 0 });

/** An invented number with its check digit; `born` has seven digits. */
const person = (born) => [..."0123456789"].map((last) => `${born}97001${last}`).find((number) => fits(number));
const fits = (number) => ids.read({ scheme: "KR-RRN", number }, NOW_MS).checkDigitFits;
const [adult, other, child] = ["8105041", "8706052", "1104283"].map(person);

const program = (id, ...products) => ({
  id,
  products: products.map((id) => ({ id })),
  timeZone: "Asia/Seoul",
  proxyGrounds: ["age", "family"],
  idSchemes: ["KR-RRN"],
});
const [mask, kit] = [program("mask", "large", "small"), program("kit", "kit")];

/** Three a week, and five for children. */
const rule = (more) => ({
  start: at(MONDAY_MS),
  end: at(MONDAY_MS + DAY_MS),
  windowStart: at(MONDAY_MS),
  closed: 0,
  limit: 3,
  largestSale: 5,
  birthYearLimits: [{ bornFirst: 2002, bornLast: 0, limit: 5 }],
  proxies: [{ ground: "age", bornFirst: 2002, bornLast: 0 }],
  ...more,
});
const ruled = (more) => ({ rules: { mask: [rule(more)] } });
const stocked = (onHand, held = 0) => ({ stock: { products: [{ product: "large", onHand, held }], notice: "" } });
const yes = (remaining, purchases = []) => ({
  kind: "yes",
  verdict: { limit: 20, remaining, purchases, windowStart: at(MONDAY_MS) },
});
const UNANSWERED = { kind: "unanswered" };

const MARK = 7;
const sale = (more) => ({
  requestId: "sale",
  program: "mask",
  product: "large",
  quantity: 2,
  soldAtMs: NOW_MS - 1000,
  isPaper: false,
  name: { year: 1981, month: 5 },
  mark: MARK,
  ...more,
});

/** A till with a clerk's hands. `effects` has all the work that it has asked for. */
class Till {
  state = machine.INITIAL;
  effects = [];
  nowMs = NOW_MS;

  constructor(known = {}) {
    this.on(machine.learned, { device: {}, site: { programs: [mask, kit] }, ...ruled(), ...known });
  }

  on(event, detail) {
    // This clerk reads each screen for a second.
    const clocks = { machineMs: this.nowMs, steadyMs: this.state.time.steadyMs + 1000 };
    const { state, effects } = machine.update(this.state, clocks, event, detail);
    this.state = state;
    this.effects.push(...effects);
    return this;
  }

  /** As keyboard.js and a browser's field treat keys. */
  press(...keys) {
    for (const key of keys) {
      if (machine.isCommand(this.state, key)) this.on(machine.pressed, key);
      else if (this.state.isInTask) this.on(tasks.drafted, this.state.task.text + key);
      else this.edit(key);
    }
    return this;
  }

  edit(key) {
    const { value, caret } = this.field;
    const [start, end] = this.state.entry.isEnded ? [0, value.length] : [caret, caret];
    const before = key === "Backspace" ? value.slice(0, start - 1) : value.slice(0, start) + key;
    this.on(counter.typed, { value: before + value.slice(end), caret: before.length });
  }

  moveCaret(caret) {
    return this.on(counter.typed, { value: this.field.value, caret });
  }

  answer(answer) {
    return this.on(counter.checked, { serial: this.work("check").at(-1).serial, mark: MARK, answer });
  }

  serve(number, answer) {
    return this.press(...number).answer(answer);
  }

  work(...types) {
    return this.effects.filter(({ type }) => types.includes(type));
  }

  get confirmed() {
    return this.work("sell", "writeSlip", "undo", "change", "count");
  }

  get field() {
    return entry.shown(this.state.entry, ["KR-RRN"]);
  }

  get offer() {
    const basket = ration.basketOf(this.state);
    return basket && { ...basket, quantity: Number(basket.lines[0].quantity) };
  }
}

test("IDs are read as the shared vectors say", () => {
  const { cases, now: usually } = vectors("ids");
  assert.ok(cases.length > 0);
  for (const { note, scheme, typed, normalized, result, now = usually } of cases) {
    assert.equal(ids.normalize(typed), normalized, note);
    const id = ids.whole(normalized, [scheme]);
    const reading = id && ids.read(id, Date.parse(now));
    assert.equal(id === null, result.fault === "shape", note);
    const read = reading && {
      birth_year: reading.birthYear,
      id_digit: reading.idDigit,
      check_digit_fits: reading.checkDigitFits,
    };
    assert.deepEqual(read, result.fault ? null : result, note);
  }
});

test("texts are checked as the shared vectors say", () => {
  const { cases, bytes_max } = vectors("text");
  assert.ok(cases.length > 0);
  for (const { note, typed, ...result } of cases) assert.deepEqual(texts.requiredLine(typed, bytes_max), result, note);
});

test("no text and no Enter confirms anything, whatever is on the screen and however long the pauses are", () => {
  const scans = [other, "870605-2970016", "8801051970022", "12", "+1", "https://example.org/a b", ""];
  const screens = [[], ["F6", "5"], ["Shift+F6"], ["F7"], ["F9", "a"], ["F4"]];
  for (const answer of [yes(3), UNANSWERED]) {
    for (const [scan, screen] of scans.flatMap((scan) => screens.map((screen) => [scan, screen]))) {
      const till = new Till({ sales: [sale({ mark: 0 })] }).serve(adult, answer).press(...screen);
      for (const key of ["Enter", ...scan, "Enter", "Enter"]) {
        till.nowMs += 2000;
        till.press(key).answer(answer);
      }
      assert.deepEqual(till.confirmed, [], `${scan} after ${screen}`);
    }
  }
});

test("the confirming key sells once, and only what is offered", () => {
  const till = new Till().press(...adult, "F12");
  assert.deepEqual(till.confirmed, []);
  till.answer(yes(3)).press("F12", "F12", "Shift+F12");
  assert.deepEqual(
    till.confirmed.map(({ sale }) => [sale.program, sale.product, sale.quantity, sale.isPaper]),
    [["mask", "large", 3, false]],
  );
  const denied = new Till().serve(adult, { kind: "no", verdict: { purchases: [] } });
  assert.deepEqual(denied.press("F12", "Shift+F12").confirmed, []);
});

test("an answer for the customer before is not shown", () => {
  const till = new Till().press(...adult, ...other);
  till.on(counter.checked, { serial: till.work("check")[0].serial, mark: MARK, answer: yes(3) });
  assert.equal(till.state.customer.id.number, other);
  assert.equal(till.offer, null);
});

test("the clerk's choices outlast answers, and end with the visit", () => {
  const till = new Till().serve(adult, { kind: "no", verdict: { purchases: [] } }).press("F3", "F2");
  assert.equal(till.press(...child).state.choices.ground, "");
  till
    .press("Escape", "F3", ...child, "-", "-")
    .answer(UNANSWERED)
    .answer(yes(5))
    .press("F12");
  const [{ serial, sale }] = till.confirmed;
  assert.deepEqual([sale.product, sale.quantity, sale.ground], ["small", 3, "age"]);
  till.serve(other, yes(3)).on(counter.sold, { serial, sale: { ...sale, requestId: "sale" }, changes: [] });
  assert.deepEqual([till.state.customer.id.number, till.state.choices.ground, till.state.choices.quantity], [other, "", null]);
  assert.equal(books.onSale(till.state.books).product.id, "small");
});

test("a card that is scanned into a form goes to the counter, and the form keeps its text", () => {
  for (const card of [adult, "810504-1970010"]) {
    const till = new Till().press("F9", ..."from 2", ...card, "Enter");
    assert.deepEqual([till.state.task.text, till.state.customer.id.number], ["from 2", card.replace("-", "")]);
    assert.equal(till.press("F9", "F12").confirmed[0].change.request.notice, "from 2");
  }
  assert.equal(ids.idAtEnd("Masks arrive tomorrow at noon", ["VOUCHER"]), null);
});

test("the till follows the default program until the clerk chooses, and asks again for another program", () => {
  const till = new Till().serve(adult, yes(3));
  const asked = () => till.work("check").map(({ question }) => question.program);
  till.press("F2");
  assert.deepEqual(asked(), ["mask"]);
  till.press("F2");
  assert.deepEqual([asked(), till.offer], [["mask", "kit"], null]);
  assert.deepEqual(till.work("keepChoice").at(-1).choice, { program: "kit", product: "kit" });
  const sold = (choice, ...programs) => books.onSale({ choice, site: { programs } }).product.id;
  assert.equal(sold(null, kit, mask), "kit");
  assert.equal(sold({ program: "mask", product: "small" }, kit, mask), "small");
  assert.equal(sold({ program: "mask", product: "withdrawn" }, kit, mask), "kit");
});

test("the site of an earlier release has its one program", () => {
  const { id, ...rest } = mask;
  const site = books.siteFrom({ name: "shop", program: id, ...rest });
  assert.equal(books.lookUp({ site }, { program: "mask", product: "" }).product.id, "large");
});

test("a digit in the middle is corrected as in any field", () => {
  const deleted = new Till()
    .press(..."8506041970013")
    .moveCaret(4)
    .press("Backspace", "5");
  assert.deepEqual(deleted.field, { value: "850504-1970013", caret: 4 });
  const inserted = new Till()
    .press(..."8506041970013")
    .moveCaret(3)
    .press("5");
  assert.deepEqual([inserted.field.value, inserted.state.customer], ["850560-41970013", null]);
  assert.equal(inserted.moveCaret(5).press("Backspace").state.customer.id.number, "8505041970013");
  const atHyphen = new Till()
    .press(..."8506041")
    .on(counter.typed, { value: "8506041", caret: 6 })
    .press("Backspace");
  assert.equal(atHyphen.field.value, "850601");
});

test("a stray digit or half a scan gives an answer or an error, and spoils no later scan", () => {
  for (let length = 1; length < 13; length += 1) {
    const till = new Till().press(...child.slice(0, length), ...adult, "Enter");
    const isAnswered = till.state.customer?.id.number === adult;
    assert.ok(isAnswered || entry.faultOf(till.state.entry, ["KR-RRN"]), `after ${length} digits`);
    assert.equal(till.press(...other, "Enter").state.customer.id.number, other);
  }
  assert.equal(new Till().press("1", ...adult).state.customer.id.number, adult);
  assert.equal(entry.faultOf(new Till().press(..."8105", "Enter").state.entry, ["KR-RRN"]), "incomplete");
});

test("wide digits are read in the ID field and in forms", () => {
  const wide = (text) => [...text].map((it) => String.fromCharCode(it.charCodeAt(0) + 0xfee0));
  assert.equal(new Till().press(...wide(adult)).state.customer.id.number, adult);
  assert.equal(new Till().press("F6", ...wide("1,000"), "F12").confirmed[0].change.request.quantity, 1000);
});

test("without a connection, each customer is offered their own ration", () => {
  const till = new Till();
  assert.equal(till.serve(child, yes(5)).offer.quantity, 5);
  assert.equal(till.serve(adult, UNANSWERED).offer.quantity, 3);
  assert.equal(till.serve(child, UNANSWERED).offer.quantity, 5);
  const withoutRule = new Till({ rules: {}, limits: { mask: { limit: 2 } } });
  assert.equal(withoutRule.serve(child, UNANSWERED).offer.quantity, 2);
  const raised = withoutRule.press("+").offer;
  assert.deepEqual([raised.quantity, raised.isDoubtful], [3, false], "without a rule, the clerk decides");
});

test("no offer exceeds the largest sale", () => {
  for (const answer of [yes(20), UNANSWERED]) {
    const till = new Till(ruled({ limit: 20 })).serve(adult, answer).press("+");
    assert.deepEqual([till.offer.remaining, till.offer.quantity], [20, 5]);
  }
});

test("a wrong check digit is sold to only if the clerk overrules the till", () => {
  for (const answer of [yes(3), UNANSWERED]) {
    const till = new Till().serve("8801051970022", answer);
    assert.equal(till.press("F12").confirmed.length, 0);
    assert.equal(till.press("Shift+F12").confirmed.length, 1);
    const byProxy = (buyer) => new Till().on(counter.chosen, { ground: "age", buyer }).serve(child, answer).offer;
    assert.deepEqual([byProxy("8801051970022").isDoubtful, byProxy(adult).isDoubtful], [true, false]);
  }
});

test("a mistyped Taiwanese number gets no slip", () => {
  const programs = [{ ...mask, idSchemes: ["TW-NID"] }];
  const slips = (number) => new Till({ site: { programs } }).serve(number, UNANSWERED).press("Shift+F12").confirmed.length;
  assert.deepEqual([slips("Y199999998"), slips("Y199999990")], [1, 0]);
});

test("without a connection, the till knows whose day it is and who may buy for another", () => {
  const monday = { dayDigits: { ofBirthYear: true, digits: [1, 6] } };
  const denial = (more, number, choices = {}) =>
    new Till(ruled(more)).on(counter.chosen, choices).serve(number, UNANSWERED).offer.denial;
  assert.equal(denial(monday, adult), 0);
  assert.equal(denial(monday, other), 2);
  assert.equal(denial({ dayDigits: { ofBirthYear: false, digits: [Number(other.at(-1))] } }, other), 0);
  assert.equal(denial({ closed: 4 }, adult), 4);
  assert.equal(denial(monday, adult, { ground: "age" }), 6);
  const forChild = [person("1204283"), { ground: "age", buyer: adult }];
  assert.equal(denial(monday, ...forChild), 2);
  assert.equal(denial({ ...monday, proxyEitherDay: true }, ...forChild), 0);
  assert.deepEqual(new Till(ruled(monday)).serve(other, UNANSWERED).press("F12").confirmed, []);
  assert.deepEqual(rules.grounds(new Till().state), ["", "age"]);
});

test("a waiting slip counts in its own window and program only", () => {
  const offer = (more, ofRule, answer = UNANSWERED) => {
    const till = new Till({ sales: [sale({ isPaper: true, ...more })], ...ruled(ofRule) });
    const { quantity, bought, isDoubtful } = till.serve(adult, answer).offer;
    return [quantity, Number(bought[0]?.quantity ?? 0), isDoubtful];
  };
  const sunday = { soldAtMs: MONDAY_MS - 1000 };
  assert.deepEqual(offer({}), [1, 2, false]);
  assert.deepEqual(offer({}, { singleVisit: true }), [3, 2, true]);
  assert.deepEqual(offer({ quantity: 3 }), [3, 3, true]);
  assert.deepEqual(offer(sunday), [3, 0, false]);
  assert.deepEqual(offer(sunday, { windowStart: at(MONDAY_MS - DAY_MS) }), [1, 2, false]);
  assert.deepEqual(offer({ program: "kit" }), [3, 0, false]);
  assert.deepEqual(offer({}, { singleVisit: true }, yes(3)), [3, 2, true]);
  assert.deepEqual(offer({}, {}, yes(3)), [1, 2, false]);
  assert.deepEqual(offer({}, {}, yes(1, [{ requestId: "sale" }])), [1, 0, false]);
});

test("a sale whose answer is lost is listed, and can be undone or repeated on a slip", () => {
  const unsure = sale({ isUnsure: true });
  const lose = (...keys) => {
    const till = new Till().serve(adult, yes(3)).press("F12", ...keys);
    return till.on(counter.answerLost, { serial: till.confirmed[0].serial, sale: unsure });
  };
  const last = (till) => [till.confirmed.at(-1).type, till.confirmed.at(-1).sale];
  assert.deepEqual(books.listed(lose().press("Escape").state), [unsure]);
  assert.deepEqual(last(lose().press("Escape", "F4", "F12")), ["undo", unsure]);
  assert.deepEqual(last(lose().press("+", "F3", "F2", "F12")), ["writeSlip", unsure]);
  assert.deepEqual([lose(...other).work("writeSlip"), books.undecided(lose(...other).state)], [[], [unsure]]);
  assert.equal(lose().press("F4", "F12").offer, null);
  assert.deepEqual(books.reconciled(unsure, {}), { ...unsure, isUnsure: false, isUnseen: true });
  assert.equal(books.reconciled(unsure, undefined), unsure);
});

test("a sale of another till is listed, and undone with the customer's ID", () => {
  const siteSales = ["sale", "theirs"].map((requestId) => ({ ...sale({ requestId }), soldAt: at(NOW_MS), kind: 1 }));
  const open = () => new Till({ sales: [sale()], siteSales });
  const [theirs, own] = books.listed(open().state);
  assert.deepEqual([theirs.isForeign, own], [true, sale()]);
  const till = open().on(tasks.undoAsked, theirs).press("F12");
  assert.deepEqual([till.confirmed, till.state.task.problem], [[], "id"]);
  assert.equal(till.press(...other, "Enter", "F12").confirmed[0].citizen.number, other);
  const atCounter = open().serve(other, yes(1, [{ requestId: "theirs" }]));
  assert.equal(atCounter.on(tasks.undoAsked, theirs).press("F12").confirmed[0].citizen.number, other);
  assert.equal(atCounter.on(counter.undone, "theirs").work("check").length, 2);
  assert.equal(books.reconciled(own, { voidedAt: at(NOW_MS) }).isUndone, true);
});

test("a sale uses tickets up unless the clerk says otherwise, and its undoing gives them back", () => {
  const tickets = (held, ...keys) =>
    new Till(stocked(20, held)).serve(adult, yes(3)).press(...keys, "F12").confirmed[0].sale.held[0]?.quantity;
  assert.deepEqual([tickets(10), tickets(2), tickets(0), tickets(10, "Shift+F7")], ["3", "2", undefined, undefined]);
  const delta = (before, after) => books.heldChanges(before, after)[0]?.request.delta;
  // Release 1.2.0 has stored `tickets`.
  for (const used of [{ held: [{ product: "large", quantity: "2" }] }, { tickets: 2 }]) {
    const [unsure, sure, undone] = [{ isUnsure: true }, {}, { isUndone: true }].map((more) => sale({ ...used, ...more }));
    assert.deepEqual(
      [delta(undefined, unsure), delta(unsure, sure), delta(sure, sure), delta(sure, undone)],
      [undefined, -2, undefined, 2],
    );
    assert.equal(delta(unsure, undone), undefined);
  }
});

test("the stock allows for everything that waits, and so does a count", () => {
  const changes = [
    { method: "receiveStock", request: { product: "large", quantity: 100 } },
    { method: "receiveStock", request: { product: "small", quantity: 7 } },
    { method: "changeHeld", request: { product: "large", delta: -2 } },
  ];
  const sales = [
    sale({ isPaper: true, product: "" }),
    sale({ isPaper: true, outcome: 1 }),
    sale({ isPaper: true, undoId: "undo" }),
    sale({ quantity: 1, tickets: 1, undoId: "undo" }),
  ];
  const known = new Till({ ...stocked(20, 10), changes, sales }).state.books;
  assert.deepEqual(books.shelf(known, "large"), { onHand: 119, held: 9, available: 110, isStopped: false });
  const deltas = (units) => tasks.corrections(known, "large", units).map(({ request }) => request.delta);
  assert.deepEqual([deltas(115), deltas(119)], [[-4], []]);
});

test("goods that were entered by mistake are taken back, and a wrong entry stays in its form", () => {
  const { method, request } = new Till(stocked(1012)).press("F6", ..."-900", "F12").confirmed[0].change;
  assert.deepEqual([method, request.delta], ["adjustStock", -900]);
  for (const [key, text] of [
    ["F6", "0"],
    ["F6", "-1"],
    ["F6", "1,00"],
    ["F6", "1000001"],
    ["F7", "-1"],
    ["Shift+F6", ""],
    ["F9", "x".repeat(201)],
  ]) {
    const till = new Till().press(key, ...text, "F12");
    assert.deepEqual([till.confirmed, till.state.task.text], [[], text]);
    assert.ok(till.state.task.problem);
  }
});

test("a revoked till sells nothing, also without a connection", () => {
  assert.deepEqual(new Till({ isRevoked: true }).serve(adult, UNANSWERED).press("F12", "Shift+F12").confirmed, []);
});

test("a suspended site sells nothing on a slip", () => {
  const till = new Till({ isSuspended: true }).serve(adult, { kind: "asking" });
  assert.deepEqual(till.press("Shift+F12", "F12", "Shift+F12").confirmed, []);
});

test("a ground that no sale has used is named when it ends", () => {
  const dropped = (...keys) => new Till().serve(child, yes(5)).press(...keys).state.choices.dropped;
  assert.equal(dropped("F3", ...other), "age", "it was chosen while the customer before was on the screen");
  assert.equal(dropped("F3", "Backspace"), "age", "a digit is corrected");
  assert.equal(dropped("F12", "F3", ...other), "age", "it was chosen while the sale before was sent");
  assert.equal(dropped("F3", "Escape", ...other), "age");
  assert.deepEqual(
    [dropped("F3", ...other, "F3"), dropped("F3", ...other, ...adult), dropped("F3", "F3", ...other)],
    ["", "", ""],
  );
  assert.equal(
    new Till()
      .press("F3")
      .serve(child, yes(5))
      .press("F12", ...other).state.choices.dropped,
    "",
  );
});

test("the menu gives way to a customer, a report and a note, but not to its own forms", () => {
  const open = () => new Till().on(machine.menuToggled);
  const tills = [open().press("8"), open().press("Shift+F9"), open().on(machine.noted, "text"), open().press("F6", "5")];
  assert.deepEqual(
    tills.map((it) => it.state.isMenuOpen),
    [false, false, false, true],
  );
});

test("a long day is listed again for an open or undone sale, and not for further sales", () => {
  const day = Array.from({ length: 700 }, (_, number) => sale({ requestId: `${number}` }));
  const products = [{ product: "large", onHand: 600n, sold: 1400n, voided: 0n }];
  const listing = { atMs: NOW_MS, ...pace.totalsOf(new Till({ sales: day, stock: { products } }).state) };
  const isDue = (minutes, own, after = books.afterSale(products, sale())) => {
    const { state } = new Till({ sales: [...day, ...own], stock: { products: after }, listing });
    return pace.isListDue({ ...state, nowMs: NOW_MS + minutes * 60_000 });
  };
  assert.equal(isDue(600, [sale()]), false);
  assert.deepEqual([isDue(60, []), isDue(240, [])], [false, false]);
  assert.equal(pace.isListDue(new Till({ sales: day }).state), false, "when the page opens");
  assert.equal(isDue(1, [], [{ ...products[0], voided: 2n }]), true);
  assert.equal(isDue(1, [sale({ isUnsure: true })]), true);
  assert.equal(isDue(1, [sale({ isUnsure: true, soldAtMs: NOW_MS - 3600_000 })]), false);
  const visit = sale({ orLess: true, lines: [{ product: "large", quantity: "3" }] });
  assert.deepEqual([isDue(1, [visit]), isDue(6, [visit])], [false, true]);
});

test("tills load their page again one after the other, in the four hours after midnight", () => {
  const startedOn = new Date(2020, 5, 8).toDateString();
  const due = (hour) => [0.1, 0.4, 0.6, 0.99].filter((turn) => pace.isReloadDue(startedOn, new Date(2020, 5, 8, hour), turn));
  assert.deepEqual(
    [23, 24, 25, 26, 27, 28].map((hour) => due(hour).length),
    [0, 0, 1, 2, 3, 4],
  );
});

test("a new period that only the wall clock shows needs the clerk, unless the customer is new", () => {
  const WEEK_MS = 7 * DAY_MS;
  const next = rule({ start: at(MONDAY_MS + WEEK_MS), end: at(MONDAY_MS + 2 * WEEK_MS), windowStart: at(MONDAY_MS + WEEK_MS) });
  const clock = { aheadMs: 0, answeredAtMs: NOW_MS, isAsGateway: true };
  const slipsAfter = (key, { countedMs = 0, bought = 3, closed = 0, reloaded }) => {
    const sales = bought ? [sale({ quantity: bought })] : [];
    const till = new Till({ clock, sales, rules: { mask: [rule({ closed }), rule({ end: next.start }), next] } });
    till.nowMs += WEEK_MS;
    till.on(machine.timeRecalled, reloaded);
    till.state = { ...till.state, time: { ...till.state.time, steadyMs: till.state.time.steadyMs + countedMs } };
    return till.serve(adult, UNANSWERED).press(key).confirmed.length;
  };
  assert.deepEqual([slipsAfter("F12", {}), slipsAfter("F12", { closed: 4 }), slipsAfter("Shift+F12", {})], [0, 0, 1]);
  assert.deepEqual([slipsAfter("F12", { countedMs: WEEK_MS }), slipsAfter("F12", { bought: 0 })], [1, 1]);
  assert.equal(slipsAfter("F12", { reloaded: { answeredAtMs: NOW_MS, earliestMs: NOW_MS + WEEK_MS } }), 1);
});
