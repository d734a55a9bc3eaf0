// What the clerk has had time to see. Pure.
//
// Invariants: a confirmation or a tap counts only on the screen for which it was meant. A sale stands without a question only if the
// screen has permitted its goods for long enough.

import { isSold } from "./books.js";
import { isScreen, questioned, saleInQuestion, termsOf } from "./counter.js";

/** @import { Sight, State, Step } from "./types.js" */

/** A warning is read and a second tap has come after this time. In half of it, a colour is recognised and a finger stops. */
export const READ_MS = 500;

/** @type {Sight} */
export const NOTHING_SEEN = { screen: "", hasButton: false, deafUntilMs: 0, permit: null };

/**
 * Whether an action that arrives now was meant for an earlier screen.
 * @param {State} state
 */
export const isTooEarly = ({ sight, time }) => time.steadyMs < sight.deafUntilMs;

/**
 * The page has drawn the screen of an event at `eventMs`. On a slow phone that takes a while, in which the clerk has seen nothing.
 * @param {State} state
 * @param {number} eventMs by the steady clock
 * @returns {Step}
 */
export function drawn({ sight, time }, eventMs) {
  const { deafUntilMs, permit } = sight;
  /** @param {number} ms */
  const later = (ms) => (ms > eventMs ? ms + time.steadyMs - eventMs : ms);
  return {
    sight: { ...sight, deafUntilMs: later(deafUntilMs), permit: permit && { ...permit, seenAtMs: later(permit.seenAtMs) } },
  };
}

/**
 * Follows the screen through one event.
 * @param {State} before
 * @param {State} after
 * @param {boolean} isAnswer the event is the end of a check, and no tap that a second one could follow
 * @returns {Step}
 */
export function watched(before, after, isAnswer) {
  const [{ sight }, { steadyMs }] = [after, after.time];
  const { screen, hasButton, isWarning } = buttonsOf(after);
  const isInput = hasWritten(before, after);
  // What the clerk writes is theirs to confirm at once, and shows that no earlier tap is on its way.
  const needsReading = screen !== sight.screen && (isWarning || (sight.hasButton && !isInput));
  const takesMs = isAnswer && !isWarning ? after.readMs / 2 : after.readMs;
  const deafUntilMs = needsReading
    ? Math.max(sight.deafUntilMs, steadyMs + takesMs)
    : isInput && !isWarning
      ? 0
      : sight.deafUntilMs;

  const { permit, missed } = permitOf(sight.permit, after);
  return { ...(missed && questioned(after, missed)), sight: { screen, hasButton, deafUntilMs, permit } };
}

/**
 * Follows the screen that permits the goods of a sale. `missed` is a sale whose screen has gone or is covered before it was seen.
 * @param {Sight["permit"]} last
 * @param {State} state
 * @returns {{ permit: Sight["permit"], missed?: string }}
 */
function permitOf(last, { sold, task, misread, reader, isMenuOpen, time, readMs }) {
  // For an open visit, the till asks what was handed over anyway.
  const requestId = sold && !sold.orLess && !sold.isSettled && isSold(sold) ? sold.requestId : undefined;
  const isNew = requestId !== undefined && requestId !== last?.requestId;
  const permit = isNew ? { requestId, seenAtMs: time.steadyMs + readMs / 2 } : last;
  const isShown = requestId !== undefined && !(misread || reader.scan || isMenuOpen || isScreen(task));
  if (!permit || isShown || time.steadyMs >= permit.seenAtMs) return { permit };
  return { permit: { ...permit, seenAtMs: 0 }, missed: permit.requestId };
}

/** @type {(before: State, after: State) => boolean} */
function hasWritten(before, after) {
  // A form may open with a text of its own.
  const form = (/** @type {State} */ { task }) =>
    (before.task?.kind === after.task?.kind && (task?.texts?.join("") ?? task?.text)) || "";
  /** @param {State} it */
  const fieldsOf = (it) => [
    it.entry.text,
    String(it.choices.quantity ?? ""),
    Object.values(it.choices.amounts).join(""),
    form(it),
  ];
  const earlier = fieldsOf(before);
  const isScannedAgain = after.entry !== before.entry && after.entry.text !== "" && after.checks !== before.checks;
  return isScannedAgain || fieldsOf(after).some((text, at) => text !== "" && text !== earlier[at]);
}

/**
 * Tells screens apart by what their buttons do.
 * @param {State} state
 */
function buttonsOf(state) {
  const { task, notes, books } = state;
  const { name, hasButton = true, isWarning = false } = answerOf(state);
  const messages = [saleInQuestion(state)?.requestId, notes.length, books.sales.filter((it) => it.problem).length];
  return {
    screen: [name, task?.kind, task?.sale?.requestId, ...messages].join(),
    hasButton: hasButton || task !== null || messages.some(Boolean),
    isWarning,
  };
}

/**
 * @param {State} state
 * @returns {{ name: string, hasButton?: boolean, isWarning?: boolean }}
 */
function answerOf(state) {
  const { misread, task, sold, customer } = state;
  if (misread) return { name: "misread" };
  if (task?.problem === "beyondGrant" || task?.problem === "farBeyond") return { name: task.problem, isWarning: true };
  if (isScreen(task)) return { name: task?.isClosed ? "closed" : "task" };
  if (sold) return { name: sold.requestId };
  const kind = customer?.answer.kind ?? "free";
  if (["free", "checking", "selling"].includes(kind)) return { name: kind, hasButton: false };
  const isWarning = termsOf(state)?.isDoubtful;
  return { name: `${kind} ${isWarning === true}`, isWarning };
}
