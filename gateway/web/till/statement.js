// The events of the site's statement, which the ledger makes: what it had, received, sold and has left in a day or a month.

import { toZone } from "./clock.js";
import { taskClosed } from "./tasks.js";

/** @import { Dates, State, Statement, Step } from "./types.js" */

/** Months before this one that are offered. The ledger keeps 400 days. */
const MONTHS_BACK = 12;

/**
 * Today, yesterday, this month and the ones before it, each by a name such as "2026-04-07" or "2026-04".
 * @param {State} state
 * @returns {Map<string, Dates>}
 */
export function periodsOf({ books, nowMs }) {
  // The ledger's "today" is that of the default program.
  const [year, month, day] = toZone(nowMs, books.site?.programs[0].timeZone ?? "UTC")
    .split(/\D/)
    .map(Number);
  /** @type {(month: number, day: number) => string} */
  const date = (month, day) => new Date(Date.UTC(year, month - 1, day)).toISOString().slice(0, 10);
  /** @type {Map<string, Dates>} */
  const periods = new Map();
  for (const one of [date(month, day), date(month, day - 1)]) periods.set(one, { firstDate: one, lastDate: one });
  for (let at = month; at >= month - MONTHS_BACK; at--) {
    periods.set(date(at, 1).slice(0, 7), { firstDate: date(at, 1), lastDate: date(at + 1, 0) });
  }
  return periods;
}

/**
 * Opens the statement, or reads it again.
 * @param {State} state
 * @param {string} name of a period; empty: the one on the screen, or else today
 * @returns {Step}
 */
export function statementAsked(state, name) {
  const periods = [...periodsOf(state)];
  const wanted = name || (state.task?.kind === "statement" ? state.task.text : "");
  const [text, period] = periods.find(([one]) => one === wanted) ?? periods[0];
  return {
    ...taskClosed(state),
    task: { kind: "statement", text, statement: { period } },
    effects: [{ type: "readStatement", period }],
  };
}

/**
 * Only the answer to the newest question is shown.
 * @param {State} state
 * @param {Statement} statement
 * @returns {Step}
 */
export const statementRead = ({ task }, statement) =>
  task?.statement?.period === statement.period ? { task: { ...task, statement } } : {};
