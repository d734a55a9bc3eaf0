// The till under programs that take lines, without a browser or a cluster: node tests/clients/web/ration.test.mjs

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

/** `make test` runs a copy of this folder. */
const repository = process.env.QUORATE_REPOSITORY ?? join(import.meta.dirname, "../../..");
const folder = join(repository, "gateway/web/till");
const names = ["machine", "counter", "basket", "settling", "books", "ration", "quantity", "id", "card", "language", "entry"];
const [machine, counter, baskets, settling, books, ration, quantity, ids, cards, language, entry] = await Promise.all(
  names.map((name) => import(join(folder, `${name}.js`))),
);
const [late, memories, tasks, shares] = await Promise.all(
  ["late", "memory", "tasks", "shares"].map((name) => import(join(folder, `${name}.js`))),
);
const json = (...path) => JSON.parse(readFileSync(join(...path), "utf8"));
const vectors = (name) => json(repository, `proto/vectors/${name}.json`);

const NOW_MS = Date.parse("2026-04-07T08:00Z");
const at = (ms) => ({ seconds: ms / 1000, nanos: 0 });
const UNANSWERED = { kind: "unanswered" };
const MARK = 7;
const [car, , , household] = vectors("cards").cases.map((it) => it.text);

const limit = (more) => ({ amount: "", sales: 0, classes: [], products: [], perMember: false, ...more });
const PLATE = { name: "PLATE", shapes: ["A{2,3}9{4}", "9{5,7}"], checks: [] };
const fuel = {
  id: "fuel",
  extended: true,
  timeZone: "UTC",
  proxyGrounds: [],
  idSchemes: ["PLATE"],
  idSchemeDefinitions: [PLATE],
  cards: 1,
  exceptions: [{ ground: "ambulance", liftsLimits: true }],
  products: [
    { id: "petrol", decimals: 3, weight: "1" },
    { id: "can", decimals: 0, weight: "0.1" },
  ],
};
const LIMITS = [
  limit({ amount: "15", classes: ["car"] }),
  limit({ amount: "0.02", classes: ["household"], products: ["petrol"], perMember: true }),
];
const lines = (...pairs) => pairs.map(([product, quantity]) => ({ product, quantity }));
const sale = (litres, more) => ({
  ...{ requestId: "sale", program: "fuel", soldAtMs: NOW_MS - 1000, mark: MARK, name: { ending: "4", holderClass: "car" } },
  ...books.withLines(lines(["petrol", litres])),
  ...more,
});

class Till {
  state = machine.INITIAL;
  effects = [];

  constructor(known = {}, rule = {}) {
    const [start, end] = [at(NOW_MS - 3600_000), at(NOW_MS + 3600_000)];
    const limits = (rule.limits ?? LIMITS).map((limit) => ({ limit, windowStart: start }));
    const period = { start, end, closed: 0, largestSale: 20, birthYearLimits: [], proxies: [], ...rule, limits };
    this.on(machine.learned, { device: {}, site: { programs: [fuel] }, rules: { fuel: [period] }, ...known });
  }

  on(event, detail) {
    // This clerk reads each screen for a second.
    const clocks = { machineMs: NOW_MS, steadyMs: this.state.time.steadyMs + 1000 };
    const { state, effects } = machine.update(this.state, clocks, event, detail);
    this.state = state;
    this.effects.push(...effects);
    return this;
  }

  press = (key) => this.on(machine.pressed, key);
  write = (amount) => this.on(baskets.activeTyped, amount);
  work = (type) => this.effects.filter((it) => it.type === type);

  type(text) {
    for (const key of text)
      this.on(counter.typed, { value: this.state.entry.text + key, caret: this.state.entry.text.length + 1 });
    return this;
  }

  serve(text, answer = UNANSWERED, memory = undefined) {
    return this.on(counter.scanned, text).answer(answer, memory);
  }

  answer(answer, memory) {
    return this.on(counter.checked, { serial: this.state.checks, mark: MARK, answer, memory });
  }

  /** The journal has the last sale that the clerk has confirmed. */
  keep() {
    const { serial, sale } = this.work("sell").at(-1);
    return this.on(counter.sold, { serial, sale: { ...sale, requestId: "new" }, changes: [] });
  }

  get basket() {
    return ration.basketOf(this.state);
  }
}

test("IDs of defined schemes are read as the shared vectors say", () => {
  const { schemes, cases } = vectors("defined-ids");
  assert.ok(cases.length > 0);
  for (const { scheme, typed, normalized, result } of cases) {
    const checks = (schemes[scheme].check ?? []).map((it) => (it.map ? { kind: 3, ...it } : { kind: it === "luhn" ? 1 : 2 }));
    const accepted = [{ name: scheme, shapes: schemes[scheme].shapes, checks }];
    assert.equal(ids.normalize(typed, accepted), normalized);
    const id = ids.whole(normalized, accepted);
    const reading = id && ids.read(id, NOW_MS, accepted);
    assert.deepEqual(reading ? { id_digit: reading.idDigit } : { fault: id ? "check-digit" : "shape" }, result, typed);
    if (id && !reading) assert.equal(entry.faultOf({ text: normalized, isEnded: true }, accepted), "check-digit");
  }
});

test("cards are read and checked as the shared vectors say", async () => {
  const { cases, typed, invalid, public_keys, program } = vectors("cards");
  const keys = public_keys.map((hex) => Buffer.from(hex, "hex"));
  assert.ok(cases.length * typed.length * invalid.length > 0);
  for (const it of cases) {
    const card = cards.readCard(it.text);
    const { bytes, ...fields } = card;
    assert.deepEqual(fields, { program, holderClass: it.class, members: it.members, serial: it.serial, idDigit: it.id_digit });
    assert.equal(Buffer.from(bytes).toString("hex"), it.bytes);
    assert.ok(await cards.isGenuine(card, keys), it.note);
  }
  for (const text of typed) assert.equal(ids.normalize(text, [PLATE]), car);
  for (const { note, text, fault } of invalid) {
    const card = cards.readCard(text);
    assert.equal(card === null, fault === "not-a-card", note);
    if (card) assert.equal(await cards.isGenuine(card, keys), fault === "other-program", note);
  }
});

test("quantities are read exactly, and a separator that may mean thousands is not guessed", () => {
  const read = (text, decimals = 3, mark = ".") => quantity.readQuantity(text, { decimals }, mark);
  for (const text of ["12.5", "12,5", " ١٢٫٥ ", "۱۲٫۵", "１２．５", "१२.५", "12.5000", "+012,50"])
    assert.equal(read(text), 12_500, text);
  assert.deepEqual(
    ["1.005", "0,125", ".5", "7.", "-0.25", "1000000"].map((it) => read(it)),
    [1005, 125, 500, 7000, -250, 1e9],
  );
  assert.deepEqual([read("6,600"), read("6.600", 3, ","), read("1.000", 0)], ["ambiguous", "ambiguous", "ambiguous"]);
  assert.deepEqual([read("1.0001"), read("1.5", 0)], ["decimals", "decimals"]);
  for (const text of ["", ".", "-", "1e3", "1,000.5", "1 000", "12 L", "1000000.001"]) assert.equal(read(text), "quantity", text);
  assert.deepEqual(
    [-250, 0, 1005, 12_000].map((steps) => quantity.textOf(steps, 3)),
    ["-0.25", "0", "1.005", "12"],
  );
  assert.deepEqual(quantity.summed(lines(["a", "0.1"], ["a", "0.2"])), lines(["a", "0.3"]));
});

test("a number that can go on is checked only after Enter, and a scanned card once", () => {
  const asked = (till) => till.work("check").map(({ question }) => question.citizen.number);
  assert.deepEqual(asked(new Till().type("CAB1234")), ["CAB1234"]);
  assert.deepEqual(asked(new Till().type("123456")), []);
  assert.deepEqual(asked(new Till().type("123456").press("Enter")), ["123456"]);
  assert.deepEqual(asked(new Till().type(car).press("Enter").type(household)), [car, household]);
  assert.deepEqual(asked(new Till().type(car.slice(0, 50)).type(household)), [household]);
});

test("without a connection, the offer is the card's limit less the sales of this till", () => {
  const { lines: offered, orLess, isDoubtful } = new Till({ sales: [sale("12.345")] }).serve(car).basket;
  assert.deepEqual([offered, orLess, isDoubtful], [lines(["petrol", "2.655"]), true, false]);
  assert.equal(new Till().serve(household).basket.remaining, 19_980);
  assert.equal(new Till().serve(household).press("F2").basket.isEntitled, false);
  assert.equal(new Till({}, { dayDigits: { digits: [1, 3, 5, 7, 9] } }).serve(car).basket.denial, 2);
  assert.equal(new Till({ sales: [sale("1")] }, { limits: [...LIMITS, limit({ sales: 1 })] }).serve(car).basket.denial, 3);
  assert.equal(new Till({}, { limits: [], limit: 3 }).serve("CAB1234").basket.remaining, 3000, "a rule without a list");
  const beyond = new Till().serve(car).write("16");
  assert.deepEqual(beyond.press("F12").work("sell"), []);
  assert.equal(beyond.press("Shift+F12").work("sell").length, 1);
  assert.deepEqual(new Till().serve(car).write("20.0010").press("Shift+F12").work("sell"), [], "above the largest sale");
});

test("a basket counts by weight, and only an exception goes beyond the ledger's answer", () => {
  const yes = { kind: "yes", verdict: { purchases: [], standings: [{ limit: LIMITS[0], allowed: "15", remaining: "0.6" }] } };
  const till = new Till().serve(car, yes).write("0,3").press("Shift+F2");
  assert.deepEqual([till.basket.remaining, till.work("check").length], [3, 1]);
  assert.deepEqual(till.write("4").press("Shift+F12").work("sell"), []);
  const [{ question, sale }] = till.write("3").press("F12").work("sell");
  assert.deepEqual([question.lines, question.orLess, sale.quantity], [lines(["petrol", "0.3"], ["can", "3"]), false, 1]);
  const lifted = new Till().on(counter.chosen, { exception: "ambulance" }).serve(car, yes);
  assert.equal(lifted.basket.fault, "noQuantity");
  assert.equal(lifted.write("18").press("F12").work("sell")[0].question.exception, "ambulance");
});

test("only a grant can be raised, and only if the clerk overrules the till", () => {
  const settled = (sold, text, key = "F12") => {
    const till = new Till({ sales: [sold] }).press("Shift+F4").on(settling.lineDrafted, { at: 0, text }).press(key);
    return till.state.task?.problem ?? till.work("settle").map((it) => [it.lines[0].quantity, it.isRaised]);
  };
  const grant = sale("15", { orLess: true });
  assert.deepEqual([settled(grant, "7,50"), settled(grant, "0")], [[["7.5", false]], [["0", false]]]);
  assert.deepEqual([settled(grant, ""), settled(grant, "-1"), settled(grant, "150")], ["noQuantity", "quantity", "farBeyond"]);
  assert.deepEqual([settled(grant, "16"), settled(grant, "1234", "Shift+F12")], ["beyondGrant", "farBeyond"]);
  assert.deepEqual(settled(grant, "15.2", "Shift+F12"), [["15.2", true]]);
  assert.deepEqual([settled(sale("15"), "16", "Shift+F12"), settled(sale("15"), "15")], ["beyondSale", []]);
});

/** Its window is in hours from now. */
const allowance = (remaining, from, until, more) => ({
  ...{ limit: limit({ amount: "15" }), allowed: "15", remaining },
  ...{ windowStart: at(NOW_MS + from * 3600_000), windowEnd: at(NOW_MS + until * 3600_000), ...more },
});
const verdict = (remaining, more) => ({
  ...{ purchases: [], decidedAt: at(NOW_MS - 60_000), windowEnd: at(NOW_MS + 3600_000), holderClass: "car", members: 1 },
  standings: [allowance(remaining, -1, 1, { limit: LIMITS[0] })],
  allowances: [allowance(remaining, -1, 1)],
  ...more,
});
const NO_RATION = allowance("0", -1, 1, { limit: limit({ amount: "0" }), allowed: "0" });
const granted = (remaining) => ({ kind: "yes", verdict: verdict(remaining) });
const USED_UP = { kind: "no", verdict: verdict("0", { reason: 1 }) };

test("nothing is offered while the ledger is asked, unless the clerk goes on without it", () => {
  const till = new Till().serve(car, { kind: "asking" }).press("F12");
  assert.deepEqual([till.basket, till.work("sell")], [null, []]);
  assert.equal(till.press("Shift+F12").answer({ kind: "asking" }).basket.remaining, 15_000);
  assert.deepEqual([till.work("sell"), till.answer(USED_UP).basket], [[], null]);
});

test("an answer that comes after the sale is compared with it", () => {
  const objection = (till) => late.objectionTo(till.state, "new");
  const sold = (litres = "") => new Till().serve(car).write(litres).press("F12");
  assert.deepEqual(objection(sold().keep().answer(USED_UP)), { answer: USED_UP });
  assert.deepEqual(objection(sold().answer(USED_UP).keep()), { answer: USED_UP }, "while the slip is written");
  assert.deepEqual(objection(sold().keep().answer(granted("4"))).left, { product: "petrol", quantity: "4" });
  assert.equal(objection(sold("4").keep().answer(granted("4"))), null);
  const counted = { kind: "no", verdict: verdict("0", { purchases: [{ requestId: "new" }] }) };
  assert.equal(objection(sold().keep().answer(counted)), null, "the slip has overtaken the check");
  const next = sold().keep();
  const serial = next.state.checks;
  next.serve(household).on(counter.checked, { serial, answer: USED_UP });
  assert.deepEqual([objection(next).answer, next.state.customer.answer], [USED_UP, UNANSWERED]);
  const sales = [{ ...next.state.books.sales[0], ...next.work("amend")[0].fields }];
  assert.deepEqual(objection(new Till({ sales }).on(late.objectionsRecalled)).answer.verdict.reason, 1, "after a reload");
  const [kept] = next.state.books.sales;
  assert.equal(objection(next.on(machine.learned, { sales: [{ ...kept, undoId: "undo" }] })), null);
});

test("without a connection, the till knows its earlier sales and the ledger's last answer", () => {
  const left = (memory, id = car, rule = {}) => new Till({}, rule).serve(id, UNANSWERED, memory).basket.remaining;
  const told = (memory, said, isUnsent = false) => memories.withVerdict(memory, said, () => isUnsent);
  const own = memories.withSale(memories.NOTHING, "sale", sale("10"));
  assert.equal(left(own), 5000);
  assert.equal(left(memories.withSale(own, "sale", sale("10", { soldAtMs: NOW_MS - 7200_000 }))), 15_000, "of the last window");
  assert.equal(left(told(memories.NOTHING, USED_UP.verdict)), 0);
  assert.equal(left(told(memories.NOTHING, verdict("0", { allowances: [allowance("0", -3, -1)] }))), 15_000);
  const shared = told(own, verdict("2"));
  assert.equal(left(shared), 2000, "its own sale counts once");
  assert.equal(left(memories.withSale(shared, "sale", sale("7.5"))), 4500, "after a settlement");
  assert.equal(left(memories.withSale(shared, "sale", sale("10", { undoId: "undo" }))), 12_000);
  assert.equal(left(told(own, verdict("12"), true)), 2000, "a slip that the answer has not counted");
  assert.equal(left(told(own, verdict("15", { purchases: [{ requestId: "sale", voidedAt: at(NOW_MS) }] }))), 15_000);

  const typed = new Till().serve("CAB1234", UNANSWERED, told(memories.NOTHING, verdict("15"))).basket;
  assert.deepEqual([typed.remaining, typed.isGuessed, typed.shares.length], [15_000, false, 1]);
  const blocked = told(memories.NOTHING, { decidedAt: at(NOW_MS), purchases: [], detail: 2, allowances: [NO_RATION] });
  assert.equal(new Till().serve(car, UNANSWERED, blocked).basket.isDoubtful, true);

  const older = { site: { programs: [{ ...fuel, extended: false, products: [{ id: "mask" }] }] } };
  const rule = { limits: [], limit: 3, windowStart: at(NOW_MS - 3600_000) };
  const elsewhere = told(
    memories.NOTHING,
    verdict("", { holderClass: "", allowances: [allowance("1", -1, 1, { limit: limit({ amount: "3" }), allowed: "3" })] }),
  );
  assert.equal(new Till(older, rule).serve(car, UNANSWERED, elsewhere).basket.remaining, 1);
});

const allowing = (allowances, more, memory = memories.NOTHING) =>
  memories.withVerdict(memory, verdict("15", { allowances, ...more }), () => false);

test("all allowances hold until they end, with or without a rule, and replace their limit", () => {
  const left = (memory, known) => new Till(known).serve(car, UNANSWERED, memory).basket.remaining;
  const rolling = allowing([allowance("0.1", -72, -1), allowance("4", -48, 24), allowance("9", -24, 48)]);
  assert.deepEqual([left(rolling), left(rolling, { rules: {} }), left(rolling, { sales: [sale("1")] })], [4000, 4000, 3000]);
  assert.equal(left(allowing([allowance("18", -1, 1, { allowed: "25" })])), 18_000, "an operator's grant");
  assert.equal(
    left(allowing([allowance("30", -1, 1, { limit: limit({ amount: "30" }), allowed: "30" })])),
    15_000,
    "a lowered rule",
  );
  for (const more of [{ reason: 4 }, { decidedAt: at(NOW_MS - 120_000) }]) assert.equal(allowing([], more, rolling), rolling);
});

test("a refusal holds without a connection, and no exception lifts it", () => {
  const refusal = allowing([NO_RATION]);
  // As release 1.0.0 has stored it.
  const stored = { sales: [], told: { ...refusal.told, standings: [] } };
  for (const memory of [refusal, stored]) {
    const till = new Till().on(counter.chosen, { exception: "ambulance" }).serve(car, UNANSWERED, memory).write("1");
    assert.deepEqual([till.basket.isEntitled, till.press("F12").work("sell")], [false, []]);
  }
  assert.deepEqual(
    [13, 14].map((days) => memories.allowancesAt(stored.told, NOW_MS + days * 86_400_000).length),
    [1, 0],
  );
});

test("an unknown holder gets the ration that the gateway has published, less the sales of this till", () => {
  const memory = memories.withSale(memories.NOTHING, "sale", sale("10"));
  const unknownHolderLimits = [{ limit: limit({ amount: "12" }) }];
  const { basket } = new Till({}, { unknownHolderLimits }).serve("CAB1234", UNANSWERED, memory);
  assert.deepEqual([basket.remaining, basket.isGuessed], [2000, true]);
});

test("with a connection, waiting slips count as far as the answer lacks them", () => {
  const left = (...purchases) =>
    new Till({ sales: [sale("6", { isPaper: true })] }).serve(car, { kind: "yes", verdict: verdict("10", { purchases }) }).basket
      .remaining;
  const listed = (litres) => ({ requestId: "sale", lines: lines(["petrol", litres]) });
  assert.deepEqual([left(), left(listed("5")), left(listed("6")), left(listed("7"))], [4000, 9000, 10_000, 10_000]);
});

test("what release 1.0.0 has stored of an answer in the older form still holds", () => {
  const told = { atMs: NOW_MS - 1000, standings: [{ remaining: "1", untilMs: NOW_MS + 1000 }], counted: [] };
  const till = new Till(
    { site: { programs: [{ ...fuel, extended: false, products: [{ id: "mask" }] }] } },
    { limits: [], limit: 3 },
  );
  assert.equal(till.serve(car, UNANSWERED, { sales: [], told }).basket.remaining, 1);
});

test("a memory ends with its last allowance or the longest window of the rule, whichever is later", () => {
  const period = { end: at(NOW_MS + 1000), windowStart: at(NOW_MS - 1000), limits: [{ windowStart: at(NOW_MS - 90_000) }] };
  assert.deepEqual(
    [[period], undefined].map((it) => NOW_MS - memories.horizonMs(it, NOW_MS)),
    [90_000, 35 * 86_400_000],
  );
  const memory = memories.withVerdict(memories.withSale(memories.NOTHING, "sale", sale("10")), verdict("5"), () => false);
  const laterMs = NOW_MS + 3600_000;
  assert.equal(memories.pruned(memory, NOW_MS, NOW_MS), memory);
  assert.equal(memories.pruned(memory, NOW_MS - 90_000, laterMs), memory);
  assert.deepEqual(memories.pruned(memory, NOW_MS - 2000, laterMs), { sales: memory.sales });
  assert.equal(memories.pruned(memory, NOW_MS, laterMs), null);
});

test("the stock is not counted while a grant of its product is open", () => {
  const count = (sold) => {
    const till = new Till({ sales: [sold] }).press("Shift+F6").on(tasks.drafted, "5000").press("F12");
    return till.state.task?.problem ?? till.work("count").length;
  };
  assert.deepEqual([count(sale("15", { orLess: true })), count(sale("5", { orLess: true, isSettled: true }))], ["openGrant", 1]);
});

test("what a settlement gives back is held for tickets again", () => {
  const grant = sale("15", { held: lines(["petrol", "10"]) });
  const deltas = (before, after) => books.heldChanges(before, after).map(({ request }) => request.decimalDelta);
  assert.deepEqual(deltas({ ...grant, isUnsure: true }, grant), ["-10"]);
  assert.deepEqual(deltas(grant, { ...grant, lines: lines(["petrol", "7.5"]) }), ["2.5"]);
});

test("the offer is no more than one sale may have", () => {
  const offered = (largestSale) => {
    const { remaining, most } = new Till({}, { largestSale }).serve(car).basket;
    return [remaining, most];
  };
  assert.deepEqual(offered(10), [15_000, 10_000]);
  assert.deepEqual(offered(20), [15_000, 15_000]);
});

test("a journal of format 4 is read: its open visit, a settlement on a slip, what it remembers, and its count", async () => {
  const { facts, sales, slips } = json(import.meta.dirname, "till-format-4.json");
  assert.equal(facts.format, 4);
  const known = { ...books.UNREAD, ...facts, site: books.siteFrom(facts.site), sales, slips };
  const settled = sales.find((it) => it.isSettled);
  assert.deepEqual([sales.filter(books.isAuthorised).map((it) => it.pump), slips[0].lines], [[1], lines(["petrol", "6.5"])]);
  // Of 15 L, the car had bought 4 L elsewhere.
  const answer = { reading: {}, answer: UNANSWERED, memory: facts[`memory ${settled.tag}`] };
  const state = { ...machine.INITIAL, books: { ...known, sales: [] }, nowMs: settled.soldAtMs + 60_000 };
  const [{ afterSale }, { closingOf }] = await Promise.all(["receipt", "closing"].map((it) => import(join(folder, `${it}.js`))));
  const left = [shares.sharesOf(state, answer), afterSale(known, settled).shares].map((all) => all.map((it) => it.left));
  assert.deepEqual(left, [[4_500_000_000_000n], [4_500_000_000_000n]]);
  assert.equal(closingOf(state).products[0].counts[0].variance, -9_100_000);
});

test("a journal of format 3 is read, and the stock allows for all that waits in it", () => {
  const { facts, sales, slips } = json(import.meta.dirname, "till-format-3.json");
  assert.equal(facts.format, 3);
  const known = { ...books.UNREAD, site: books.siteFrom(facts.site), changes: facts.changes, sales, slips };
  assert.deepEqual(
    slips.map((slip) => [slip.quantity, slip.lines[0].quantity]),
    [[4, "3.125"]],
  );
  assert.deepEqual(
    sales.filter(books.isAuthorised).map((sale) => sale.lines),
    [lines(["petrol", "25"])],
  );
  assert.equal(sales.filter(books.isUnreported).length, 2);
  // Received, given back of 40 L, on the slip, and granted.
  assert.equal(books.shelf(known, "petrol").onHand, 6_600_500 + 10_000 - 3125 - 25_000);
});

test("the browser chooses among the program's languages, and Korea's pages have Korean and English", () => {
  const known = ["en", "ko", "es", "ar"].map((tag) => ({ tag, name: tag, isAdded: false }));
  const chosen = (program, ...wanted) => Object.values(language.choose(program, known, wanted)).slice(0, 3);
  const listing = (...tags) => ({ extended: true, languages: tags.map((language) => ({ language })) });
  assert.deepEqual([chosen({}, "es-PE", "en")[0], chosen({}, "en-GB")[0]], ["ko", "en"]);
  const inZone = (timeZone) => chosen({ timeZone }, "es-PE")[0];
  assert.deepEqual(["America/Lima", "Asia/Seoul"].map(inZone), ["es", "ko"]);
  assert.deepEqual([chosen(listing(), "si")[0], chosen(listing(), "ar-EG")[0]], ["en", "ar"]);
  assert.deepEqual(chosen(listing("en", "es"), "qu", "es-PE"), ["es", "es", "es-PE"]);
  assert.deepEqual(chosen(listing("zh-TW", "es"), "ko"), ["zh-TW", "en", "en"]);
  known.push({ tag: "pt-BR", name: "Português", isAdded: true });
  assert.deepEqual(chosen(listing("en", "pt"), "pt-PT"), ["pt", "pt-BR", "pt-PT"]);
  assert.deepEqual([chosen(listing(), "pt")[1], chosen({}, "pt")[1], chosen(listing("es"), "pt")[1]], ["pt-BR", "pt-BR", "es"]);
  assert.deepEqual(language.choose({}, known, []).offered, ["ko", "en", "pt-BR"]);
  const names = ["pt", "de", "a-b"].map((tag) => language.nameOf(known, tag));
  assert.deepEqual(names, ["Português", "Deutsch", "a-b"]);
});

test("every language has every text, with the same gaps, and the scripts use no other", () => {
  const file = (tag) => json(folder, `languages/${tag}.json`);
  const shape = (texts, name) => {
    if (typeof texts !== "string" && !texts.other)
      return Object.keys(texts).flatMap((key) => shape(texts[key], `${name}.${key}`));
    return [`${name} ${(texts.other ?? texts).match(/\{\d\}/g)?.sort() ?? ""}`];
  };
  const english = shape(file("en"), "words").sort();
  const shipped = readdirSync(join(folder, "languages")).map((name) => name.replace(".json", ""));
  for (const tag of shipped) assert.deepEqual(shape(file(tag), "words").sort(), english, tag);
  const scripts = readdirSync(folder).filter((name) => name.endsWith(".js"));
  const used = scripts.flatMap((name) => readFileSync(join(folder, name), "utf8").match(/\bwords(\.(?!js\b)\w+)+/g) ?? []);
  assert.deepEqual(
    used.filter((name) => !english.some((it) => it.startsWith(`${name} `) || it.startsWith(`${name}.`))),
    [],
  );
  const { visits } = language.compile(file("ar"), new Intl.PluralRules("ar")).ration;
  assert.deepEqual([1, 2, 3, 11].map(visits), ["زيارة واحدة", "زيارتان", "3 زيارات", "11 زيارة"]);
});

test("more than was left before an uncounted week needs the clerk", () => {
  const answeredAtMs = NOW_MS - 7 * 86_400_000;
  const till = new Till({ clock: { aheadMs: 0, answeredAtMs, isAsGateway: true } });
  const [today] = till.state.books.rules.fuel;
  const start = at(answeredAtMs);
  const before = { ...today, start, end: today.start, limits: LIMITS.map((limit) => ({ limit, windowStart: start })) };
  till.on(machine.learned, { rules: { fuel: [before, today] } });
  till.serve(car, UNANSWERED, memories.withSale(memories.NOTHING, "sale", sale("10", { soldAtMs: answeredAtMs })));
  const slips = (litres) => till.write(litres).press("F12").work("sell").length;
  assert.deepEqual([slips("6"), slips("5")], [0, 1]);
});
