// Limits, and the reasons for denials, in plain words.

import { textOf } from "./format.js";
import { className, moment, productOf, unitOf } from "./programs.js";
import { millionths, ONE, quantity } from "./quantity.js";
import { locale, words } from "./words.js";

/** @typedef {import("./programs.js").Program} Program */
/** @typedef {import("./programs.js").Line} Line */
/** @typedef {{ days: number, months: number, from: string }} Period */
/** @typedef {{ sales: number, per: Period, products: string[], per_member: boolean }} Limit */
/** @typedef {{ window_start?: string, window_end?: string }} Window */
/** @typedef {Window & { limit?: Limit, allowed: string, remaining: string, tightest: boolean }} Standing */

/**
 * A `quorate.v1.Verdict`.
 * @typedef {Window & Record<"reason" | "detail" | "holder_class" | "rule_version" | "decided_at", string>
 *   & { limit: number, remaining: number, standings: Standing[], next_eligible_time?: string }} Verdict
 */

/** @param {Period} period */
function periodText({ days, months, from }) {
  const [count, unit] = months > 0 ? [months, "month"] : [days, "day"];
  if (count === 1) return textOf(words.period, unit);
  if (from && days === 7) return words.period.week;
  const span = count.toLocaleString(locale, { style: "unit", unit, unitDisplay: "long" });
  return from ? words.inBlocks(span) : words.inAny(span);
}

/** @param {Standing} standing */
const countsVisits = ({ limit }) => (limit?.sales ?? 0) > 0;

/**
 * Such as "Rice, Wheat · each month".
 * @param {Program} program
 * @param {Standing} standing
 */
export function limitText(program, standing) {
  const { limit } = standing;
  if (!limit) return words.desk.amount;
  const products = limit.products.map((id) => productOf(program, id).name).join(", ");
  const what = countsVisits(standing) ? words.desk.visits : products || words.desk.amount;
  return [what, periodText(limit.per), limit.per_member && words.desk.perMember].filter(Boolean).join(" · ");
}

/**
 * Such as "2.5 L of 15 L left".
 * @param {Program} program
 * @param {Standing} standing
 */
export function leftText(program, standing) {
  const unit = countsVisits(standing) ? "" : unitOf(program, standing.limit?.products ?? []);
  return words.desk.left(quantity(standing.remaining, unit), quantity(standing.allowed, unit));
}

/**
 * Its first and last day.
 * @param {Program} program
 * @param {Window} window
 */
export function windowText(program, { window_start: start, window_end: end }) {
  if (!start || !end) return "";
  const format = new Intl.DateTimeFormat(locale, { dateStyle: "medium", timeZone: program.time_zone });
  return format.formatRange(Date.parse(start), Date.parse(end) - 1);
}

/** @param {{ reason: string, detail: string }} verdict */
export const reasonText = ({ reason, detail }) => textOf(words.denial, Object.hasOwn(words.denial, detail) ? detail : reason);

/**
 * The limit that has denied these lines; nothing if another clause has.
 * @param {Program} program
 * @param {Line[]} lines
 * @param {Verdict} verdict
 * @returns {Standing | undefined}
 */
function decidingLimit(program, lines, verdict) {
  const { reason, detail, standings } = verdict;
  if (reason === "DENIAL_REASON_ALREADY_VISITED") return standings.find((one) => countsVisits(one) && one.remaining === "0");
  if (reason !== "DENIAL_REASON_OVER_LIMIT" || detail === "DENIAL_DETAIL_NOT_ENTITLED") return undefined;
  /** @param {Standing} standing */
  const isExceeded = (standing) => {
    const products = standing.limit?.products ?? [];
    const counted = lines.filter(({ product }) => products.length === 0 || products.includes(product));
    const weighted = counted.map((line) => millionths(line.quantity) * millionths(productOf(program, line.product).weight));
    return !countsVisits(standing) && weighted.reduce((sum, one) => sum + one, 0n) > millionths(standing.remaining) * ONE;
  };
  // The verdict of a program that takes no lines has one limit, and no standings.
  const only = { ...verdict, limit: undefined, allowed: `${verdict.limit}`, remaining: `${verdict.remaining}`, tightest: true };
  return standings.find(isExceeded) ?? standings.find((one) => one.tightest) ?? only;
}

/**
 * The sentences that follow the reason of a denial.
 * @param {Program} program
 * @param {Line[]} lines
 * @param {Verdict} verdict
 */
export function denialFacts(program, lines, verdict) {
  const limit = decidingLimit(program, lines, verdict);
  const { detail, holder_class: holderClass, next_eligible_time: next } = verdict;
  return [
    limit && words.desk.decidingLimit(limitText(program, limit), leftText(program, limit), windowText(program, limit)),
    detail === "DENIAL_DETAIL_NOT_ENTITLED" && holderClass && words.desk.classThen(className(program, holderClass)),
    next && words.desk.nextSale(moment(program, next)),
  ].filter(Boolean);
}
