// The barcode on the back of a US driving licence or ID card, in the format of AAMVA: a header, and then a line for each element.
// The till takes two of them, and keeps nothing else.

/** @import { Scheme } from "./types.js" */

/** With the issuer's number. Cards from before 2000 have "AAMVA". */
const HEADER = /(?:ANSI ?|AAMVA)\d{6}/;

/** @param {string} text */
export const isLicence = (text) => HEADER.test(text);

/**
 * The value of an element whose line is complete. The first element has the type of its subfile before it.
 * @param {string} text
 * @param {string} id
 */
const element = (text, id) => text.match(new RegExp(`(?:\\n|(?:\\n|\\d{8})(?:DL|ID))${id}([^\\n]*)\\n`))?.[1].trim();

/**
 * The state and the customer's number, as a clerk would type them. Null: the text does not have both, or not yet.
 * @param {string} scanned
 */
export function readLicence(scanned) {
  const text = scanned.replace(/\p{Cc}/gu, "\n");
  const elements = text.slice(text.search(HEADER));
  const [state, number] = [element(elements, "DAJ"), element(elements, "DAQ")];
  return isLicence(text) && number && state && /^[A-Z]{2}$/.test(state) ? state + number : null;
}

/**
 * The schemes that can name a licence: their IDs begin with the two letters of a state.
 * @param {Scheme[]} schemes
 */
export const licenceSchemes = (schemes) =>
  schemes.filter((it) => typeof it !== "string" && it.shapes.every((shape) => /^(A\{2\}|AA)X/.test(shape)));
