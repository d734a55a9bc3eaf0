// IDs and cards as a clerk types them, read as docs/terminals/ids.md says. The gateway checks them again.

import { beginsCard, CARD, lastCardAt, readCard } from "./card.js";
import { beginsShape, hasShape, passesChecks } from "./scheme.js";

/** @import { Citizen, Program, Reading, Scheme } from "./types.js" */

/**
 * How many characters the numbers of each scheme have, and what they can begin with.
 * @type {Record<string, { length: number, begins: RegExp }>}
 */
const shapes = {
  "TW-NID": { length: 10, begins: /^([A-Z]([A-D\d]\d*)?)?$/ },
  "KR-RRN": { length: 13, begins: /^\d*$/ },
  VOUCHER: { length: 20, begins: /^[A-Z\d]*$/ },
};

const INVISIBLE = /[\s\p{Cc}\u00ad\u200b-\u200f\u202a-\u202e\u2060\u2066-\u2069]/gu;
/** With what Japanese and Korean keyboards give for them. */
const DASHES = /[-\u2010-\u2015\u2212\u30fc\u3161\ufe58\ufe63]/g;

/** By the seventh digit of a Korean number. */
const CENTURIES = [1800, 1900, 1900, 2000, 2000, 1900, 1900, 2000, 2000, 1800];
const KOREAN_WEIGHTS = [2, 3, 4, 5, 6, 7, 8, 9, 2, 3, 4, 5];
/** Korean numbers that were issued from this day on end in random digits. */
const NO_CHECK_DIGIT_FROM_MS = Date.UTC(2020, 9, 1);
const KOREA_AHEAD_MS = 9 * 3600_000;

/** The letters that stand for 10 to 35 in a Taiwanese number. */
const TAIWANESE_LETTERS = "ABCDEFGHJKLMNPQRSTUVXYWZIO";
const TAIWANESE_WEIGHTS = [1, 9, 8, 7, 6, 5, 4, 3, 2, 1, 1];

/**
 * What a program accepts. A card comes first, and a scheme of a later release is left out.
 * @param {Program} program
 * @returns {Scheme[]}
 */
export const schemesIn = ({ idSchemes, idSchemeDefinitions = [], cards }) => [
  ...(cards ? [CARD] : []),
  ...idSchemes.filter((name) => Object.hasOwn(shapes, name)),
  ...idSchemeDefinitions,
];

/** @param {Scheme[]} schemes */
const defined = (schemes) => schemes.filter((scheme) => typeof scheme !== "string");

/**
 * With ASCII for full-width characters and Arabic digits.
 * @param {string} text
 */
export const narrow = (text) =>
  text
    .replace(/[\uff01-\uff5e]/g, (wide) => String.fromCharCode(wide.charCodeAt(0) - 0xfee0))
    .replace(/[\u0660-\u0669\u06f0-\u06f9]/g, (digit) => String(digit.charCodeAt(0) % 16))
    .replaceAll("\u3000", " ");

/** @param {string} text */
export const visible = (text) => text.replace(INVISIBLE, "");

/**
 * Narrow, in upper case, and without dashes and what cannot be seen. Anything else stays, and makes the number invalid.
 * Schemes that a program defines also drop points and slashes, and read Devanagari digits.
 * @param {string} text
 * @param {Scheme[]} [schemes]
 */
export function normalize(text, schemes = []) {
  const general = visible(narrow(text))
    .replace(DASHES, "")
    .replace(/[a-z]/g, (letter) => letter.toUpperCase());
  if (defined(schemes).length === 0) return general;
  return general.replace(/[./]/g, "").replace(/[\u0966-\u096f]/g, (digit) => String(digit.charCodeAt(0) - 0x966));
}

/**
 * Whether more characters can make a number of this normalized text.
 * @param {string} text
 * @param {Scheme[]} schemes
 */
export const isBeginning = (text, schemes) =>
  schemes.some((scheme) => {
    if (typeof scheme !== "string") return beginsShape(text, scheme);
    return scheme === CARD ? beginsCard(text) : text.length < shapes[scheme].length && shapes[scheme].begins.test(text);
  });

/**
 * Whether only Enter can tell that a number is complete, because it is also the beginning of a longer one or of a card.
 * @param {string} number
 * @param {Scheme[]} schemes
 */
export function needsEnd(number, schemes) {
  const open = schemes.filter((scheme) => typeof scheme !== "string" || scheme === CARD);
  return isBeginning(number, defined(schemes).length > 0 ? schemes : open);
}

/**
 * Whether a clerk may have to type letters.
 * @param {Scheme[]} schemes
 */
export const hasLetters = (schemes) =>
  schemes.some((it) => (typeof it === "string" ? it !== CARD && isBeginning("A", [it]) : /[AX]/.test(it.shapes.join())));

/**
 * The ID whose shape a normalized text has. Of several schemes, one whose checks it passes comes first.
 * @param {string} number
 * @param {Scheme[]} schemes
 * @returns {Citizen | null}
 */
export function whole(number, schemes) {
  const fitting = schemes.filter((scheme) => {
    if (typeof scheme !== "string") return hasShape(number, scheme);
    return scheme === CARD ? readCard(number) : number.length === shapes[scheme].length && shapes[scheme].begins.test(number);
  });
  const scheme = fitting.find((it) => typeof it === "string" || passesChecks(number, it)) ?? fitting[0];
  return scheme ? { scheme: typeof scheme === "string" ? scheme : scheme.name, number } : null;
}

/**
 * The ID with which any text ends, and the text before it. Words with spaces between them are no voucher. The schemes that
 * a program defines do not count: a quantity can look like a number plate.
 * @param {string} text
 * @param {Scheme[]} schemes
 */
export function idAtEnd(text, schemes) {
  const cardAt = schemes.includes(CARD) ? lastCardAt(text) : -1;
  if (cardAt >= 0) {
    const number = normalize(text.slice(cardAt));
    if (readCard(number)) return { id: { scheme: CARD, number }, before: text.slice(0, cardAt) };
    if (beginsCard(number)) return null;
  }
  const builtIn = schemes.filter((scheme) => typeof scheme === "string" && scheme !== CARD);
  for (let start = text.length - 1; start >= 0 && builtIn.length > 0; start -= 1) {
    const end = text.slice(start).trimEnd();
    const id = whole(normalize(end), builtIn);
    if (id && !(id.scheme === "VOUCHER" && /\s/.test(end))) return { id, before: text.slice(0, start) };
  }
  return null;
}

/**
 * What a whole number says. Null: its date of birth does not exist or is in the future, or it fails a check that its program
 * defines.
 * @param {Citizen} id
 * @param {number} nowMs
 * @param {Scheme[]} [schemes]
 * @returns {Reading | null}
 */
export function read({ scheme, number }, nowMs, schemes = []) {
  if (scheme === "KR-RRN") return readKorean(number, nowMs);
  const plain = { birthYear: null, checkDigitFits: true, name: { ending: number.slice(-3) } };
  const card = scheme === CARD && readCard(number);
  if (card) {
    const { idDigit, holderClass } = card;
    return { ...plain, idDigit, card, name: { ending: String(idDigit ?? ""), holderClass } };
  }
  const definition = defined(schemes).find(({ name }) => name === scheme);
  if (definition) {
    const digit = number.match(/\d/g)?.at(-1);
    return passesChecks(number, definition) ? { ...plain, idDigit: digit ? Number(digit) : null } : null;
  }
  if (scheme === "VOUCHER") return { ...plain, idDigit: null };
  return { ...plain, idDigit: Number(number.at(-1)), checkDigitFits: hasTaiwaneseCheckDigit(number) };
}

/**
 * Whether a check digit, or the form of a card, shows that these characters belong together.
 * @param {Citizen} id of a built-in scheme, or a card
 * @param {number} nowMs
 */
export const isCertain = (id, nowMs) => id.scheme !== "VOUCHER" && read(id, nowMs)?.checkDigitFits === true;

/**
 * @param {number[]} digits
 * @param {number[]} weights
 */
const weighted = (digits, weights) => weights.reduce((sum, weight, at) => sum + weight * digits[at], 0);

/**
 * @param {string} number
 * @param {number} nowMs
 */
function readKorean(number, nowMs) {
  const digits = [...number].map(Number);
  const [ofCentury, month, day] = [0, 2, 4].map((at) => Number(number.slice(at, at + 2)));
  const year = CENTURIES[digits[6]] + ofCentury;
  const born = new Date(Date.UTC(year, month - 1, day));
  if (born.getUTCMonth() !== month - 1 || born.getUTCDate() !== day || born.getTime() > nowMs + KOREA_AHEAD_MS) return null;
  const ofCitizen = (11 - (weighted(digits, KOREAN_WEIGHTS) % 11)) % 10;
  const isForeign = digits[6] >= 5 && digits[6] <= 8;
  const fits = digits[12] === ofCitizen || (isForeign && digits[12] === (ofCitizen + 2) % 10);
  const checkDigitFits = fits || born.getTime() >= NO_CHECK_DIGIT_FROM_MS;
  return { birthYear: year, idDigit: digits[12], checkDigitFits, name: { year, month } };
}

/** @param {string} number */
function hasTaiwaneseCheckDigit(number) {
  const [place, ...rest] = [...number].map((it) => (/\d/.test(it) ? Number(it) : 10 + TAIWANESE_LETTERS.indexOf(it)));
  const digits = [Math.floor(place / 10), ...[place, ...rest].map((value) => value % 10)];
  return weighted(digits, TAIWANESE_WEIGHTS) % 10 === 0;
}

/**
 * With dots for its last six characters.
 * @param {string} number
 */
export const hidden = (number) => number.slice(0, -6) + "•".repeat(Math.min(6, number.length));

/**
 * With hyphens, as on the card.
 * @param {string} text
 * @param {Scheme[]} schemes
 */
export function printed(text, schemes) {
  if (schemes.includes("KR-RRN") && /^\d*$/.test(text)) return text.replace(/^(\d{6})(\d)/, "$1-$2");
  return schemes.includes("VOUCHER") ? text.replace(/(.{5})(?=.)/g, "$1-") : text;
}
