// The till: type a whole ID and the answer is there; Enter sells. Without a connection it sells on slips.

import { html, render, signal } from "./libraries.js";
import { Enrol, isKept } from "./enrol.js";
import { aheadOfGatewayMs, call, handIn, ownKeys, refusal } from "./gateway.js";
import { clean, hasLetters, hidden, idAtEnd, isBeginning, nameOf, printed, whole } from "./id.js";
import * as journal from "./journal.js";
import * as saved from "./saved.js";
import { mark, seal, sign, signedBytes, timestamp, unixMs } from "./slip.js";
import { isKorean, switchLanguage, words } from "./words.js";

/** Decisions and outcomes of the contract. */
const GRANTED = 1;
const REJECTED = 4;
const NOT_DECIDED = 5;
/** Rejections that no later try can change. */
const FINAL = new Set([9, 10, 11]);
/** Rejections because of the time of the sale: too old, in the future, and before the last answer. */
const WRONG_TIME = new Set([1, 2, 13]);
/** Units that one change of the stock may have. */
const UNITS_MAX = 1000000;
/** The stock has a sale after this time, milliseconds. */
const STOCK_DELAY = 1500;
/** A clock that is wrong by less is right, milliseconds. */
const CLOCK_TOLERANCE = 10000;
/** The clerk is told of a clock that is wrong by more, milliseconds. */
const CLOCK_WARNING = 300000;
/** How often the time of an answer is kept, although the clock is as right or wrong as before, milliseconds. */
const CLOCK_KEPT = 3600000;
/** How long a clerk waits before a slip is offered, milliseconds. */
const PATIENCE = 1500;
/** Characters of a scanner follow each other faster than this, milliseconds. */
const SCAN = 35;
/** The shortest and the longest mean pause between two tries to hand slips in, milliseconds. */
const PAUSE_MIN = 5000;
const PAUSE_MAX = 40000;
/** A larger ration is shown as a number only. */
const BOXES_MAX = 10;

/** The names of this till and its site; null: not read yet, undefined: it is not enrolled. */
const device = signal(null);
const site = signal(null);
const isOnline = signal(true);
const slipsWaiting = signal(0);
/** Why the ledger has rejected some of them, each reason once. */
const rejections = signal([]);
/** Slips that the ledger has rejected because of their time, and whose right time only the clerk can tell. */
const misdated = signal([]);
/** Why the ledger refuses this till; null: it does not. */
const refused = signal(null);
const sales = signal([]);
/** The site's products and notice, from the last answer. */
const stock = signal(null);
/** The product that the clerk has chosen; empty: the program's first. */
const product = signal("");
const typed = signal("");
const quantity = signal(1);
/** Why another person buys for the customer; empty: nobody does. */
const ground = signal("");
/** The ID of that person, which some rules accept on their day. It is never recorded. */
const buyer = signal("");
/** `kind` is ready, checking, wrong, hangul, yes, no, unanswered, sold or failed. */
const screen = signal({ kind: "ready" });
const task = signal(null);

const startedOn = new Date().toDateString();

/** Units of a ration, from the last answer: what most customers buy. */
let usual = 1;

/**
 * What answers have shown of this machine's clock: how far it is ahead of the ledger's, milliseconds, and the ledger's time in
 * an answer of the last hour of sales. It is kept, because the clock can change while the browser is closed.
 * `isAsGateway`: it agrees with the gateway's clock, so a difference from the ledger's comes from the clock of a trial.
 */
let clock = { aheadMs: 0, answeredAtMs: null, isAsGateway: false };
/** Whether there was an answer since the page was opened. */
let isClockKnown = false;

/** The ledger's time as far as it is known, Unix milliseconds. */
const now = () => Date.now() - clock.aheadMs;

function compareClocks(answeredAt) {
  isClockKnown = true;
  const answeredAtMs = Number(answeredAt.seconds) * 1000;
  const aheadMs = Date.now() - answeredAtMs;
  const isAsGateway = Math.abs(aheadOfGatewayMs) <= CLOCK_WARNING;
  const newer = { aheadMs: Math.abs(aheadMs) > CLOCK_TOLERANCE ? aheadMs : 0, answeredAtMs, isAsGateway };
  const ageMs = answeredAtMs - (clock.answeredAtMs ?? 0);
  const isUnchanged = Math.abs(newer.aheadMs - clock.aheadMs) <= CLOCK_TOLERANCE && isAsGateway === clock.isAsGateway;
  if (isUnchanged && ageMs >= 0 && ageMs < CLOCK_KEPT) return;
  clock = newer;
  journal.setFact("clock", clock);
  // The list of the day and the times of waiting slips may need a correction.
  readJournal();
  handInNow();
}

function learn(verdict) {
  if (verdict.decidedAt) compareClocks(verdict.decidedAt);
  if (verdict.limit !== usual) {
    usual = verdict.limit;
    journal.setFact("usual", usual);
  }
}

/** The customer at the counter: their ID is only here, until the sale is made. */
let customer = null;
let lastKeyAt = 0;

const focusId = () => document.getElementById("id")?.focus();

function clear(next = { kind: "ready" }) {
  customer = null;
  typed.value = "";
  ground.value = buyer.value = product.value = "";
  screen.value = next;
}

async function type(text) {
  const { idSchemes } = site.value;
  const all = clean(text, idSchemes);
  // What follows a whole number is the next customer's.
  const first = whole(all, idSchemes);
  const next = first ? all.slice(first.number.length) : "";
  const id = whole(next || all, idSchemes);
  const own = id?.number ?? (next || all);
  if (customer && (next || own !== customer.id.number)) clear();
  typed.value = own;
  if (!id) {
    // A keyboard that writes Hangul writes no letters of an ID.
    if (hasLetters(idSchemes) && /\p{Script=Hangul}/u.test(text)) screen.value = { kind: "hangul" };
    else if (own) screen.value = { kind: isBeginning(own, idSchemes) ? "ready" : "wrong" };
    return;
  }
  if (customer) return;
  const name = nameOf(id, now());
  if (!name) {
    screen.value = { kind: "wrong" };
    return;
  }
  const requestId = crypto.randomUUID();
  // Encrypted while the clerk reads the answer.
  customer = { id, name, requestId, sealed: seal(site.value.sealingKey, id, requestId) };
  await check(customer);
}

const proxy = () => ({ ground: ground.value, buyer: whole(buyer.value, site.value.idSchemes) ?? undefined });

const goods = (current, units) => ({
  citizen: current.id,
  program: site.value.program,
  product: product.value,
  quantity: units,
  proxy: ground.value ? proxy() : undefined,
});

/** Another rule may apply to the same customer. */
function setGround(next) {
  ground.value = next;
  if (customer && !customer.isBeingSold) check(customer);
}

function chooseGround(event) {
  setGround(event.target.value);
  focusId();
}

function typeBuyer(event) {
  const { idSchemes } = site.value;
  const text = clean(event.target.value, idSchemes);
  const id = whole(text, idSchemes);
  buyer.value = id?.number ?? text;
  if (!id) return;
  setGround(ground.value);
  focusId();
}

/** The choice after the present one, and after the last the first. */
const following = (choices, present) => choices[(choices.indexOf(present) + 1) % choices.length];

const grounds = () => ["", ...site.value.proxyGrounds];

/** What `product` can be, in the order of the site's products. */
const productChoices = () => site.value.products.map(({ id }, at) => (at === 0 ? "" : id));

const productOf = (choice) => site.value.products[productChoices().indexOf(choice)];

function chooseProduct(event) {
  product.value = event.target.value;
  focusId();
}

/** Checks so far. Only the answer to the last is shown. */
let checks = 0;

async function check(current) {
  const number = (checks += 1);
  const isCurrent = () => customer === current && checks === number;
  current.mark ??= await mark((await ownKeys()).marking, current.id);
  if (!isCurrent()) return;
  screen.value = isOnline.value ? { kind: "checking" } : { kind: "unanswered" };
  quantity.value = usual;
  const waited = setTimeout(() => isCurrent() && (screen.value = { kind: "unanswered" }), PATIENCE);
  try {
    const { verdict } = await call("Ration", "check", goods(current, 1));
    if (!isOnline.value) handInNow();
    isOnline.value = true;
    learn(verdict);
    if (!isCurrent() || !["checking", "unanswered"].includes(screen.value.kind)) return;
    quantity.value = Math.max(1, verdict.remaining);
    screen.value = { kind: verdict.decision === GRANTED ? "yes" : "no", verdict };
  } catch (error) {
    const next = failure(error);
    if (isCurrent()) screen.value = next;
  } finally {
    clearTimeout(waited);
  }
}

/** The screen after a call has failed. Without an answer, a slip is offered. */
function failure(error) {
  const reason = refusal(error);
  isOnline.value = reason !== null;
  return reason === null ? { kind: "unanswered" } : { kind: "failed", reason };
}

/** What the till remembers of a sale. Its ID can only be read by a gateway. */
async function remembered({ requestId, name, mark, sealed }, { program, product, quantity }, isPaper) {
  return { requestId, name, mark, program, product, quantity, sealed: await sealed, isPaper, soldAtMs: now() };
}

const sumOfUnits = (sales) => sales.reduce((sum, sale) => sum + sale.quantity, 0);

/**
 * Units that the customer has bought here today and the ledger's answer does not include: all without an answer, and
 * otherwise those of slips that still wait.
 */
function boughtUnseen() {
  const { kind } = screen.value;
  const isUnseen = (sale) => isSold(sale) && (kind === "unanswered" || journal.isWaiting(sale));
  // Two people can have the same mark, but hardly the same name, too.
  const isTheirs = (sale) => sale.mark === customer?.mark && words.customer(sale.name) === words.customer(customer.name);
  return sumOfUnits(sales.value.filter((sale) => isTheirs(sale) && isUnseen(sale)));
}

async function sell() {
  const current = customer;
  const sellNow = { yes: sellOnline, unanswered: sellOnPaper }[screen.value.kind];
  // A second Enter must not write a second slip.
  if (!current || !sellNow || current.isBeingSold) return;
  current.isBeingSold = true;
  await sellNow(current, goods(current, quantity.value));
  current.isBeingSold = false;
}

async function sellOnline(current, request) {
  screen.value = { kind: "checking" };
  try {
    const { verdict } = await call("Ration", "record", { ...request, requestId: current.requestId }, 4000);
    if (verdict.decision !== GRANTED) return notSold(current, { kind: "no", verdict });
    const sale = await remembered(current, request, false);
    await journal.putSale(sale);
    sold(current, sale);
  } catch (error) {
    const next = failure(error);
    // A clerk who has turned to the next customer has handed the goods over.
    if (next.kind === "unanswered" && customer !== current) await sellOnPaper(current, request);
    else notSold(current, next);
  }
}

/** Shows why. If the next customer is on the screen already, the message names the one before. */
function notSold(current, next) {
  if (customer === current) {
    screen.value = next;
    return;
  }
  const why = next.verdict ? words.reasons[next.verdict.reason] : explain(next.reason);
  alert(`${words.notSold}: ${words.customer(current.name)}\n${why}`);
}

/** The slip with this time, signed. `clockAheadMs` is how wrong the clock was thought to be. */
async function signed(slip, soldAtMs) {
  const { privateKey } = await ownKeys();
  const timed = { ...slip, soldAt: timestamp(soldAtMs), clockAheadMs: clock.aheadMs };
  return { ...timed, signature: await sign(privateKey, signedBytes(timed)) };
}

async function sellOnPaper(current, request) {
  let sale;
  try {
    sale = await remembered(current, request, true);
    const make = (sequence) => {
      const slip = {
        ...device.value,
        sequence,
        requestId: current.requestId,
        program: sale.program,
        product: sale.product,
        quantity: sale.quantity,
        proxyGround: request.proxy?.ground ?? "",
        sealingKeyId: sale.sealed.sealingKeyId,
        sealedCitizen: sale.sealed.sealed,
        answeredAt: clock.answeredAtMs === null ? undefined : timestamp(clock.answeredAtMs),
      };
      return signed(slip, now());
    };
    await journal.addSlip(make, sale);
  } catch {
    // The disk may be full. Nothing was sold.
    return notSold(current, { kind: "failed", reason: "JOURNAL" });
  }
  sold(current, sale);
}

function sold(current, sale) {
  if (customer === current) clear({ kind: "sold", units: sale.quantity, isPaper: sale.isPaper, name: current.name });
  sales.value = [sale, ...sales.value];
  if (sale.isPaper) slipsWaiting.value += 1;
  else refreshSoon();
}

const refreshSoon = () => setTimeout(refresh, STOCK_DELAY);

/** Reads the list of the day and the waiting slips. */
async function readJournal() {
  let before;
  let kept;
  do {
    before = sales.value;
    kept = await journal.sales(now(), clock.answeredAtMs);
    // Again, if a sale was made meanwhile.
  } while (sales.value !== before);
  sales.value = kept;
  const waiting = await journal.waiting();
  slipsWaiting.value = waiting.length;
  misdated.value = waiting.filter((slip) => isClockKnown && hasWrongTime(slip) && !isExplained(slip));
  rejections.value = [...new Set(waiting.map((slip) => slip.rejection).filter(Boolean))];
}

/** Reads the journal, and the stock if there is a connection. */
async function refresh() {
  await readJournal();
  try {
    const { products, notice, readAt } = await call("Stock", "getStock", {});
    compareClocks(readAt);
    stock.value = { products, notice };
    // On a full disk, only the count in an outage is older.
    journal.setFact("stock", stock.value).catch(() => {});
    isOnline.value = true;
    refused.value = null;
  } catch (error) {
    refused.value = refusal(error);
    isOnline.value = refused.value !== null;
  }
}

const described = (sale) => words.sale(words.customer(sale.name), sale.quantity);

/** Without a connection, the ledger undoes the sale later. */
async function undo(sale) {
  if (!confirm(words.undoWhom(described(sale)))) return;
  if (screen.value.kind === "sold") clear();
  await journal.putSale({ ...sale, undoId: crypto.randomUUID(), isRefused: false });
  await readJournal();
  await settle().catch(() => {});
  await refresh();
}

/** Hands slips in, and then undoes sales: the ledger must know a sale first. */
async function settle() {
  await handInSlips();
  for (const sale of await journal.beingUndone()) {
    const { requestId: saleRequestId, program, sealed: sealedCitizen, undoId: requestId } = sale;
    const { voided } = await call("Ration", "void", { requestId, saleRequestId, program, sealedCitizen });
    await journal.putSale({ ...sale, undoId: null, isUndone: voided, isRefused: !voided, answeredAtMs: now() });
  }
  refreshSoon();
}

const isSold = (sale) => !sale.isUndone && !sale.undoId;

/** Hands slips in, and calls `answered` for each. A slip whose answer is not final needs another try. */
async function handInAll(slips, answered) {
  for (let at = 0; at < slips.length; at += 100) {
    const batch = slips.slice(at, at + 100);
    await handIn(batch, async (answer) => {
      const isOpen = answer.outcome === NOT_DECIDED || (answer.outcome === REJECTED && !FINAL.has(answer.rejection));
      const slip = batch.find((slip) => slip.requestId === answer.requestId);
      if (slip) await answered(slip, answer, !isOpen);
    });
  }
}

const hasWrongTime = ({ rejection }) => WRONG_TIME.has(rejection);

/** Whether an answer has shown since that the clock was wrong when the slip was written. */
const isExplained = ({ clockAheadMs }) => Math.abs(clockAheadMs - clock.aheadMs) > CLOCK_TOLERANCE;

/**
 * Gives slips the right time that were rejected because this machine's clock was wrong. Only these can be changed: their
 * rejection means that the sale is not recorded.
 */
async function correctTimes() {
  const isWrong = (slip) => hasWrongTime(slip) && isExplained(slip);
  for (const { rejection, ...slip } of (await journal.waiting()).filter(isWrong)) {
    const writtenAtMs = unixMs(slip.soldAt) + slip.clockAheadMs;
    await journal.putSlip(await signed(slip, writtenAtMs - clock.aheadMs));
  }
}

const handInSlips = () =>
  navigator.locks.request("slips", async () => {
    await correctTimes();
    await handInAll(await journal.waiting(), async (slip, { outcome, rejection }, isFinal) => {
      if (isFinal) await journal.settle(slip, outcome, now());
      else if (rejection !== (slip.rejection ?? 0)) await journal.putSlip({ ...slip, rejection });
    });
  });

/** Gives a misdated slip the time that the clerk has entered. It no longer has the time of an answer to compare this with. */
async function correctTime(event, { sequence }) {
  event.preventDefault();
  const soldAtMs = fromZone(new FormData(event.target).get("value"));
  if (soldAtMs > now()) return alert(words.inFuture);
  focusId();
  await navigator.locks.request("slips", async () => {
    // It may have been recorded meanwhile.
    const slip = (await journal.waiting()).find((slip) => slip.sequence === sequence && hasWrongTime(slip));
    if (!slip) return;
    const { rejection, answeredAt, ...corrected } = slip;
    await journal.putSlip(await signed(corrected, soldAtMs));
  });
  await settle().catch(() => {});
  await refresh();
}

const saveSlips = async () => saved.download("slips.json", saved.write(await journal.waiting()));

/** Hands in what another till of this site has saved. */
async function handInFile(event) {
  const [file] = event.target.files;
  event.target.value = "";
  let open = -1;
  try {
    const slips = saved.read(await file.text());
    open = slips.length;
    await handInAll(slips, (slip, answer, isFinal) => (open -= isFinal ? 1 : 0));
  } catch (error) {
    if (open < 0) return alert(words.notSlips);
  }
  alert(open > 0 ? words.slipsLeft(open) : words.slipsDone);
}

/** Each night the page starts anew: with the newest version, and with nothing in memory. */
function renew() {
  if (!customer && new Date().toDateString() !== startedOn) location.reload();
}

/** Ends the pause before slips are handed in. */
let handInNow = () => {};
addEventListener("online", () => handInNow());

/** Slips go out by themselves, at most a minute apart, not from all tills at once. */
async function handInLater(pause = PAUSE_MIN) {
  await new Promise((resolve) => {
    handInNow = () => resolve(null);
    setTimeout(resolve, pause * (0.5 + Math.random()));
  });
  let next = PAUSE_MIN;
  const open = [...(await journal.waiting()), ...(await journal.beingUndone())];
  if (open.length > 0) {
    await settle().catch(() => {
      next = Math.min(pause * 2, PAUSE_MAX);
    });
    await refresh();
  } else if (!isOnline.value) {
    await refresh();
  }
  renew();
  handInLater(next);
}

const explain = (reason) => (reason === null ? words.noAnswer : (words.refusals[reason] ?? words.refused(reason)));

/** Units as people write them, such as 1,000; null: these are none. */
function readUnits(text, least) {
  const isNumber = /^(\d+|\d{1,3}(,\d{3})+)$/.test(text.trim());
  const units = Number(text.replaceAll(",", ""));
  return isNumber && units >= least && units <= UNITS_MAX ? units : null;
}

/** Goods in, tickets and the notice: one line each. */
const tasks = {
  F6: { label: words.goodsIn, call: "receiveStock", request: (text) => ({ product: product.value, quantity: readUnits(text, 1) }) },
  F7: { label: words.tickets, call: "setHeld", request: (text) => ({ product: product.value, held: readUnits(text, 0) }) },
  F9: { label: words.notice, call: "setNotice", request: (text) => ({ notice: text }) },
};

/** Changes the stock. The same change has the same request id until it is answered, so that it counts once. */
async function changeStock(method, request) {
  const content = JSON.stringify([method, request]);
  const open = await journal.fact("open change");
  const requestId = open?.content === content ? open.requestId : crypto.randomUUID();
  await journal.setFact("open change", { content, requestId });
  try {
    const { repeatedAnswer } = await call("Stock", method, { ...request, requestId });
    await journal.setFact("open change", null);
    if (repeatedAnswer) alert(words.wasRecorded);
  } catch (error) {
    const reason = refusal(error);
    if (reason !== null) await journal.setFact("open change", null);
    alert(explain(reason));
  }
  await refresh();
}

/** The stock of the chosen product; undefined: it is not known, or the site has never had any. */
const shelf = () => stock.value?.products.find((one) => one.product === productOf(product.value)?.id);

const stopOrResume = () => changeStock(shelf()?.salesStopped ? "resumeSales" : "stopSales", { product: product.value });

async function finish(event) {
  event.preventDefault();
  const { request, call: method } = tasks[task.value];
  const text = new FormData(event.target).get("value");
  // A card that is scanned while the form is open is the next customer's. A notice would publish its number.
  const id = idAtEnd(text, site.value.idSchemes);
  if (id) {
    focusId();
    return type(id.number);
  }
  const change = request(text);
  if (Object.values(change).includes(null)) {
    alert(words.notUnits);
    event.target.elements.value.focus();
    return;
  }
  focusId();
  await changeStock(method, change);
}

function undoLast() {
  const last = sales.value.find(isSold);
  if (last) undo(last);
}

const functionKeys = {
  F2: () => (product.value = following(productChoices(), product.value)),
  F3: () => setGround(following(grounds(), ground.value)),
  F4: undoLast,
  F6: () => (task.value = "F6"),
  F7: () => (task.value = "F7"),
  F8: stopOrResume,
  F9: () => (task.value = "F9"),
};

/** After a click, the keys are the next customer's again. Listens first, because what is clicked may move the focus, too. */
addEventListener("click", ({ target }) => target.closest("form, label, input, select") || focusId(), true);

/**
 * Wherever the focus is, keys are for the customer at the counter: Enter sells, and the space bar presses buttons. Only forms
 * and the buyer's field have their own text.
 */
addEventListener("keydown", (event) => {
  const sincePrevious = event.timeStamp - lastKeyAt;
  lastKeyAt = event.timeStamp;
  const { key, target } = event;
  if (!site.value) return;
  if (target.closest("form")) {
    if (key === "Escape") focusId();
    return;
  }
  if (key in functionKeys) {
    event.preventDefault();
    functionKeys[key]();
  } else if (key === "Escape") {
    clear();
  } else if (key === "Enter") {
    event.preventDefault();
    // A scanner ends with Enter: that is never a sale.
    if (sincePrevious > SCAN && !event.repeat && boughtUnseen() === 0) sell();
  } else if ((key === "+" || key === "-") && customer) {
    event.preventDefault();
    change(key === "+" ? 1 : -1);
  } else if (isText(event) && !target.closest(".choices input")) {
    // The character arrives where the focus is then.
    focusId();
  }
});

/** Whether a key writes something. Keys of a Korean keyboard are called "Process". */
const isText = ({ key, ctrlKey, altKey, metaKey }) =>
  !ctrlKey && !altKey && !metaKey && (key === "Process" || (key.length === 1 && key !== " "));

function change(by) {
  const most = screen.value.verdict?.remaining ?? 99;
  quantity.value = Math.min(Math.max(1, quantity.value + by), Math.max(1, most));
}

/** Writes dates in the program's time zone, whatever this machine's is. Its format is made once, because that is slow. */
function inZone(locale, options) {
  let format;
  return (date) => {
    format ??= new Intl.DateTimeFormat(locale, { ...options, timeZone: site.value.timeZone });
    return format.format(date);
  };
}
const day = inZone(isKorean ? "ko" : "en", { month: "long", day: "numeric", weekday: "short" });
const time = inZone("ko", { hour: "2-digit", minute: "2-digit", hour12: false });

const dateAndTime = inZone("sv", { dateStyle: "short", timeStyle: "short" });

/** A time as a field for it has it, such as 2020-03-11T09:05. */
const toZone = (ms) => dateAndTime(ms).replace(" ", "T");

/** When clocks in the program's time zone show this. */
function fromZone(text) {
  const shownMs = Date.parse(`${text}Z`);
  const offsetMs = (ms) => Date.parse(`${toZone(ms)}Z`) - ms;
  return shownMs - offsetMs(shownMs - offsetMs(shownMs));
}

/** The time of a sale of today, and the day of an older one. */
const when = (date) => (day(date) === day(now()) ? time(date) : day(date));

/** What the customer has bought, and where. */
function Purchases({ verdict }) {
  const counted = verdict.purchases.filter((purchase) => !purchase.voidedAt);
  const where = (purchase) => (purchase.ownSite ? words.here : words.siteTypes[purchase.siteType]);
  return html`<ul class="purchases">${counted.map(
    (purchase) => html`<li>${day(new Date(Number(purchase.soldAt.seconds) * 1000))} ${where(purchase)} ${words.units(purchase.quantity)}</li>`,
  )}</ul>`;
}

/** One box for each unit that the customer may have. Those that Enter sells are filled. */
function Boxes({ units }) {
  const box = (_, at) => html`<span class=${at < quantity.value ? "chosen" : ""}>${at + 1}</span>`;
  return units <= BOXES_MAX && html`<div class="boxes" aria-hidden="true">${Array.from({ length: units }, box)}</div>`;
}

/** By the colour of an answer, which not everybody can see. */
const symbols = { good: "M7 12.5l3.5 3.5 6.5-7.5", bad: "M8 8l8 8m0-8l-8 8", paper: "M8 6h5l3 3v9H8zm3 8h2" };

function Answer() {
  const { kind, verdict, units, isPaper, name, reason } = screen.value;
  const who = customer?.name ?? name;
  const button = (text, key) => html`<button class="sell" onClick=${sell}>${text}${key}</button>`;
  /** Enter sells, but not to somebody who seems to have had the ration. */
  const offer = (text) => {
    const bought = boughtUnseen();
    if (bought > 0) return [words.boughtToday(bought), button(words.sellMore(quantity.value))];
    return ["", button(text(quantity.value), html`<kbd>Enter</kbd>`)];
  };
  const says = {
    ready: () => [words.next, words.howToBegin],
    checking: () => [words.checking],
    wrong: () => [words.refusals.INVALID_CITIZEN_ID],
    hangul: () => [words.latinLetters],
    yes: () => [words.mayBuy(verdict.remaining), ...offer(words.sell)],
    no: () => {
      const next = verdict.nextEligibleTime;
      const when = next && words.nextTime(day(new Date(Number(next.seconds) * 1000)));
      return [words.reasons[verdict.reason], when];
    },
    unanswered: () => [words.unanswered, ...offer(words.sellOnPaper)],
    sold: () => [words.sold(units), isPaper ? words.soldOnPaper : ""],
    failed: () => [words.notSold, explain(reason)],
  };
  const [headline, detail, action] = says[kind]();
  const colours = { yes: "good", sold: isPaper ? "paper" : "good", unanswered: "paper", no: "bad", wrong: "bad", failed: "bad" };
  const colour = colours[kind] ?? "";
  return html`<section class="answer ${colour}">
    <h1 role="status">${colour && html`<svg viewBox="0 0 24 24" aria-hidden="true"><path d=${symbols[colour]} /></svg>`}${headline}</h1>
    ${who && html`<p class="who">${words.customer(who)}</p>`}
    <p>${detail}</p>
    ${verdict?.warnings.length > 0 && html`<p>${words.readAgain}</p>`}
    ${kind === "yes" && html`<${Boxes} units=${verdict.remaining} />`}
    ${kind === "no" && html`<${Purchases} verdict=${verdict} />`}${action}
  </section>`;
}

/** By sale. The list of the day can be long: a row that is the same object is not drawn again. */
const rows = new WeakMap();

function row(sale) {
  const drawn = rows.get(sale);
  if (drawn) return drawn;
  const state = sale.undoId ? words.undoing : words.undone;
  const made = html`<li key=${sale.requestId}>
    <time>${when(new Date(sale.soldAtMs))}</time>
    <span>${words.customer(sale.name)} <b>${words.units(sale.quantity)}</b> ${sale.product && productOf(sale.product)?.name}
      ${sale.isPaper && html`<i>${words.paper}</i>`}</span>
    ${words.outcomes[sale.outcome]} ${sale.isRefused && words.undoRefused}
    ${isSold(sale) ? html`<button onClick=${() => undo(sale)}>${words.undo}</button>` : state}
  </li>`;
  rows.set(sale, made);
  return made;
}

function Sales() {
  const counted = sales.value.filter(isSold);
  return html`<h2>${words.today} <b>${words.totals(counted.length, sumOfUnits(counted))}</b></h2>
    <ul>${sales.value.map(row)}</ul>`;
}

/** Asks for the time of one misdated slip after the other. */
function Misdated() {
  const [slip] = misdated.value;
  const sale = sales.value.find((sale) => sale.requestId === slip?.requestId);
  if (!sale) return null;
  return html`<form key=${slip.sequence} onSubmit=${(event) => correctTime(event, slip)}>
    <label>${words.soldWhen(described(sale))}
      <input name="value" type="datetime-local" required value=${toZone(unixMs(slip.soldAt))} /></label>
    <button>${words.save}</button></form>`;
}

/** Runs once for each new field. */
const focusFirst = (field) => field?.focus();

function Header() {
  const slips = slipsWaiting.value;
  const state = [isOnline.value ? words.connected : words.disconnected, slips > 0 && words.slips(slips)];
  return html`<header><img src="/icon.svg" alt="" width="26" height="26" /><strong>${site.value.name}</strong>
    <small>${device.value.deviceId}</small>
    <span class="state ${isOnline.value && slips === 0 ? "good" : "paper"}">${state.filter(Boolean).join(" · ")}</span></header>`;
}

function Entry() {
  const { idSchemes } = site.value;
  const keyboard = hasLetters(idSchemes) ? "text" : "numeric";
  const number = printed(typed.value, idSchemes);
  // The queue can see the screen. A doubtful number stays readable.
  const isHidden = screen.value.verdict?.warnings.length === 0;
  return html`<div class="entry">
    <div class="number"><label for="id">${words.id}</label>
      <input id="id" inputmode=${keyboard} autocomplete="off" ref=${focusFirst}
        value=${number} onFocus=${() => (task.value = null)} onInput=${(event) => type(event.target.value)} />
      ${isHidden && html`<span aria-hidden="true">${hidden(number)}</span>`}</div>
    <div class="quantity" role="group" aria-label=${words.quantity}>
      <button aria-label=${words.fewer} onClick=${() => change(-1)}>−</button>
      <output>${quantity.value}</output>
      <button aria-label=${words.more} onClick=${() => change(1)}>+</button>
    </div>
    <div class="choices">
      ${productChoices().length > 1 && html`<label>${words.product}<kbd>F2</kbd>
        <select value=${product.value} onChange=${chooseProduct}>
          ${productChoices().map((choice) => html`<option value=${choice}>${productOf(choice).name}</option>`)}
        </select></label>`}
      ${grounds().length > 1 && html`<label>${words.buyer}<kbd>F3</kbd>
        <select value=${ground.value} onChange=${chooseGround}>
          ${grounds().map((id) => html`<option value=${id}>${words.grounds[id] ?? id}</option>`)}
        </select></label>`}
      ${ground.value && html`<label>${words.buyerId}
        <input inputmode=${keyboard} autocomplete="off" value=${buyer.value} onInput=${typeBuyer} /></label>`}
    </div>
    ${Math.abs(clock.aheadMs) > CLOCK_WARNING && !clock.isAsGateway && html`<p class="warning">${words.wrongClock}</p>`}
  </div>`;
}

/** What the public sees of the site, less the slips that the ledger does not have yet. */
function Stock() {
  if (!stock.value) return null;
  const { available = 0, held = 0, salesStopped = false } = shelf() ?? {};
  const onSlips = sales.value.filter((sale) => isSold(sale) && journal.isWaiting(sale) && sale.product === product.value);
  return html`<p class="stock"><b>${Math.max(0, Number(available) - sumOfUnits(onSlips))}</b> ${words.left}
      ${held > 0 && html`<small>${words.held(held)}</small>`}</p>
    ${salesStopped && html`<p class="warning">${words.stopped}</p>`}
    ${stock.value.notice && html`<p><small>${words.notice}: ${stock.value.notice}</small></p>`}`;
}

function Tasks() {
  const label = (key) => tasks[key]?.label ?? (shelf()?.salesStopped ? words.resume : words.stop);
  const button = (key) => html`<button onClick=${functionKeys[key]}>${label(key)}<kbd>${key}</kbd></button>`;
  return html`<div class="tasks">${["F6", "F7", "F8", "F9"].map(button)}</div>
    ${task.value && html`<form onSubmit=${finish}><label>${label(task.value)}
      <input name="value" autocomplete="off" required=${task.value !== "F9"}
        inputmode=${task.value === "F9" ? "text" : "numeric"} ref=${(field) => field?.focus()} /></label>
      <button>${words.save}</button></form>`}`;
}

const Problems = () =>
  html`${refused.value && html`<p class="warning">${explain(refused.value)}</p>`}
    ${isKept.value === false && html`<p class="warning">${words.kept[1]}</p>`}
    ${rejections.value.map((rejection) => html`<p class="warning">${words.paper}: ${words.rejections[rejection]}</p>`)}
    <${Misdated} />`;

function Footer() {
  const last = sales.value.find(isSold);
  return html`<footer>
    <span><kbd>Esc</kbd> ${words.next}</span><span><kbd>+</kbd> <kbd>−</kbd> ${words.quantity}</span>
    ${last && html`<span><kbd>F4</kbd> ${words.undo}: ${described(last)}</span>`}
    <div class="files">
      ${slipsWaiting.value > 0 && html`<button onClick=${saveSlips}>${words.saveSlips}</button>`}
      <label>${words.handInFile}<input type="file" accept=".json" onChange=${handInFile} /></label>
    </div>
    <button lang=${isKorean ? "en" : "ko"} onClick=${switchLanguage}>${words.otherLanguage}</button>
  </footer>`;
}

function App() {
  if (device.value === null) return null;
  if (!device.value) return html`<${Enrol} enrolled=${start} />`;
  if (!site.value) {
    const isTrying = isOnline.value && refused.value === null;
    return html`<main class="enrol"><p>${isTrying ? words.checking : explain(refused.value)}</p></main>`;
  }
  return html`<${Header} />
    <main><${Entry} /><${Answer} /></main>
    <aside><${Stock} /><${Tasks} /><${Problems} /><${Sales} /></aside>
    <${Footer} />`;
}

async function start() {
  device.value = await journal.fact("device");
  if (!device.value) return;
  usual = (await journal.fact("usual")) ?? 1;
  clock = (await journal.fact("clock")) ?? clock;
  stock.value = await journal.fact("stock");
  await readJournal();
  // It opens with what it knows, without waiting for a gateway. The login brings newer settings.
  site.value = await journal.fact("site");
  await refresh();
  site.value = await journal.fact("site");
  if (!site.value) setTimeout(start, PAUSE_MIN);
  else handInLater();
}

document.title = words.title;
document.documentElement.lang = isKorean ? "ko" : "en";
const worker = "/worker.js";
const policy = globalThis.trustedTypes?.createPolicy("worker", { createScriptURL: () => worker });
// Without a network, the worker that is installed stays.
navigator.serviceWorker.register(policy ? policy.createScriptURL("") : worker).catch(() => {});

// Two windows would show two customers of one till. The second one waits until the first is closed.
navigator.locks.request("till", { ifAvailable: true }, async (lock) => {
  if (!lock) {
    document.body.textContent = words.otherWindow;
    navigator.locks.request("till", () => location.reload());
    return;
  }
  render(html`<${App} />`, document.body);
  await start();
  await new Promise(() => {});
});
