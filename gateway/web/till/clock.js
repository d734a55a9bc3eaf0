// The ledger's time on a machine whose clock can be wrong, and the days of a program's time zone.

/** @import { Clock, Slip, Timestamp } from "./types.js" */

/** A clock that is wrong by less is right. */
const TOLERANCE_MS = 10_000;
/** The clerk is told of a clock that is wrong by more. */
const WARNING_MS = 300_000;
/** How often the time of an answer is kept, although the clock is as right or wrong as before. */
const KEPT_MS = 3600_000;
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
  const ageMs = answeredAtMs - (clock.answeredAtMs ?? 0);
  const isUnchanged = Math.abs(aheadMs - clock.aheadMs) <= TOLERANCE_MS && isAsGateway === clock.isAsGateway;
  return isUnchanged && ageMs >= 0 && ageMs < KEPT_MS ? null : { aheadMs, answeredAtMs, isAsGateway };
}

/** @param {Clock} clock */
export const needsSetting = ({ aheadMs, isAsGateway }) => Math.abs(aheadMs) > WARNING_MS && !isAsGateway;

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
