// The work at the counter: checks, sales and their undoing. A sale is in the journal before it is sent.

import { isSold } from "./books.js";
import { ask, compareClocks } from "./connection.js";
import { answerLost, checked, notSold, sending, sold } from "./counter.js";
import { ownKeys, refusal } from "./gateway.js";
import * as journal from "./journal.js";
import { noted } from "./machine.js";
import { ruleNow } from "./offer.js";
import { signed } from "./outbox.js";
import { mark, seal, timestamp } from "./slip.js";
import { dispatch, remember, till } from "./store.js";
import { readJournal, refreshRules, refreshSoon, syncNow } from "./sync.js";
import { words } from "./words.js";

/** @import { Answer, Citizen, Question, Sale, Site, Verdict } from "./types.js" */

/** `Decision` of the contract. */
const GRANTED = 1;
/** How long a clerk waits before a slip is offered. */
const PATIENCE_MS = 1500;
const RECORD_TIMEOUT_MS = 4000;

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

/** @param {{ serial: number, question: Question }} effect */
export async function check({ serial, question }) {
  const marked = await mark((await ownKeys()).marking, question.citizen);
  /** @param {Answer} answer */
  const show = (answer) => dispatch(checked, { serial, mark: marked, answer });
  const wasOnline = till.value.isOnline;
  if (!wasOnline) show(UNANSWERED);
  const waited = setTimeout(show, PATIENCE_MS, UNANSWERED);
  try {
    const { verdict } = await ask("Ration", "check", { ...question, quantity: 1 });
    const isClockNew = compareClocks(verdict.decidedAt);
    show(answerOf(verdict));
    learnRule(question.program, verdict);
    if (isClockNew || !wasOnline) syncNow();
  } catch (error) {
    show(failureOf(error));
  } finally {
    clearTimeout(waited);
  }
}

/**
 * @param {string} program
 * @param {Verdict} verdict
 */
function learnRule(program, { ruleVersion, limit }) {
  const rule = ruleNow(till.value);
  if (rule && rule.ruleVersion !== ruleVersion) refreshRules();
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
  const recording = ask("Ration", "record", { ...question, requestId, quantity: sale.quantity }, RECORD_TIMEOUT_MS);
  const answer = await recording.then(({ verdict }) => answerOf(verdict), failureOf);
  if (answer === UNANSWERED) return dispatch(answerLost, { serial, sale: unsure });
  // If this is not kept, the sale stays unsure until the ledger lists it.
  const kept = await journal.changeSale(requestId, () => (answer.kind === "yes" ? sale : null)).catch(() => till.value.books);
  if (answer.kind !== "yes") return dispatch(notSold, { serial, sale, answer });
  dispatch(sold, { serial, sale, changes: kept.changes });
  if (kept.changes.length > 0) syncNow();
  refreshSoon();
}

/** @param {{ serial: number, sale: Sale }} effect */
export async function writeSlip({ serial, sale }) {
  const { device, clock } = till.value.books;
  // Answers can have arrived since a sale whose own answer was lost.
  const answeredAtMs = sale.isUnsure ? null : clock.answeredAtMs;
  const slip = {
    ...device,
    requestId: sale.requestId,
    program: sale.program,
    product: sale.product,
    quantity: sale.quantity,
    proxyGround: sale.ground ?? "",
    sealingKeyId: sale.sealed?.sealingKeyId,
    sealedCitizen: sale.sealed?.sealed,
    answeredAt: answeredAtMs === null ? undefined : timestamp(answeredAtMs),
  };
  const onPaper = { ...sale, isPaper: true, isUnsure: false };
  try {
    const kept = await journal.addSlip((sequence) => signed({ ...slip, sequence }, sale.soldAtMs), onPaper);
    dispatch(sold, { serial, sale: onPaper, ...kept });
  } catch {
    dispatch(notSold, { serial, sale, answer: NOT_KEPT });
  }
}

/**
 * Keeps the clerk's decision. The ledger undoes the sale as soon as it can be reached.
 * @param {{ sale: Sale, citizen?: Citizen }} effect
 */
export async function undo({ sale, citizen }) {
  const known = citizen ? { ...sale, sealed: await sealed(citizen, sale.requestId) } : sale;
  const undoId = crypto.randomUUID();
  try {
    await journal.changeSale(sale.requestId, (kept = known) => (isSold(kept) ? { ...kept, undoId, isRefused: false } : kept));
  } catch {
    return dispatch(noted, words.notKept);
  }
  await readJournal();
  syncNow();
}
