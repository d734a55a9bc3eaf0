// The ID field. It edits like any field, and also takes one card after the other without a key between them.

import { CARD, lastCardAt } from "./card.js";
import { hasLetters, idAtEnd, isBeginning, isCertain, needsEnd, normalize, printed, read, whole } from "./id.js";

/** @import { Entry, Scheme } from "./types.js" */

/** @type {Entry} */
export const EMPTY = { text: "", caret: 0, isEnded: false, isRevealed: false };

/**
 * The field after an edit.
 * @param {Entry} entry
 * @param {{ value: string, caret: number }} field as the browser has it now
 * @param {Scheme[]} schemes
 * @param {number} nowMs
 * @returns {Entry}
 */
export function edited(entry, field, schemes, nowMs) {
  const text = normalize(field.value, schemes);
  const caret = normalize(field.value.slice(0, field.caret), schemes).length;
  /** @param {string} next */
  const anew = (next) => ({ ...EMPTY, text: next, caret: next.length });
  const isAppended = caret === text.length && text.length > entry.text.length && text.startsWith(entry.text);
  // What follows a valid number is the next customer's.
  if (isAppended && personIn(entry, schemes, nowMs)) return anew(text.slice(entry.text.length));
  if (!whole(text, schemes) && !isBeginning(text, schemes)) {
    // A card was scanned into the remains of another number.
    const scanned = idAtEnd(text.slice(0, caret), schemes);
    if (scanned && isCertain(scanned.id, nowMs)) return anew(scanned.id.number);
  }
  return { text, caret, isEnded: false, isRevealed: entry.isRevealed && caret < text.length };
}

/**
 * Whose valid number the field has.
 * @param {Entry} entry
 * @param {Scheme[]} schemes
 * @param {number} nowMs
 */
export function personIn({ text, isEnded }, schemes, nowMs) {
  const id = isEnded || !needsEnd(text, schemes) ? whole(text, schemes) : null;
  const reading = id && read(id, nowMs, schemes);
  return id && reading && { id, reading };
}

/**
 * What is wrong with a field that has no valid number. Null: nothing yet.
 * @param {Entry} entry
 * @param {Scheme[]} schemes
 */
export function faultOf({ text, isEnded }, schemes) {
  // A keyboard that writes another script writes no letters of an ID.
  if (hasLetters(schemes) && /[^\P{L}\p{Script=Latin}]/u.test(text)) return "script";
  const canGoOn = isBeginning(text, schemes);
  const id = whole(text, schemes);
  if (schemes.includes(CARD) && lastCardAt(text) >= 0 && !id) return isEnded ? "card" : null;
  const isOfProgram = schemes.some((scheme) => typeof scheme !== "string" && scheme.name === id?.scheme);
  if (isOfProgram) return isEnded || !canGoOn ? "check-digit" : "unended";
  if (!canGoOn) return "wrong";
  return text && isEnded ? "incomplete" : null;
}

/**
 * The field's text with hyphens, and the caret in it.
 * @param {Entry} entry
 * @param {Scheme[]} schemes
 */
export function shown({ text, caret }, schemes) {
  const value = printed(text, schemes);
  let at = 0;
  for (let passed = 0; passed < caret; at += 1) if (value[at] !== "-") passed += 1;
  return { value, caret: at };
}
