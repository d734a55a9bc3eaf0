// Visits and scans at the till, without a browser or a cluster: node tests/clients/web/visit.test.mjs

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

/** `make test` runs a copy of this folder. */
const repository = process.env.QUORATE_REPOSITORY ?? join(import.meta.dirname, "../../..");
const names = ["machine", "counter", "basket", "tasks", "scanner", "ration", "receipt", "closing", "licence"];
const [machine, counter, basket, tasks, scanner, ration, receipt, closing, licence] = await Promise.all(
  names.map((name) => import(join(repository, `gateway/web/till/${name}.js`))),
);
const [card] = JSON.parse(readFileSync(join(repository, "proto/vectors/cards.json"), "utf8")).cases.map((it) => it.text);

const DAY_MS = 86_400_000;
const NOW_MS = Date.parse("2026-04-07T08:00Z");
const at = (ms) => ({ seconds: ms / 1000, nanos: 0 });
/** Milliseconds between two keys. */
const [SCANNER, SLOW_SCANNER, CLERK] = [5, 120, 400];

const limit = (amount, products) => ({ amount, sales: 0, classes: [], products, perMember: false });
const [GRAIN, SUGAR] = [limit("35", ["rice", "wheat"]), limit("1", ["sugar"])];
const [FIRST, SECOND] = ["5727412162", "2828403140"];
const program = (shapes, more) => ({
  ...{ id: "shop", extended: true, timeZone: "UTC", proxyGrounds: [], idSchemes: ["OWN"], cards: 1 },
  idSchemeDefinitions: [{ name: "OWN", shapes, checks: [] }],
  exceptions: [{ ground: "threat", liftsLimits: true }],
  products: ["rice", "wheat", "sugar"].map((id) => ({ id, decimals: 3 })),
  ...more,
});
const verdict = (shares, more) => ({
  purchases: [],
  standings: shares.map(([limit, remaining]) => ({
    limit,
    allowed: limit.amount,
    remaining,
    windowEnd: at(NOW_MS + 9 * DAY_MS),
  })),
  ...more,
});
const yes = (...shares) => ({ kind: "yes", verdict: verdict(shares) });
const ALL = yes([GRAIN, "35"], [SUGAR, "1"]);

/** The lines of an invented person's licence. */
const LICENCE = "@\n\nANSI 636015090001DL00310080DLDAQ90000003\nDCSINVENTED\nDBB01011980\nDAJTX\nDCGUSA\nDDB10102016\n";

/** A till with a keyboard, which treats keys as keyboard.js and a browser's fields do. */
class Till {
  state = machine.INITIAL;
  effects = [];
  atMs = 0;

  constructor(shapes = ["9{10,12}"], known = {}) {
    const limits = [GRAIN, SUGAR].map((limit) => ({ limit, windowStart: at(NOW_MS - DAY_MS) }));
    const period = { start: at(NOW_MS - DAY_MS), end: at(NOW_MS + DAY_MS), largestSale: 500, proxies: [], limits };
    period.birthYearLimits = [];
    this.on(machine.learned, { device: {}, site: { programs: [program(shapes)] }, rules: { shop: [period] }, ...known });
  }

  on(event, detail) {
    // This clerk reads each screen for a second.
    const clocks = { machineMs: NOW_MS, steadyMs: this.state.time.steadyMs + 1000 };
    const { state, effects } = machine.update(this.state, clocks, event, detail);
    this.state = state;
    this.effects.push(...effects);
    return this;
  }

  get field() {
    const { task, isInTask } = this.state;
    if (task && isInTask && !task.texts) return task.kind === "notice" ? "notice" : "stock";
    return task?.texts || counter.takesQuantities(this.state) ? "quantity" : "id";
  }

  /** `layout` has the character that each key of a US keyboard writes instead. */
  type(text, gapMs = CLERK, layout = {}) {
    this.atMs += 1000;
    for (const character of text) {
      this.atMs += gapMs;
      const [key, field] = [layout[character] ?? character, this.field];
      const code = /\d/.test(character) ? `Digit${character}` : /[A-Z]/.test(character) ? `Key${character}` : "";
      this.on(scanner.struck, { key, code, atMs: this.atMs, field });
      if (this.state.reader.isTaken) continue;
      const { entry, task } = this.state;
      if (key === "\n") this.on(machine.pressed, "Enter");
      else if (field === "quantity") this.on(basket.activeTyped, basket.activeText(this.state) + key);
      else if (field !== "id") this.on(tasks.drafted, task.text + key);
      else {
        const value = (entry.isEnded ? "" : entry.text) + key;
        this.on(counter.typed, { value, caret: value.length });
      }
    }
    return this;
  }

  scan = (text, gapMs = SCANNER, layout = {}) => this.type(`${text}\n`, gapMs, layout);
  press = (key) => this.on(scanner.interrupted).on(machine.pressed, key);
  answer = (answer = ALL) => this.on(counter.checked, { serial: this.state.checks, tag: this.customer, answer });
  serve = (number, answer) => this.scan(number).answer(answer);
  work = (type) => this.effects.filter((it) => it.type === type);

  /** The ledger has granted the last sale that the clerk has confirmed. */
  grant(requestId = "sale") {
    const { serial, sale } = this.work("sell").at(-1);
    return this.on(counter.sold, { serial, sale: { ...sale, requestId }, changes: [] });
  }

  get customer() {
    return this.state.customer?.id.number;
  }

  get sold() {
    return this.work("sell").map(({ question }) => [question.citizen.number, ...question.lines.flatMap(Object.values)].join(" "));
  }
}

test("ID, quantities, F12 and the next ID need no mouse", () => {
  const till = new Till().serve(FIRST).type("20\n14.5\n0.75").press("F12");
  till.serve(SECOND).type("5").press("F12");
  assert.deepEqual(till.sold, [`${FIRST} rice 20 wheat 14.5 sugar 0.75`, `${SECOND} rice 5`]);
  assert.deepEqual(new Till().scan(`${FIRST}\n`).type("7").answer().press("F12").sold, [`${FIRST} rice 7`], "before the answer");
});

test("the number pad writes the active quantity", () => {
  const till = new Till().serve(FIRST).on(basket.rowChosen, "sugar");
  for (const key of [".", ".", "7", "9", basket.ERASE, "5"]) till.on(basket.padPressed, { key });
  assert.deepEqual(till.press("F12").sold, [`${FIRST} sugar 0.75`]);
});

test("quantities and an exception end with their visit, however that ends", () => {
  const ends = [(till) => till, (till) => till.press("Escape"), (till) => till.on(counter.typed, { value: "57", caret: 2 })];
  for (const end of ends) {
    const till = new Till().serve(FIRST).on(counter.chosen, { exception: "threat" }).answer().type("192\n");
    end(till).serve(card, yes([GRAIN, "0"]));
    assert.deepEqual([till.work("check").at(-1).question.exception, till.press("F12").sold], ["", []]);
  }
});

test("a household sees its own products, and is not refused for another's", () => {
  const till = new Till()
    .press("F2")
    .press("F2")
    .serve(FIRST, yes([GRAIN, "20"]));
  const rows = () => ration.rowsOf(till.state).map(({ product, left, isActive }) => `${product.id} ${left} ${isActive}`);
  assert.equal(till.work("check")[0].question.lines[0].product, "rice");
  assert.deepEqual(rows(), ["rice 20000 true", "wheat 20000 false"]);
  till.type("12");
  assert.deepEqual(rows(), ["rice 20000 true", "wheat 8000 false"]);

  const usedUp = (sugar) => {
    const no = {
      kind: "no",
      verdict: verdict(
        [
          [GRAIN, "0"],
          [SUGAR, sugar],
        ],
        { reason: 1 },
      ),
    };
    return new Till()
      .serve(FIRST, no)
      .work("check")
      .map(({ question }) => question.lines[0].product);
  };
  assert.deepEqual([usedUp("1"), usedUp("0")], [["rice", "sugar"], ["rice"]]);
});

test("a scan is the next customer or is refused, whatever was typed before it and however fast it is", () => {
  const starts = {
    visit: (till) => till.serve(FIRST),
    grant: (till) => till.serve(FIRST).press("F12").grant(),
    delivery: (till) => till.press("F6"),
  };
  for (const [name, start] of Object.entries(starts)) {
    for (const typed of ["", "5", "12", "14.5", "100"]) {
      for (const [text, gapMs] of [SECOND, `${SECOND}77`, card].flatMap((it) =>
        [SCANNER, SLOW_SCANNER, CLERK].map((ms) => [it, ms]),
      )) {
        const note = `${text.slice(0, 12)} at ${gapMs} ms after "${typed}" in a ${name}`;
        const till = start(new Till()).type(typed).scan(text, gapMs);
        const [sales, checks] = [till.work("sell").length, till.work("check").map(({ question }) => question.citizen.number)];
        assert.deepEqual(
          checks.filter((it) => it !== FIRST && it !== text),
          [],
          note,
        );
        if (till.state.misread) {
          assert.ok(text !== card && (typed || gapMs === CLERK), note);
          assert.deepEqual(
            [till.press("F12").work("sell").length, till.work("settle"), till.work("change")],
            [sales, [], []],
            note,
          );
          till.scan(text);
        }
        assert.deepEqual([till.customer, till.state.choices.amounts, till.state.misread], [text, {}, null], note);
        assert.ok(["", typed, undefined].includes(till.state.task?.text), note);
      }
    }
  }
});

test("a barcode that is no ID leaves the visit as it was", () => {
  for (const text of ["4006381333931", "9638", "https://example.org/a", card.slice(0, 80)]) {
    const till = new Till().serve(FIRST).type("20\n").scan(text);
    assert.deepEqual([Boolean(till.state.misread), till.work("cue").at(-1).cue], [true, "bad"], text);
    assert.deepEqual(till.press("F12").sold, [], text);
    assert.deepEqual(till.press("Escape").press("F12").sold, [`${FIRST} rice 20`], text);
  }
});

test("a part of a scan is nobody", () => {
  for (const gapMs of [SCANNER, SLOW_SCANNER]) {
    const longer = new Till(["9{12}"]).scan("4006381333931", gapMs);
    assert.deepEqual([longer.customer, longer.state.misread], [undefined, "scan"], "it begins with a whole ID");
  }
  const joined = new Till().type("57").scan(SECOND);
  assert.deepEqual([joined.customer, joined.state.misread], [undefined, "scan"], "it follows the remains of a number");
  assert.equal(new Till(["A{2,3}9{4}"]).type("57").scan("CAB1234").customer, "CAB1234");
  const lines = new Till().scan(`${FIRST}\n${SECOND}`);
  assert.deepEqual([lines.customer, lines.state.misread], [undefined, "scan"], "it has several lines");
  const broken = new Till().type(card.slice(0, 40), SCANNER);
  assert.equal(broken.on(scanner.silent, scanner.BROKEN_OFF_MS).state.misread, "card");
  assert.equal(new Till().type(card.slice(0, 40), SCANNER).scan(card).customer, card);
});

test("a scanner that sends no Enter is read once its number cannot go on", () => {
  const read = (shapes, text) => new Till(shapes).serve(card).type(text, SCANNER).on(scanner.silent, scanner.SILENCE_MS).customer;
  assert.deepEqual([read(["9{10}"], SECOND), read(["9{10,12}"], SECOND)], [SECOND, card]);
});

test("cards and IDs are read under any keyboard layout", () => {
  const pairs = (from, to) => Object.fromEntries([...from].map((key, at) => [key, [...to][at]]));
  const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
  const layouts = {
    arabic: pairs(
      LETTERS,
      "\u0650\ufef5}]\u064f[\ufef7\u0623\u00f7\u0640\u060c/'\u0622\u00d7\u061b\u064e\u064c\u064d\ufef9`{\u064b\u0652\u0625~",
    ),
    russian: pairs(LETTERS, "ФИСВУАПРШОЛДЬТЩЗЙКЫЕГМЦЧНЯ"),
    french: pairs("AQWZM1234567890", "QAZW?&é\"'(-è_çà"),
  };
  for (const [name, layout] of Object.entries(layouts)) {
    for (const text of [card, "CAB1234"]) {
      const open = () => new Till(["A{2,3}9{4}"]);
      assert.equal(open().scan(text, SCANNER, layout).customer, text, name);
      assert.equal(open().serve("KX9087").scan(text, SCANNER, layout).customer, text, `${name}, in a visit`);
    }
  }
});

test("a licence gives its state and number, and none of its other lines is an ID or a quantity", () => {
  const open = () => new Till(["A{2}X{4,20}"]);
  const asked = (till) => till.work("check").map(({ question }) => question.citizen.number);
  for (const gapMs of [SCANNER, CLERK]) {
    for (const text of [LICENCE, LICENCE.slice(3)]) {
      assert.deepEqual(open().type(text, gapMs).answer().type("12").press("F12").sold, ["TX90000003 rice 12"]);
      assert.deepEqual(asked(open().serve("TX1234").type("5").type(text, gapMs)), ["TX1234", "TX90000003"]);
    }
  }
  assert.equal(open().on(scanner.inserted, { text: LICENCE, field: "id" }).customer, "TX90000003");
  const withoutState = open().type(LICENCE.replace("DAJTX\n", ""), SCANNER).on(scanner.silent, scanner.BROKEN_OFF_MS);
  const elsewhere = new Till(["X{4,12}"]).type(LICENCE, SCANNER);
  for (const till of [withoutState, elsewhere]) assert.deepEqual([asked(till), till.state.misread], [[], "licence"]);
  assert.equal(licence.readLicence("@\n\x1e\rANSI 636000100002DL00410278ZV03190008DLDCSA\nDAJVA\nDAQT1-23 \r"), "VAT1-23");
  assert.equal(licence.readLicence(LICENCE.replaceAll("\n", "")), null);
});

test("open visits have their own numbers, and a second scan finishes one", () => {
  const till = new Till().serve(FIRST).press("F12").grant("first").serve(SECOND).press("F12").grant("second");
  assert.deepEqual(
    till.state.books.sales.map((sale) => sale.pump),
    [2, 1],
  );
  till.serve(FIRST, { kind: "checking" }).type("12.5").press("F12");
  assert.deepEqual(
    till.work("settle").map((it) => [it.requestId, it.lines[0].quantity]),
    [["first", "12.5"]],
  );
  assert.equal(till.customer, undefined);
  const checks = till.serve(SECOND, { kind: "checking" }).work("check").length;
  till.press("Escape").answer();
  assert.deepEqual([till.work("check").length, till.state.task, till.customer], [checks + 1, null, SECOND], "a new sale instead");
});

test("a resumed visit is no new grant, keeps the exception, and shows a refusal that the visit has not caused", () => {
  const granted = () => new Till().serve(FIRST).press("F12").grant();
  const resumed = () => granted().on(counter.chosen, { exception: "threat" }).serve(FIRST, { kind: "checking" });
  const after = (denial) => {
    const till = resumed().answer({ kind: "no", verdict: verdict([], denial) });
    return [counter.refusalOfResumed(till.state)?.reason, till.work("cue").at(-1).cue];
  };
  assert.deepEqual([granted().state.task.isNew, resumed().state.task.isNew], [true, undefined]);
  assert.deepEqual(after({ reason: 1 }), [undefined, "doubt"]);
  assert.deepEqual(after({ reason: 9, detail: 2 }), [9, "bad"]);
  assert.equal(resumed().press("Escape").state.choices.exception, "threat");
  const till = resumed();
  till.on(machine.learned, { sales: [{ ...till.state.books.sales[0], isSettled: true }] }).answer();
  assert.equal(till.state.task, null, "another till has finished it");
});

test("the receipt of a customer who was refused since their grant has no balance", () => {
  const amended = (denial) => {
    const till = new Till().serve(FIRST).press("F12").grant().serve(FIRST, { kind: "checking" });
    till.answer({ kind: "no", verdict: verdict([], denial) });
    return till
      .type("9")
      .press("F12")
      .work("amend")
      .map((it) => it.fields);
  };
  assert.deepEqual([amended({ reason: 1 }), amended({ reason: 1, detail: 1 })], [[], [{ balance: undefined }]]);
});

test("the menu stays open through a repeated check and over its form, and nothing is sold behind it", () => {
  const open = (answer) => new Till().serve(FIRST, answer).on(machine.menuToggled);
  const unanswered = { kind: "unanswered" };
  assert.ok(open(unanswered).answer(unanswered).state.isMenuOpen);
  assert.ok(open(unanswered).press("F6").answer().state.isMenuOpen);
  const till = open(ALL).press("F12");
  assert.deepEqual([till.state.isMenuOpen, till.work("sell").length], [false, 0]);
  assert.equal(till.press("F12").work("sell").length, 1);
});

test("another till of the site finishes an open visit from the ID", () => {
  const finished = (more) => {
    const lines = [{ product: "rice", quantity: "35" }];
    const purchases = [{ requestId: "theirs", ownSite: true, orLess: true, soldAt: at(NOW_MS), lines, ...more }];
    const till = new Till().serve(FIRST, { kind: "no", verdict: verdict([[GRAIN, "0"]], { reason: 1, purchases }) });
    return till
      .type("9")
      .press("F12")
      .work("settle")
      .map((it) => [it.requestId, it.lines[0].quantity, it.adopted.citizen.number]);
  };
  assert.deepEqual(finished(), [["theirs", "9", FIRST]]);
  for (const more of [{ ownSite: false }, { orLess: false }, { settledAt: at(NOW_MS) }, { voidedAt: at(NOW_MS) }]) {
    assert.deepEqual(finished(more), []);
  }
});

test("a receipt has what is left after the settlement, and the next date", () => {
  const till = new Till().serve(FIRST).press("F12").grant();
  const [grant] = till.state.books.sales;
  const answer = verdict(
    [
      [GRAIN, "0"],
      [SUGAR, "1"],
    ],
    { nextEligibleTime: at(NOW_MS + 10 * DAY_MS) },
  );
  const balance = receipt.balanceAfter(till.state, grant, answer);
  const after = (quantity) => {
    const sale = { ...grant, balance, granted: grant.lines, lines: [{ product: "rice", quantity }] };
    const { shares, nextMs } = receipt.afterSale(till.state.books, sale);
    return [shares.map(({ left }) => Number(left) / 1e12), shares[0].renewsMs - NOW_MS, nextMs && nextMs - NOW_MS];
  };
  assert.deepEqual(after("12.5"), [[22.5, 1], 9 * DAY_MS, undefined]);
  assert.deepEqual(after("36"), [[0, 1], 9 * DAY_MS, 10 * DAY_MS]);
  const rolling = { standings: [{ limit: GRAIN, allowed: "35", remaining: "0", windowEnd: at(NOW_MS + DAY_MS / 2) }] };
  assert.equal(receipt.balanceAfter(till.state, grant, rolling).shares[0].renewsMs, undefined);
});

test("the closing report has the day's totals, what waits, and the variance of each count", () => {
  const sale = (requestId, quantity, more) => ({
    ...{ requestId, program: "shop", product: "rice", soldAtMs: NOW_MS - 1000, lines: [{ product: "rice", quantity }] },
    ...more,
  });
  const known = {
    sales: [
      sale("a", "2.5"),
      sale("b", "4", { isUndone: true }),
      sale("c", "35", { orLess: true }),
      sale("d", "1", { soldAtMs: 0 }),
    ],
    siteSales: [sale("e", "10", { soldAt: at(NOW_MS) })],
    slips: [{}],
    counts: [NOW_MS - DAY_MS, NOW_MS].map((atMs) => ({ product: "rice", atMs, counted: 90_000, expected: 100_000 })),
  };
  const { products, ...rest } = closing.closingOf(new Till(undefined, known).state);
  assert.deepEqual(rest, { sales: { site: 3, own: 2, undone: 1 }, slips: 1, unsent: 0, open: 1, problems: 0 });
  const { site, own, counts } = products[0];
  assert.deepEqual([site, own, counts], [47_500, 37_500, [{ atMs: NOW_MS, counted: 90_000, variance: -10_000 }]]);
});
