// Texts and numbers that a clerk writes into a form. They can wait for a connection, so the till checks them as a gateway will.

import { isCertain, narrow, normalize, visible } from "./id.js";

/** Units that one change of the stock may have. */
export const UNITS_MAX = 1_000_000;

/** Shapes of national IDs: `0` is a digit, `A` a letter, and `-` any other character. */
const ID_SHAPES = /0{6}(-|---)?0{7}|00-00-00-0{7}|A0{9}-/;
/** Case numbers often have the shape of Taiwan's older resident numbers, so these count only with their check digit. */
const RESIDENT_NUMBERS = /[A-Z][A-D]\d{8}(?![A-Z\d])/gi;

/**
 * A line as it is stored, or why it is refused; see docs/terminals/ids.md.
 * @param {string} typed
 * @param {number} bytesMax
 * @returns {{ stored?: string, fault?: "too-long" | "control" | "direction" | "national-id" | "blank" }}
 */
export function requiredLine(typed, bytesMax) {
  const stored = typed.normalize("NFC");
  if (new TextEncoder().encode(stored).length > bytesMax) return { fault: "too-long" };
  if (/[\p{Cc}\u2028\u2029]/u.test(stored)) return { fault: "control" };
  if (/[\u202a-\u202e\u2066-\u2069]/.test(stored)) return { fault: "direction" };
  if (hasId(stored)) return { fault: "national-id" };
  return visible(stored) ? { stored } : { fault: "blank" };
}

/** @param {string} text */
function hasId(text) {
  const plain = narrow(text).replace(/[\p{Cf}\p{Mn}]/gu, "");
  const shape = plain
    .replace(/[^A-Za-z\p{N}]/gu, "-")
    .replace(/[A-Za-z]/g, "A")
    .replace(/\p{N}/gu, "0");
  const residents = plain.match(RESIDENT_NUMBERS) ?? [];
  return ID_SHAPES.test(`${shape}-`) || residents.some((number) => isCertain({ scheme: "TW-NID", number: normalize(number) }, 0));
}

/**
 * Units as people write them, such as 1,000 or -5. Null: these are none, or too many.
 * @param {string} typed
 */
export function readUnits(typed) {
  const text = narrow(typed).trim().replace("\u2212", "-");
  const units = Number(text.replaceAll(",", ""));
  return /^[-+]?(\d+|\d{1,3}(,\d{3})+)$/.test(text) && Math.abs(units) <= UNITS_MAX ? units : null;
}
