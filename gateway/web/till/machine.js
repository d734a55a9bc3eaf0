// The till as a state machine: an event gives the next state, and the work to do. It has no page, clock, storage or network.
//
// Invariant: only a function key or a button confirms anything. A scanner is a keyboard that can type any text and Enter at any
// speed, so no pause tells it from a clerk. An action counts only on a screen that the clerk has seen; see sight.js.

import * as basket from "./basket.js";
import { isAuthorised, UNREAD } from "./books.js";
import { datingOf, ledgerTime, needsSetting, UNKNOWN_CLOCK } from "./clock.js";
import { shiftClosed } from "./closing.js";
import * as counter from "./counter.js";
import { newObjections } from "./late.js";
import { IDLE } from "./scanner.js";
import { settleConfirmed, settleNextAsked } from "./settling.js";
import { isTooEarly, NOTHING_SEEN, READ_MS, watched } from "./sight.js";
import { statementAsked } from "./statement.js";
import * as tasks from "./tasks.js";

/** @import { Books, Clocks, Effect, Note, State, Step } from "./types.js" */

export const CONFIRM_KEY = "F12";
/** Confirms a sale although the till doubts it. */
export const OVERRULE_KEY = "Shift+F12";
export const TICKET_KEY = "Shift+F7";
export const LINE_KEY = "Shift+F2";
export const SETTLE_KEY = "Shift+F4";
export const PRINT_KEY = "F10";
export const TASK_KEYS = {
  goodsIn: "F6",
  count: "Shift+F6",
  tickets: "F7",
  notice: "F9",
  closing: "Shift+F9",
  statement: "Shift+F3",
};

/** @type {State} */
export const INITIAL = {
  ...counter.FREE,
  books: UNREAD,
  nowMs: 0,
  time: { steadyMs: 0, clock: UNKNOWN_CLOCK, answeredAtSteadyMs: 0, dating: null },
  isClockWrong: false,
  readMs: READ_MS,
  sight: NOTHING_SEEN,
  visitors: {},
  decimalMark: ".",
  isOnline: true,
  isBusy: false,
  refused: null,
  reader: IDLE,
  misread: null,
  checks: 0,
  unchecked: [],
  beingSent: [],
  task: null,
  isInTask: false,
  isMenuOpen: false,
  notes: [],
};

/** @type {Record<string, (state: State) => Step>} */
const keys = {
  Enter: ended,
  Escape: escaped,
  "+": (state) => stepped(state, 1),
  "-": (state) => stepped(state, -1),
  [LINE_KEY]: (state) => basket.rowMoved(state, 1),
  ArrowDown: (state) => basket.rowMoved(state, 1),
  ArrowUp: (state) => basket.rowMoved(state, -1),
  [PRINT_KEY]: printed,
  [SETTLE_KEY]: settleNextAsked,
  F2: counter.nextGoods,
  F3: counter.nextGround,
  F4: tasks.undoLastAsked,
  F8: tasks.stoppedOrResumed,
  [TASK_KEYS.goodsIn]: (state) => tasks.taskOpened(state, "goodsIn"),
  [TASK_KEYS.count]: (state) => tasks.taskOpened(state, "count"),
  [TASK_KEYS.tickets]: (state) => tasks.taskOpened(state, "tickets"),
  [TASK_KEYS.notice]: (state) => tasks.taskOpened(state, "notice"),
  [TASK_KEYS.closing]: (state) => tasks.taskOpened(state, "closing"),
  [TASK_KEYS.statement]: (state) => statementAsked(state, ""),
  [TICKET_KEY]: counter.ticketToggled,
  [CONFIRM_KEY]: (state) => confirmed(state, { overrules: false }),
  [OVERRULE_KEY]: (state) => confirmed(state, { overrules: true }),
};

/** @type {(state: State, by: number) => Step} */
const stepped = (state, by) => (counter.hasBasket(state) ? basket.amountChanged : counter.quantityChanged)(state, by);

/**
 * @param {State} state
 * @param {{ overrules: boolean }} how
 * @returns {Step}
 */
function confirmed(state, how) {
  // The clerk means the customer of that scan, and not the one whose visit is still open.
  if (state.misread || state.reader.scan || isTooEarly(state)) return {};
  if (state.task?.kind === "closing") return how.overrules ? {} : shiftClosed(state);
  if (state.task?.kind === "settle") return settleConfirmed(state, how);
  if (!state.isInTask && !counter.isScreen(state.task)) return counter.sell(state, how);
  return how.overrules ? {} : tasks.taskConfirmed(state);
}

/**
 * @param {State} state
 * @returns {Step}
 */
function printed(state) {
  const sale = counter.saleOnScreen(state);
  const hasReport = state.task?.kind === "closing" || state.task?.statement?.lines;
  const hasSheet = hasReport || (sale && state.task?.kind !== "settle" && !isAuthorised(sale));
  return hasSheet ? { effects: [{ type: "print" }] } : {};
}

/**
 * The sound for a step, if the clerk must notice it without looking.
 * @param {State} before
 * @param {State} after
 * @param {boolean} isObjected a late answer objects to a sale
 * @returns {Effect[]}
 */
function cues(before, after, isObjected) {
  const { answer } = after.customer ?? {};
  const kind = answer === before.customer?.answer ? undefined : answer?.kind;
  const isResumed = after.task?.isOfCustomer;
  const isRefused = isResumed ? kind && counter.refusalOfResumed(after) : kind === "no" || kind === "failed";
  if (isObjected || isRefused || (after.misread && !before.misread)) return [{ type: "cue", cue: "bad" }];
  if (isResumed) return before.task?.isOfCustomer ? [] : [{ type: "cue", cue: "doubt" }];
  if (kind === "yes") return [{ type: "cue", cue: "good" }];
  if (kind === "unanswered") return [{ type: "cue", cue: "doubt" }];
  return after.sold && after.sold !== before.sold ? [{ type: "cue", cue: "done" }] : [];
}

/**
 * The state after an event, and the work to do.
 * @template Detail
 * @param {State} state
 * @param {Clocks} clocks
 * @param {(state: State, detail: Detail) => Step} event a function of this file, or of another file of events
 * @param {Detail} detail
 * @returns {{ state: State, effects: Effect[] }}
 */
export function update(state, clocks, event, detail) {
  const { effects = [], ...changed } = event(timed(state, clocks), detail);
  const next = timed({ ...state, ...changed }, clocks);
  const { effects: checks = [], ...checking } = counter.checkIfNeeded(next);
  const objections = newObjections(state, next);
  const isMenuOpen = next.isMenuOpen && objections.length === 0 && !hasNewsAtCounter(state, next);
  const shown = { ...next, ...checking, isMenuOpen };
  const { effects: questions = [], ...seen } = watched(state, shown, Object.is(event, counter.checked));
  const work = [...effects, ...checks, ...objections, ...questions, ...cues(state, next, objections.length > 0)];
  return { state: { ...shown, ...seen }, effects: work };
}

/**
 * The state with the ledger's time.
 * @param {State} state
 * @param {Clocks} clocks
 * @returns {State}
 */
export function timed(state, { machineMs, steadyMs }) {
  const { clock } = state.books;
  const answeredAtSteadyMs = clock.answeredAtMs === state.time.clock.answeredAtMs ? state.time.answeredAtSteadyMs : steadyMs;
  const ofLedger = ledgerTime(clock, steadyMs - answeredAtSteadyMs, machineMs);
  const dating = datingOf(clock, ofLedger, steadyMs - answeredAtSteadyMs, machineMs);
  const time = { steadyMs, clock, answeredAtSteadyMs, dating };
  return { ...state, nowMs: ofLedger.nowMs, time, isClockWrong: needsSetting(clock, dating) };
}

/**
 * The page has opened. Its steady clock goes on from the last sale since the last answer, so that time does not run backwards.
 * @param {State} state
 * @param {State["time"]["dating"]} [reloaded] when the page has last reloaded itself, which counts like a sale
 * @returns {Step}
 */
export function timeRecalled({ books, time }, reloaded) {
  const { answeredAtMs } = books.clock;
  const passed = [reloaded, ...books.sales.map((sale) => sale.dating)].map((dating) =>
    answeredAtMs && dating?.answeredAtMs === answeredAtMs ? dating.earliestMs - answeredAtMs : 0,
  );
  return { time: { ...time, answeredAtSteadyMs: time.answeredAtSteadyMs - Math.max(0, ...passed) } };
}

/** @type {(before: State, after: State) => boolean} */
function hasNewsAtCounter(before, after) {
  // A form that has the keys must stay in view, or a quantity that is meant for a sale would be entered there.
  if (isInForm(after)) return after.entry !== before.entry;
  return (
    (after.task !== before.task && counter.isScreen(after.task)) ||
    after.customer?.answer.kind !== before.customer?.answer.kind ||
    /** @type {const} */ (["entry", "notes", "misread"]).some((name) => after[name] !== before[name])
  );
}

/** @param {State} state */
const isInForm = ({ task, isInTask }) => isInTask && task !== null && !counter.isScreen(task);

/** @param {State} state */
export const menuToggled = ({ isMenuOpen }) => ({ isMenuOpen: !isMenuOpen });

/**
 * Whether a key is a command now, and not text. Within a number or a form, signs are text.
 * @param {State} state
 * @param {string} key
 */
export function isCommand(state, key) {
  const { isInTask, customer, entry, task } = state;
  if (key === "+" || key === "-") return !isInTask && (customer !== null || entry.text === "");
  if (key.startsWith("Arrow") && !task?.texts && (isInTask || !counter.takesQuantities(state))) return false;
  return Object.hasOwn(keys, key);
}

/**
 * @param {State} state
 * @param {string} key
 */
export function pressed(state, key) {
  // The clerk must see what the key confirms.
  const isCovered = state.isMenuOpen && !isInForm(state) && key.endsWith(CONFIRM_KEY);
  return isCovered ? menuToggled(state) : keys[key](state);
}

/**
 * Enter ends a number. After a quantity it turns to the next product; the Enter of a scanner finds none there.
 * @param {State} state
 * @returns {Step}
 */
function ended(state) {
  const { entry, task, isInTask } = state;
  if (task?.texts?.length === 1 && basket.activeText(state)) return { task: { ...task, problem: task.problem ?? "unconfirmed" } };
  if (counter.isScreen(task) || (!isInTask && counter.takesQuantities(state))) {
    return basket.activeText(state) ? basket.rowMoved(state, 1) : {};
  }
  if (!task || !isInTask) return { entry: { ...entry, isEnded: true } };
  return tasks.passCardOn(state, { isEnded: true }) ?? { task: { ...task, problem: "unconfirmed" } };
}

/**
 * Escape ends one thing at a time.
 * @param {State} state
 * @returns {Step}
 */
function escaped(state) {
  const { isInTask, entry, task, notes, misread, reader } = state;
  if (misread || reader.scan) return { misread: null, reader: IDLE, effects: [{ type: "focusCounter" }] };
  if (state.isMenuOpen && (!task || counter.isScreen(task))) return menuToggled(state);
  if (isInTask || counter.isScreen(task) || (task && !entry.text)) return tasks.taskClosed(state);
  return {
    ...counter.freed(state),
    notes: entry.text || state.sold ? notes : notes.slice(1),
    effects: [{ type: "focusCounter" }],
  };
}

/**
 * @param {State} state
 * @param {Partial<Books>} books
 */
export const learned = (state, books) => ({ books: { ...state.books, ...books } });

/**
 * @param {State} _state
 * @param {Partial<Pick<State, "isOnline" | "isBusy" | "refused">>} connection
 */
export const connectionChanged = (_state, connection) => connection;

/**
 * Whether the ledger can be expected to answer a call now.
 * @param {State} state
 */
export const isAnswering = ({ isOnline, isBusy }) => isOnline && !isBusy;

/**
 * @param {State} state
 * @param {string} text
 */
export const noted = ({ notes }, text) => ({ notes: [...notes.filter((it) => !("text" in it && it.text === text)), { text }] });

/**
 * @param {State} state
 * @param {Note} note
 */
export const dismissed = ({ notes }, note) => ({ notes: notes.filter((it) => it !== note) });
