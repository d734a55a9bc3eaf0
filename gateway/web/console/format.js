// Numbers and times in the operator's language, and what several sections share.

import { overview } from "./calls.js";
import { html as untypedHtml } from "./libraries.js";
import { locale } from "./words.js";

/** The bundle has no types. */
export const html = /** @type {(strings: TemplateStringsArray, ...values: unknown[]) => unknown} */ (untypedHtml);

/** The seconds whose calls the contract calls recent. */
const RECENT_SECONDS = 10;

const [whole, tenths] = [0, 1].map((digits) => new Intl.NumberFormat(locale, { maximumFractionDigits: digits }));
const compact = new Intl.NumberFormat(locale, { notation: "compact", maximumSignificantDigits: 3 });
const relative = new Intl.RelativeTimeFormat(locale, { style: "short" });

/** @param {number} value */
export const number = (value) => (value < 10 ? tenths : whole).format(value);

/** @param {number} value on an axis */
export const shortNumber = (value) => (value < 10_000 ? whole : compact).format(value);

/** @param {number} calls in the recent seconds */
export const perSecond = (calls) => calls / RECENT_SECONDS;

/** @param {number} bytes */
export const gibibytes = (bytes) => `${number(bytes / 2 ** 30)} GiB`;

/** @param {number} microseconds */
export const milliseconds = (microseconds) => `${number(microseconds / 1000)} ms`;

/**
 * In the program's time zone, whatever this machine's is.
 * @param {number | string} at
 * @param {Intl.DateTimeFormatOptions} options
 */
const local = (at, options) =>
  new Date(at).toLocaleString(locale, { ...options, hourCycle: "h23", timeZone: overview.peek().time_zone ?? undefined });

/** @param {number | string} at */
export const time = (at) => local(at, { dateStyle: "short", timeStyle: "medium" });

/** @param {number | string} at */
export const clock = (at, hasSeconds = false) =>
  local(at, { hour: "2-digit", minute: "2-digit", second: hasSeconds ? "2-digit" : undefined });

/**
 * @param {number} seconds
 * @returns {[number, "day" | "hour" | "minute" | "second"]} in the largest unit of which it has one
 */
function inUnits(seconds) {
  if (seconds >= 86_400) return [Math.floor(seconds / 86_400), "day"];
  if (seconds >= 3600) return [Math.floor(seconds / 3600), "hour"];
  return seconds >= 60 ? [Math.floor(seconds / 60), "minute"] : [Math.floor(seconds), "second"];
}

/** @param {number} seconds */
export function duration(seconds) {
  const [count, unit] = inUnits(seconds);
  return count.toLocaleString(locale, { style: "unit", unit });
}

/** @param {number} seconds */
export function ago(seconds) {
  const [count, unit] = inUnits(Math.max(0, seconds));
  return relative.format(-count, unit);
}

/**
 * The text for a value of the contract, which may be of a later release.
 * @param {Record<string, string>} texts
 * @param {string} name
 */
export const textOf = (texts, name) => texts[name] ?? texts.other ?? name;

/**
 * What may be wider than the screen, under the heading `of` its section.
 * @param {{ of: string, children: unknown }} props
 */
export const Wide = ({ of, children }) =>
  html`<div class="scrolls" tabindex="0" role="group" aria-labelledby=${of}>${children}</div>`;
