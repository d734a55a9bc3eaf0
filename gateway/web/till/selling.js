// The work at the counter: checks, sales, settlements and undoings. A sale is in the journal before it is sent.

import { isSettleable, isSold, isWaiting, onSale, withLines } from "./books.js";
import { CARD, isGenuine, readCard } from "./card.js";
import { ask, compareClocks } from "./connection.js";
import { answerFound, answerLost, checked, notSold, sending, sold } from "./counter.js";
import { mayBeRecorded, ownKeys, refusal } from "./gateway.js";
import * as journal from "./journal.js";
import { limitMs, roundTripMs } from "./line.js";
import { connectionChanged, isAnswering, noted } from "./machine.js";
import { withCounted, withVerdict } from "./memory.js";
import { keepOnSlip } from "./outbox.js";
import { balanceAfter } from "./receipt.js";
import { ruleNow } from "./rule.js";
import { settled } from "./settling.js";
import { mark, seal, tag } from "./slip.js";
import { dispatch, now, remember, till } from "./store.js";
import { countSale, readJournal, readRules, reconcile, syncNow } from "./sync.js";
import { words } from "./words.js";

/** @import { Answer, Citizen, Line, Question, Sale, Site, Verdict } from "./types.js" */

/** `Decision` of the contract. */
const GRANTED = 1;
/** `CardUse` of the contract. */
const CARDS_REQUIRED = 2;
/** After this time and a round trip, the screen says that the ledger is slow, and the clerk may go on without it. */
const SLOW_MS = 1500;
/** After this time, a slip is offered: on a line without delay, and on any line. */
const GIVEN_UP_MS = 4000;
const GIVEN_UP_MAX_MS = 15_000;
/** How long one attempt may take. */
const ATTEMPT_MS = 15_000;
/** Until this time, an answer still changes the screen. It is longer than any retry-after delay. */
const CALL_MS = 30_000;
/** After this time, a grant without a connection goes on a slip in full, as the ledger counts one that is never settled. */
const SLIP_DUE_MS = 3600_000;

/** @type {Answer} */
const UNANSWERED = { kind: "unanswered" };
/** @type {Answer} */
const NOT_KEPT = { kind: "failed", reason: "JOURNAL" };

/**
 * @param {Verdict} verdict
 * @returns {Answer}
 */
const answerOf = (verdict) => ({ kind: verdict.decision === GRANTED ? "yes" : "no", verdict });

/**
 * The answer to a repeated request says whether its sale has ended since.
 * @param {{ verdict: Verdict, undoneAt?: object, settledAt?: object }} recorded
 * @returns {Answer}
 */
const answerToSale = ({ verdict, undoneAt, settledAt }) =>
  undoneAt || settledAt ? { kind: "failed", reason: "SALE_ENDED" } : answerOf(verdict);

/**
 * @param {unknown} error
 * @returns {Answer}
 */
function failureOf(error) {
  const reason = refusal(error);
  return reason === null ? UNANSWERED : { kind: "failed", reason };
}

/**
 * @param {Citizen} citizen
 * @param {string} requestId
 */
const sealed = (citizen, requestId) => seal(/** @type {Site} */ (till.value.books.site).sealingKey, citizen, requestId);

/**
 * Why the till itself refuses a card, or an ID instead of one. Null: it does not.
 * @param {Question} question
 */
async function cardFault({ citizen, program }) {
  const { books } = till.value;
  const card = citizen.scheme === CARD && readCard(citizen.number);
  if (!card) return onSale(books).program.cards === CARDS_REQUIRED ? "CARD_REQUIRED" : null;
  if (card.program !== program) return "CARD_OF_OTHER_PROGRAM";
  return (await isGenuine(card, books.site?.cardKeys ?? [])) ? null : "CARD_NOT_GENUINE";
}

/**
 * Asks the ledger. If that takes long, the till calls `givenUp`, and counts as offline unless the ledger is busy. The call goes
 * on, and is repeated for as long as `isAwaited`.
 * @param {string} method
 * @param {object} request
 * @param {() => void} givenUp
 * @param {() => boolean} isAwaited
 */
function askPatiently(method, request, givenUp, isAwaited) {
  const giveUp = () => {
    if (!till.value.isBusy) dispatch(connectionChanged, { isOnline: false });
    givenUp();
  };
  // The login of this call may be the first to measure the line.
  let timer = setTimeout(() => {
    timer = setTimeout(giveUp, Math.min(limitMs(GIVEN_UP_MS), GIVEN_UP_MAX_MS) - GIVEN_UP_MS);
  }, GIVEN_UP_MS);
  /** @type {(attempts: number, hasTimedOut: boolean) => boolean} */
  const isWanted = (attempts, hasTimedOut) => {
    // A slow line does not refuse a call, so the outage goes on, and the clerk need not wait.
    const isStillDown = attempts > 0 && !hasTimedOut && !(navigator.onLine && till.value.isOnline);
    if (isStillDown && !till.value.isBusy) giveUp();
    return isAwaited();
  };
  return ask("Ration", method, request, { timeoutMs: ATTEMPT_MS, withinMs: CALL_MS, isWanted }).finally(() =>
    clearTimeout(timer),
  );
}

/** @param {{ serial: number, question: Question }} effect */
export async function check({ serial, question }) {
  const [fault, { marking }] = [await cardFault(question), await ownKeys()];
  const known = { mark: await mark(marking, question.citizen), tag: await tag(marking, question.program, question.citizen) };
  const memory = await journal.memory(known.tag).catch(() => undefined);
  /** @param {Answer} given */
  const show = (given) => {
    const answer = fault && given === UNANSWERED ? { kind: /** @type {const} */ ("failed"), reason: fault } : given;
    dispatch(checked, { serial, ...known, memory, answer });
  };
  // A gateway may know a newer key than the till, so it has the last word on a signature.
  if (fault && fault !== "CARD_NOT_GENUINE") return show(UNANSWERED);
  show({ kind: "checking" });
  const { isOnline: wasOnline, books } = till.value;
  // The clerk cannot go on with a card whose signature the till has refused.
  const slow = setTimeout(show, SLOW_MS + roundTripMs(), fault ? { kind: "checking" } : { kind: "asking" });
  const isAwaited = () => {
    const { customer, isBusy, unchecked } = till.value;
    // A busy ledger will answer soon, perhaps in time to stop a sale on a slip.
    return customer?.serial === serial || (isBusy && unchecked.some((it) => it.serial === serial));
  };
  try {
    const request = { ...question, quantity: question.lines ? 0 : 1 };
    const { verdict } = await askPatiently("check", request, () => show(UNANSWERED), isAwaited);
    const isClockNew = compareClocks(verdict.decidedAt);
    // The answer is stored first, so that the till never forgets what the clerk has seen.
    await reconcile(verdict.purchases).catch(() => {});
    await memorise(known.tag, verdict, books.sales);
    show(answerOf(verdict));
    learnRule(question.program, verdict);
    if (isClockNew || !wasOnline) syncNow();
  } catch (error) {
    show(fault ? UNANSWERED : failureOf(error));
  } finally {
    clearTimeout(slow);
  }
}

/**
 * @param {string} customerTag
 * @param {Verdict} verdict
 * @param {Sale[]} sales as they were when the ledger was asked; a slip may have been recorded after its answer
 */
function memorise(customerTag, verdict, sales) {
  /** @param {{ requestId: string }} sale */
  const isUnsent = ({ requestId }) =>
    till.value.books.resending.some((it) => it.requestId === requestId) ||
    [...sales, ...till.value.books.sales].some((it) => it.requestId === requestId && (isWaiting(it) || it.isUnsure));
  return journal.changeMemory(customerTag, (memory) => withVerdict(memory, verdict, isUnsent)).catch(() => {});
}

/**
 * @param {string} program
 * @param {Verdict} verdict
 */
function learnRule(program, { ruleVersion, limit }) {
  const rule = ruleNow(till.value);
  if (rule && rule.ruleVersion !== ruleVersion) readRules(program);
  const { limits } = till.value.books;
  const isNews = limits[program]?.ruleVersion !== ruleVersion || limit < limits[program].limit;
  if (limit > 0 && isNews) remember("limits", { ...limits, [program]: { ruleVersion, limit } });
}

/** @param {{ serial: number, question: Question, sale: Omit<Sale, "requestId"> }} effect */
export async function sell({ serial, question, sale: decided }) {
  const requestId = crypto.randomUUID();
  const sale = { ...decided, requestId, sealed: await sealed(question.citizen, requestId) };
  if (sale.isPaper) return writeSlip({ serial, sale });
  const unsure = { ...sale, isUnsure: true };
  dispatch(sending, requestId);
  try {
    await journal.changeSale(requestId, () => unsure);
  } catch {
    return dispatch(notSold, { serial, sale, answer: NOT_KEPT });
  }
  const quantity = question.lines ? 0 : sale.quantity;
  let isLost = false;
  const lose = () => {
    if (!isLost) dispatch(answerLost, { serial, sale: unsure });
    isLost = true;
  };
  // Once the clerk has decided, a slip or a void has taken the place of this request.
  const isUndecided = () => {
    const { customer } = till.value;
    return !isLost || (customer?.unsure?.requestId === requestId && customer.answer.kind === "unanswered");
  };
  const { stock, sales } = till.value.books;
  const recording = askPatiently("record", { ...question, requestId, quantity }, lose, isUndecided);
  const answer = await recording.then(answerToSale, (error) => (mayBeRecorded(error) ? UNANSWERED : failureOf(error)));
  if (answer === UNANSWERED) return lose();
  if ("verdict" in answer && sale.tag) await memorise(sale.tag, answer.verdict, sales);
  if (isLost) {
    if (!isUndecided()) return dispatch(checked, { serial, answer });
    dispatch(answerFound, serial);
  }
  const lines = "verdict" in answer ? (answer.verdict.lines ?? []) : [];
  const recorded = sale.lines && lines.length > 0 ? { ...sale, ...withLines(lines) } : sale;
  const granted = answer.kind === "yes" ? { ...recorded, balance: balanceAfter(till.value, recorded, answer.verdict) } : sale;
  // If this is not kept, the sale stays unsure until the ledger lists it.
  const kept = await journal.changeSale(requestId, () => (answer.kind === "yes" ? granted : null)).catch(() => till.value.books);
  if (answer.kind !== "yes") return dispatch(notSold, { serial, sale, answer });
  dispatch(sold, { serial, sale: granted, changes: kept.changes });
  countSale(granted, stock);
  if (kept.changes.length > 0) syncNow();
}

/** @param {{ serial: number, sale: Sale }} effect */
export async function writeSlip({ serial, sale }) {
  if (!sale.orLess) return addSlip(serial, sale);
  // A slip for all that was granted could be reported as over the ration, although less is handed over.
  const due = { ...sale, isPaper: true, isUnsure: false, isSlipDue: true };
  try {
    dispatch(sold, { serial, sale: due, ...(await journal.changeSale(sale.requestId, () => due)) });
  } catch {
    dispatch(notSold, { serial, sale, answer: NOT_KEPT });
  }
}

/**
 * @param {number} serial
 * @param {Sale} sale
 */
async function addSlip(serial, sale) {
  try {
    dispatch(sold, { serial, ...(await keepOnSlip(sale)) });
  } catch {
    if (sale.orLess) dispatch(noted, words.notKept);
    else dispatch(notSold, { serial, sale, answer: NOT_KEPT });
  }
}

/**
 * Keeps what was handed over. It goes to the ledger as a settlement, or on a slip if the ledger may lack the grant or has a
 * smaller one.
 * @param {{ requestId: string, lines: Line[], isRaised: boolean, adopted?: { sale: Sale, citizen: Citizen } }} effect
 */
export async function settle({ requestId, lines, isRaised, adopted }) {
  const keep = async () => {
    const sale =
      (await journal.sale(requestId)) ?? (adopted && { ...adopted.sale, sealed: await sealed(adopted.citizen, requestId) });
    if (!sale) return dispatch(noted, `${words.ration.notSettled("?")} ${words.askOperator}`);
    // A slip can raise a grant, but not a sale that has a slip.
    if (!isSettleable(sale) || (isRaised && sale.isPaper && !sale.isSlipDue)) {
      return journal.changeSale(requestId, (kept = sale) => ({
        ...kept,
        isSettled: true,
        problem: { kind: "notSettled", lines },
      }));
    }
    if (sale.isAdopted && sale.tag) await journal.changeMemory(sale.tag, (memory) => withCounted(memory, sale));
    const final = { ...withLines(lines), granted: sale.lines, isSettled: true };
    // No slip can have a quantity of 0.
    if (sale.isSlipDue && lines[0].quantity === "0") return journal.changeSale(requestId, () => beingUndone(sale));
    if (sale.isSlipDue || isRaised) return addSlip(0, { ...sale, ...final, isRaised: !sale.isSlipDue });
    return journal.changeSale(requestId, (kept = sale) => ({ ...kept, ...final, settleId: crypto.randomUUID() }));
  };
  await navigator.locks.request("grants", keep).catch(() => dispatch(noted, words.notKept));
  await readJournal();
  dispatch(settled, requestId);
  syncNow();
}

/** @param {{ requestId: string, fields: Partial<Sale> }} effect */
export async function amend({ requestId, fields }) {
  const keep = () => journal.changeSale(requestId, (sale) => (sale ? { ...sale, ...fields } : null));
  await navigator.locks.request("grants", keep).catch(() => dispatch(noted, words.notKept));
  await readJournal();
}

/** Writes the slips of grants that the clerk has not settled in time. While no slip can be sent, the exact one can still be written. */
export async function writeDueSlips() {
  if (!isAnswering(till.value)) return;
  for (const { requestId } of till.value.books.sales.filter((sale) => sale.isSlipDue && now() - sale.soldAtMs > SLIP_DUE_MS)) {
    await navigator.locks.request("grants", async () => {
      const sale = await journal.sale(requestId);
      if (sale?.isSlipDue) await addSlip(0, sale);
    });
  }
}

/**
 * A grant without a slip needs none any more. The ledger has it only if its answer was lost.
 * @param {Sale} sale
 * @returns {Sale}
 */
const beingUndone = (sale) => ({
  ...sale,
  ...(sale.isSlipDue && { isSlipDue: false, isPaper: false, isUnsure: true }),
  undoId: crypto.randomUUID(),
  isRefused: false,
});

/**
 * Keeps the clerk's decision. The ledger undoes the sale as soon as it can be reached.
 * @param {{ sale: Sale, citizen?: Citizen }} effect
 */
export async function undo({ sale, citizen }) {
  const known = citizen ? { ...sale, sealed: await sealed(citizen, sale.requestId) } : sale;
  const keep = () => journal.changeSale(sale.requestId, (kept = known) => (isSold(kept) ? beingUndone(kept) : kept));
  try {
    await navigator.locks.request("grants", keep);
  } catch {
    return dispatch(noted, words.notKept);
  }
  await readJournal();
  syncNow();
}

/**
 * The clerk has read what the ledger has refused of a sale.
 * @param {string} requestId
 */
export async function dismissProblem(requestId) {
  await journal.changeSale(requestId, (sale) => (sale ? { ...sale, problem: null } : null)).catch(() => {});
  await readJournal();
}
