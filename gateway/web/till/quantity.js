// Exact quantities. The contract has them as decimal texts, and the till counts in whole steps of a product: with three decimals,
// 1.5 L are 1500 steps. No quantity is ever a fraction in floating point.

import { narrow } from "./id.js";
import { UNITS_MAX } from "./text.js";

/** @import { Line, Product } from "./types.js" */

/** No product has more decimals. */
export const DECIMALS_MAX = 3;

/**
 * A decimal text of the contract times a power of ten. Further decimals are cut off.
 * @param {string} text
 * @param {number} decimals
 */
export function scaled(text, decimals) {
  const [whole, part = ""] = text.split(".");
  return BigInt(whole + part.padEnd(decimals, "0").slice(0, decimals));
}

/**
 * @param {string} text
 * @param {number} [decimals]
 */
export const stepsOf = (text, decimals = 0) => Number(scaled(text, decimals));

/**
 * The reverse of `scaled`, without zeros at the end.
 * @param {number | bigint} steps
 * @param {number} [decimals]
 */
export function textOf(steps, decimals = 0) {
  const digits = String(steps < 0 ? -steps : steps).padStart(decimals + 1, "0");
  const point = digits.length - decimals;
  const part = digits.slice(point).replace(/0+$/, "");
  return `${steps < 0 ? "-" : ""}${digits.slice(0, point)}${part && `.${part}`}`;
}

/**
 * Whole units, rounded up, as the integer fields of the contract have a purchase.
 * @param {string} text
 */
export const wholeUp = (text) => stepsOf(text) + (/\.\d*[1-9]/.test(text) ? 1 : 0);

/**
 * The steps of one product in some lines.
 * @param {Line[]} lines
 * @param {Pick<Product, "id" | "decimals">} product
 */
export const stepsIn = (lines, { id, decimals }) =>
  lines.reduce((sum, line) => sum + (line.product === id ? stepsOf(line.quantity, decimals) : 0), 0);

/**
 * One line for each product, with its sum.
 * @param {Line[]} lines
 * @returns {Line[]}
 */
export const summed = (lines) =>
  [...new Set(lines.map((line) => line.product))].map((id) => ({
    product: id,
    quantity: textOf(stepsIn(lines, { id, decimals: DECIMALS_MAX }), DECIMALS_MAX),
  }));

/**
 * A quantity as a clerk writes it, in steps, or what is wrong with it. A point or a comma may stand before the decimals. In
 * "6,600" it could also separate thousands, so only the page's own mark is read there.
 * @param {string} typed
 * @param {Pick<Product, "decimals">} product
 * @param {string} decimalMark
 * @returns {number | "quantity" | "decimals" | "ambiguous"}
 */
export function readQuantity(typed, { decimals = 0 }, decimalMark) {
  const text = narrow(typed)
    .replace(/[\u0966-\u096f]/g, (digit) => String(digit.charCodeAt(0) - 0x966))
    .replace(/\p{Cf}/gu, "")
    .replace("\u2212", "-")
    .trim();
  const [, sign, whole, mark, part = ""] = text.match(/^([-+]?)(\d*)(?:([.,\u066b])(\d*))?$/) ?? [];
  if (!whole && !part) return "quantity";
  const isLikeThousands = mark !== "\u066b" && /^[1-9]\d{0,2}$/.test(whole) && part.length === 3;
  if (isLikeThousands && (mark !== decimalMark || decimals < 3)) return "ambiguous";
  if (part.replace(/0+$/, "").length > decimals) return "decimals";
  const steps = scaled(`${sign}0${whole}.${part}`, decimals);
  const most = scaled(String(UNITS_MAX), decimals);
  return -most <= steps && steps <= most ? Number(steps) : "quantity";
}
