// Quantities: decimal text in the contract, and whole millionths here. None is ever a floating-point number.

import { locale } from "./words.js";

const DECIMALS = 6;
export const ONE = 10n ** BigInt(DECIMALS);

const exact = new Intl.NumberFormat(locale, { maximumFractionDigits: DECIMALS });
const hasDecimalComma = exact.format(0.5).includes(",");

/** @param {string | number} text as the contract has it */
export function millionths(text) {
  const [whole, fraction = ""] = String(text).split(".");
  return BigInt(whole + fraction.padEnd(DECIMALS, "0"));
}

/**
 * As the contract has it.
 * @param {bigint} value millionths
 * @returns {string}
 */
export function decimal(value) {
  if (value < 0n) return `-${decimal(-value)}`;
  const fraction = String(value % ONE).padStart(DECIMALS, "0");
  return `${value / ONE}.${fraction}`.replace(/\.?0*$/, "");
}

/**
 * In the operator's language.
 * @param {string | number} text as the contract has it
 */
export const quantity = (text, unit = "") => `${exact.format(/** @type {`${number}`} */ (String(text)))}\u00a0${unit}`.trim();

/**
 * What an operator has typed, as the contract has it; null if it is no quantity with at most so many decimals. A comma is a decimal
 * mark only in a language that writes it so.
 * @param {string} typed
 * @param {number} decimals
 */
export function readQuantity(typed, decimals) {
  const ascii = typed.normalize("NFKC").replace(/[٠-٩۰-۹]/g, (digit) => String(digit.charCodeAt(0) % 16));
  const text = ascii.trim().replace(hasDecimalComma ? /[,٫]/ : "٫", ".");
  const [isNumber, fraction = ""] = /^\d{1,7}(?:\.(\d+?)0*)?$/.exec(text) ?? [];
  if (!isNumber || (fraction !== "0" && fraction.length > decimals)) return null;
  return decimal(millionths(`${text.split(".")[0]}.${fraction}`));
}
