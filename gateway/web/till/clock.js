// The ledger's time on a machine whose clock can be wrong, and the days of a program's time zone.
//
// Invariant: the time by which the till decides is never before the last answer. `proto/vectors/clock.json` has examples.

/** @import { Clock, Dating, Slip, Timestamp } from "./types.js" */

/** A clock that is wrong by less is right. */
const TOLERANCE_MS = 10_000;
/** The clerk is told of a clock that is wrong by more. One that was set by hand is closer. */
const WARNING_MS = 300_000;
/** The first answer in each step of this length is kept. In every time zone, a day begins with a new step. */
const KEPT_STEP_MS = 900_000;
/** A clock that was slower counts as set right once it has passed the last answer. Correcting it again could open a later ration. */
const SLOW_MS_MAX = 86_400_000;
/** A clock that shows a longer time since the last answer was not set right. The stored rules end then. */
const SET_AFTER_MS_MAX = 14 * 86_400_000;
/** A steady clock drifts by less than its count divided by this. */
const DRIFT_DIVISOR = 1000;
/** A clock that shows a longer time since the last answer is wrong. */
const OUTAGE_MS_MAX = 366 * 86_400_000;
/** Rejections of a slip because of its time: too old, in the future, and before the last answer. */
const WRONG_TIME = [1, 2, 13];

/** @type {Clock} */
export const UNKNOWN_CLOCK = { aheadMs: 0, answeredAtMs: null, isAsGateway: false };

/** @param {Timestamp} time */
export const msOf = ({ seconds, nanos }) => Number(seconds) * 1000 + Math.floor(nanos / 1e6);

/**
 * What an answer shows of the clock. Null: nothing that is worth keeping.
 * @param {Clock} clock
 * @param {{ answeredAtMs: number, machineMs: number, aheadOfGatewayMs: number }} answer
 * @returns {Clock | null}
 */
export function compared(clock, { answeredAtMs, machineMs, aheadOfGatewayMs }) {
  const aheadMs = Math.abs(machineMs - answeredAtMs) > TOLERANCE_MS ? machineMs - answeredAtMs : 0;
  const isAsGateway = Math.abs(aheadOfGatewayMs) <= WARNING_MS;
  const next = { aheadMs, answeredAtMs, isAsGateway };
  const lastMs = clock.answeredAtMs ?? 0;
  const isSameStep = lastMs <= answeredAtMs && Math.floor(lastMs / KEPT_STEP_MS) === Math.floor(answeredAtMs / KEPT_STEP_MS);
  return isSameStep && isAlike(clock, next) ? null : next;
}

/**
 * Whether the machine's clock is as right or wrong by both.
 * @type {(one: Clock, other: Clock) => boolean}
 */
export const isAlike = (one, other) =>
  Math.abs(one.aheadMs - other.aheadMs) <= TOLERANCE_MS && one.isAsGateway === other.isAsGateway;

/** @type {(earliestMs: number, atMs: number) => boolean} */
const isPossible = (earliestMs, atMs) => atMs - earliestMs >= -TOLERANCE_MS && atMs - earliestMs <= OUTAGE_MS_MAX;

/**
 * The ledger's time. The till decides by `nowMs`. A slip gets `impossibleMs` if there is one, so that the ledger waits for the true time.
 * @param {Pick<Clock, "aheadMs" | "answeredAtMs">} clock
 * @param {number} steadyMs a lower bound of the time since that answer
 * @param {number} machineMs
 * @returns {{ nowMs: number, impossibleMs: number | null }}
 */
export function ledgerTime({ aheadMs, answeredAtMs }, steadyMs, machineMs) {
  if (answeredAtMs === null) return { nowMs: machineMs - aheadMs, impossibleMs: null };
  const earliestMs = answeredAtMs + Math.floor(steadyMs);
  // Setting a slow clock looks like a long outage. The outage is believed only if it gives the customer little.
  const hasCaughtUp = aheadMs < 0 && (machineMs - earliestMs <= WARNING_MS || aheadMs < -SLOW_MS_MAX);
  const isNear = isPossible(earliestMs, machineMs) && machineMs - earliestMs <= SET_AFTER_MS_MAX;
  const wasSetRight = isNear && (hasCaughtUp || !isPossible(earliestMs, machineMs - aheadMs));
  const shownMs = wasSetRight ? machineMs : machineMs - aheadMs;
  if (isPossible(answeredAtMs, shownMs)) return { nowMs: Math.max(shownMs, earliestMs), impossibleMs: null };
  return { nowMs: earliestMs, impossibleMs: shownMs };
}

/**
 * What a slip says about the time of a sale that is made now.
 * @param {Clock} clock
 * @param {ReturnType<typeof ledgerTime>} time
 * @param {number} steadyMs since the answer
 * @param {number} machineMs
 * @returns {Dating}
 */
export function datingOf({ answeredAtMs }, { nowMs, impossibleMs }, steadyMs, machineMs) {
  const earliestMs = answeredAtMs === null ? nowMs : answeredAtMs + Math.floor(steadyMs);
  const atMs = impossibleMs ?? nowMs;
  return { atMs, answeredAtMs, earliestMs, aheadMs: machineMs - atMs, isImpossible: impossibleMs !== null };
}

/**
 * The time that has certainly come, if only the wall clock shows a much later one. Null: it does not. A browser's steady clock may miss
 * sleep, so it cannot tell whether the wall clock has jumped.
 * @param {Dating} dating
 * @param {number} nowMs
 */
export const provenMs = ({ answeredAtMs, earliestMs }, nowMs) =>
  nowMs - earliestMs > WARNING_MS + (earliestMs - (answeredAtMs ?? earliestMs)) / DRIFT_DIVISOR ? earliestMs : null;

/**
 * Whether the clerk should set the machine's clock.
 * @param {Clock} clock
 * @param {Dating} dating
 */
export const needsSetting = ({ aheadMs: knownMs, isAsGateway }, { aheadMs, isImpossible }) =>
  isImpossible || Math.abs(aheadMs - (isAsGateway ? knownMs : 0)) > WARNING_MS;

/** @param {Slip} slip */
export const hasWrongTime = ({ rejection = 0 }) => WRONG_TIME.includes(rejection);

/**
 * Whether an answer has shown since that the clock was wrong when the slip was written.
 * @param {Slip} slip
 * @param {Clock} clock
 */
export const isExplained = ({ clockAheadMs }, { aheadMs }) => Math.abs(clockAheadMs - aheadMs) > TOLERANCE_MS;

/**
 * Writes times in any time zone. Each format is made once, because that is slow.
 * @param {string} locale
 * @param {Intl.DateTimeFormatOptions} options
 * @returns {(ms: number, timeZone: string) => string}
 */
export function inZone(locale, options) {
  /** @type {Record<string, Intl.DateTimeFormat>} */
  const formats = {};
  return (ms, timeZone) => {
    formats[timeZone] ??= new Intl.DateTimeFormat(locale, { ...options, timeZone });
    return formats[timeZone].format(ms);
  };
}

const dateAndTime = inZone("sv", { dateStyle: "short", timeStyle: "short" });

/**
 * A time as a field for it has it, such as 2020-03-11T09:05.
 * @param {number} ms
 * @param {string} timeZone
 */
export const toZone = (ms, timeZone) => dateAndTime(ms, timeZone).replace(" ", "T");

/**
 * When clocks in the time zone show this.
 * @param {string} text
 * @param {string} timeZone
 */
export function fromZone(text, timeZone) {
  const shownMs = Date.parse(`${text}Z`);
  /** @param {number} ms */
  const offsetMs = (ms) => Date.parse(`${toZone(ms, timeZone)}Z`) - ms;
  return shownMs - offsetMs(shownMs - offsetMs(shownMs));
}

/**
 * @param {number} ms
 * @param {string} timeZone
 */
export const startOfDayMs = (ms, timeZone) => fromZone(`${toZone(ms, timeZone).slice(0, 10)}T00:00`, timeZone);
