// Sales that the clerk has made without waiting for the ledger, and the answers that arrive after them. Pure.

import { isSold, linesOf, lookUp } from "./books.js";
import { shortfall } from "./ration.js";

/** @import { Answer, Effect, Line, State, Step, Unchecked } from "./types.js" */

/** @typedef {{ answer: Answer, left?: Line }} Objection `left`: the ledger would have granted only so much. */

/** Calls end within seconds, so an older sale gets no answer any more. */
const UNCHECKED_MAX = 50;

/**
 * @param {State} state
 * @param {Unchecked} entry
 */
export const withUnchecked = ({ unchecked }, entry) =>
  [...unchecked.filter((it) => it.serial !== entry.serial), entry].filter(
    (it, at, all) => it.answer || at >= all.length - UNCHECKED_MAX,
  );

/**
 * @param {State} state
 * @param {number} serial
 * @param {Partial<Unchecked>} news
 */
export const uncheckedWith = ({ unchecked }, serial, news) =>
  unchecked.map((it) => (it.serial === serial ? { ...it, ...news } : it));

/**
 * What a late answer has against a sale, as that is now. Null: nothing, or the clerk has put it right.
 * @param {State} state
 * @param {string | undefined} requestId
 * @returns {Objection | null}
 */
export function objectionTo({ books, unchecked }, requestId) {
  const answer = unchecked.find((it) => it.requestId === requestId)?.answer;
  const sale = answer && books.sales.find((it) => it.requestId === requestId);
  if (!answer || !sale || !isSold(sale) || linesOf(sale).every((line) => Number(line.quantity) === 0)) return null;
  if (!("verdict" in answer)) return { answer };
  // The slip has overtaken the call, which has then counted it.
  if (answer.verdict.purchases.some((it) => it.requestId === requestId)) return null;
  if (answer.kind === "no") return { answer };
  const program = lookUp(books, sale)?.program;
  const isLifted = program?.exceptions?.some((it) => it.ground === sale.exception && it.liftsLimits);
  const left = program && !isLifted && shortfall(program, linesOf(sale), answer.verdict);
  return left ? { answer, left } : null;
}

/**
 * The work that stores the objections which a step has raised, so that they outlast a reload.
 * @param {State} before
 * @param {State} after
 * @returns {Effect[]}
 */
export function newObjections(before, after) {
  if (before.unchecked === after.unchecked) return [];
  return after.unchecked.flatMap(({ requestId, answer }) => {
    if (!requestId || !answer || !objectionTo(after, requestId) || objectionTo(before, requestId)) return [];
    return [{ type: "amend", requestId, fields: { lateAnswer: shortened(answer) } }];
  });
}

/**
 * What an objection needs of an answer. The till stores nothing about the customer's sales elsewhere.
 * @param {Answer} answer
 * @returns {Answer}
 */
function shortened(answer) {
  if (!("verdict" in answer)) return answer;
  const { decision, reason, detail, remaining, limit, ruleVersion } = answer.verdict;
  const standings = answer.verdict.standings?.map(({ limit, allowed, remaining }) => ({ limit, allowed, remaining }));
  return { ...answer, verdict: { decision, reason, detail, remaining, limit, ruleVersion, standings, purchases: [] } };
}

/**
 * The page has opened, and shows the stored objections again. Their serial is that of no check.
 * @param {State} state
 */
export const objectionsRecalled = ({ books }) => ({
  unchecked: books.sales.flatMap(({ requestId, lateAnswer: answer }) => (answer ? [{ serial: -1, requestId, answer }] : [])),
});

/**
 * The clerk has read an objection.
 * @param {State} state
 * @param {string} requestId
 * @returns {Step}
 */
export const objectionDismissed = ({ unchecked }, requestId) => ({
  unchecked: unchecked.filter((it) => it.requestId !== requestId),
  effects: [{ type: "amend", requestId, fields: { lateAnswer: undefined } }],
});
