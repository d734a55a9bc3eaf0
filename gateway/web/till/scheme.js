// IDs of the schemes that a program defines: shapes and check digits, as docs/terminals/ids.md says.

/** @import { Definition } from "./types.js" */

/** `IdCheck.Kind` of the contract. */
const LUHN = 1;
const VERHOEFF = 2;

/** @type {Record<string, string>} */
const KINDS = { 9: "\\d", A: "[A-Z]", X: "[A-Z\\d]" };
const VERHOEFF_PERMUTATION = [1, 5, 7, 6, 2, 8, 3, 0, 9, 4];

/**
 * A shape as a pattern in which `any` can stand for each character.
 * @param {string} shape
 * @param {string} [any]
 */
const pattern = (shape, any) =>
  new RegExp(
    `^${shape.replace(/([9AX])(\{[\d,]+\})?/g, (_, kind, count = "") => `(?:${KINDS[kind]}${any ? `|${any}` : ""})${count}`)}$`,
  );

/**
 * @param {string} number
 * @param {Definition} scheme
 */
export const hasShape = (number, { shapes }) => shapes.some((shape) => pattern(shape).test(number));

/** No ID has more characters. */
const CHARACTERS_MAX = 24;

/**
 * Whether more characters can make an ID of a normalized text. It has no spaces, so they can stand for those characters.
 * @param {string} text
 * @param {Definition} scheme
 */
export function beginsShape(text, { shapes }) {
  const longer = Array.from({ length: CHARACTERS_MAX - text.length }, (_, at) => text + " ".repeat(at + 1));
  return shapes.map((shape) => pattern(shape, " ")).some((open) => longer.some((it) => open.test(it)));
}

/**
 * Whether an ID that has one of the shapes passes all checks.
 * @param {string} number
 * @param {Definition} scheme
 */
export function passesChecks(number, { checks }) {
  const values = [...number].map((character) => Number.parseInt(character, 36));
  const fromTheRight = values.toReversed();
  return checks.every(({ kind, weights, map }) => {
    if (kind === LUHN) return fromTheRight.reduce(luhnStep, 0) % 10 === 0;
    if (kind === VERHOEFF) return fromTheRight.reduce(verhoeffStep, 0) === 0;
    const sum = weights.reduce((sum, weight, at) => sum + weight * values[at], 0);
    return number[weights.length] === map[sum % map.length];
  });
}

/** @type {(sum: number, digit: number, place: number) => number} */
const luhnStep = (sum, digit, place) => sum + (place % 2 === 0 ? digit : 2 * digit - (digit > 4 ? 9 : 0));

/**
 * Permutes a digit once for each place from the right, and multiplies by it in the dihedral group of order 10.
 * @param {number} product
 * @param {number} digit
 * @param {number} place
 */
function verhoeffStep(product, digit, place) {
  let permuted = digit;
  for (let times = place % 8; times > 0; times -= 1) permuted = VERHOEFF_PERMUTATION[permuted];
  const turn = product < 5 ? product + permuted : product + 10 - permuted;
  return (turn % 5) + (product < 5 === permuted < 5 ? 0 : 5);
}
