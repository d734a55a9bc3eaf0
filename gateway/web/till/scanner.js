// Finds scans among the keys, wherever the focus is and under any keyboard layout. Pure.
//
// Keys reach their field until they cannot be meant for it: they begin a card or a licence, or are too long for a quantity. Then the
// field gets its text back, and the rest is read here. Invariant: such a scan has exactly one valid reading, or it is refused.
// Pauses only suggest where a scan may begin, because a scanner can be as slow as a clerk.

import { activeText, activeTyped } from "./basket.js";
import { onSale } from "./books.js";
import { beginsCard, CARD, lastCardAt, readCard } from "./card.js";
import { buyerTyped, chosen, freed, scanned, schemesOf, visitEnded } from "./counter.js";
import { EMPTY, personIn } from "./entry.js";
import { isCertain, narrow, needsEnd, normalize } from "./id.js";
import { isLicence, licenceSchemes, readLicence } from "./licence.js";
import { ruleNow } from "./rule.js";

/** @import { Field, Reader, Scheme, State, Step, Stroke } from "./types.js" */

/** Ends a line. A scanner sends it as Enter, Tab or a control key. */
export const END = "\n";

/** No clerk types several keys so quickly. */
const BURST_MS = 40;
/** No clerk turns from the keys to the scanner more quickly. */
const PAUSE_MS = 250;
/** After this silence, a number that cannot go on needs no Enter. */
export const SILENCE_MS = 600;
/** After this silence, a scan has broken off. */
export const BROKEN_OFF_MS = 3000;
/** No ID has fewer characters. */
const ID_CHARACTERS_MIN = 4;
/** More than the barcode of a licence can hold. */
const STROKES_MAX = 2000;

/** @type {Reader} */
export const IDLE = { field: "id", strokes: [], scan: null, isTaken: false, isAfterLicence: false, lineEndedAtMs: -Infinity };

/** @type {Record<string, string>} */
const SIGNS = { Space: " ", Minus: "-", Period: ".", Slash: "/" };

/**
 * @param {{ key: string, code?: string, isShifted?: boolean }} key
 */
function placedOf({ key, code = "", isShifted }) {
  if (key === END) return END;
  if (code === "Digit2" && isShifted) return "@";
  return code.match(/^(?:Key|Digit|Numpad)(\w)$/)?.[1] ?? SIGNS[code] ?? key;
}

/**
 * The two texts that some keys can mean.
 * @param {Stroke[]} strokes
 */
const textsOf = (strokes) => [strokes.map((it) => it.typed).join(""), strokes.map((it) => it.placed).join("")];

/**
 * Where the keys begin that have come at the speed of a scanner, up to the last one.
 * @param {Stroke[]} strokes
 */
const burstAt = (strokes) => strokes.findLastIndex((it, at) => at === 0 || it.atMs - strokes[at - 1].atMs > PAUSE_MS);

/** @param {Stroke[]} strokes */
function isBurst(strokes) {
  const tookMs = strokes.length < ID_CHARACTERS_MIN ? Infinity : strokes[strokes.length - 1].atMs - strokes[0].atMs;
  return tookMs <= BURST_MS * (strokes.length - 1);
}

/**
 * Whether a clerk can mean a text as a quantity, right or wrong.
 * @param {State} state
 * @param {Field} field
 * @param {string} text
 */
function fitsField(state, field, text) {
  const lightest = Math.min(...onSale(state.books).program.products.map(({ weight }) => Number(weight || 1)));
  const largest = field === "quantity" && ruleNow(state)?.largestSale;
  // A forgotten decimal point is still a quantity.
  const digitsMax = largest ? Math.max(4, String(Math.ceil(largest / lightest)).length) : 7;
  const plain = narrow(text)
    .replace(/\p{Nd}/gu, "0")
    .trim();
  return new RegExp(`^[-+\u2212]?0{0,${digitsMax}}([.,\u066b]0{0,4}){0,3}$`).test(plain);
}

/**
 * @param {State} state
 * @param {string} text
 * @param {Scheme[]} [schemes]
 */
const idOf = (state, text, schemes = schemesOf(state)) =>
  personIn({ ...EMPTY, text: normalize(text, schemes), isEnded: true }, schemes, state.nowMs)?.id;

/**
 * The valid ID that these keys are. Their places count only if the layout cannot be the one that the clerk means.
 * @param {State} state
 * @param {Stroke[]} strokes
 */
function idIn(state, strokes) {
  const [typed, placed] = textsOf(strokes);
  const isOtherLayout = /[^\P{L}\p{Script=Latin}]/u.test(typed) || (isBurst(strokes) && /[^\w\s./-]/.test(typed));
  return idOf(state, typed) ?? (isOtherLayout ? idOf(state, placed) : undefined);
}

/**
 * @param {State} state
 * @param {Field} field
 */
function textIn(state, field) {
  if (field === "quantity") return activeText(state);
  return field === "buyer" ? state.choices.buyer : (state.task?.text ?? "");
}

/**
 * The state in which a field has an earlier text again. A new number in the ID field has ended the visit already.
 * @param {State} state
 * @param {Field} field
 * @param {string} text
 * @returns {State}
 */
function restored(state, field, text) {
  if (field === "id") return { ...state, ...visitEnded(state) };
  if (field === "quantity") return { ...state, ...activeTyped(state, text) };
  if (field === "buyer") return { ...state, ...chosen(state, { buyer: text }) };
  return { ...state, task: state.task && { ...state.task, text } };
}

/**
 * A scan is the next customer's, except in the two fields that ask for another ID.
 * @param {State} state
 * @param {Field} field
 * @param {string} number
 * @returns {Step}
 */
function accepted(state, field, number) {
  const reader = { ...state.reader, strokes: [], scan: null, isTaken: true };
  if (field === "undo") return { ...restored(state, field, number), reader };
  return { ...state, ...(field === "buyer" ? buyerTyped : scanned)(state, number), reader };
}

/**
 * @param {State} state
 * @param {State["misread"]} misread
 * @returns {Step}
 */
const refused = (state, misread) => ({ ...state, misread, reader: { ...state.reader, strokes: [], scan: null, isTaken: true } });

/**
 * @param {State} state
 * @param {Field} field
 * @param {string} number the state and the number on the licence
 */
function licenceRead(state, field, number) {
  const id = idOf(state, number, licenceSchemes(schemesOf(state)));
  const next = { ...state, reader: { ...state.reader, isAfterLicence: true } };
  return id ? accepted(next, field, id.number) : refused(next, "licence");
}

/**
 * A key that writes a character, or `END`, before it reaches the field.
 * @param {State} state
 * @param {{ key: string, code?: string, isShifted?: boolean, atMs: number, field: Field }} key
 * @returns {Step}
 */
export function struck(state, key) {
  const { reader } = state;
  const { atMs, field } = key;
  const stroke = { typed: key.key, placed: placedOf(key), atMs, before: textIn(state, field) };
  const gapMs = atMs - (reader.strokes.at(-1)?.atMs ?? -Infinity);
  const beginsLicence = [stroke.typed, stroke.placed].includes("@") && field !== "notice";
  if (reader.isAfterLicence && !beginsLicence) {
    // Each line of a licence begins with a letter. A digit begins the quantity.
    const isInLine = reader.isTaken && gapMs < SILENCE_MS;
    const strokes = key.key === END ? [] : [stroke];
    if (isInLine || /^[A-Z]$/i.test(stroke.placed) || (reader.isTaken && key.key === END)) {
      return { reader: { ...reader, strokes, isTaken: true } };
    }
    if (reader.isTaken) return struck({ ...state, reader: { ...reader, strokes: [], isTaken: false } }, key);
  }
  if (beginsLicence) {
    const before = reader.scan ? state : restored(state, field, stroke.before);
    return { ...before, misread: null, reader: { ...IDLE, field, strokes: [stroke], scan: "licence", isTaken: true } };
  }
  // The beginning of this scan was a whole ID, which has opened a visit.
  const overflows = reader.field === "id" && field === "quantity" && gapMs <= PAUSE_MS;
  const goesOn = reader.scan || overflows || reader.field === field;
  const earlier = goesOn ? reader.strokes.slice(-STROKES_MAX) : [];
  // The field has not got the keys of a scan, but one of them may turn out to be the clerk's.
  if (reader.scan === "number") stroke.before = earlier[earlier.length - 1].before + earlier[earlier.length - 1].typed;
  const strokes = [...earlier, stroke];
  const next = { ...state, reader: { ...reader, field: goesOn ? reader.field : field, strokes, isTaken: reader.scan !== null } };
  if (reader.scan === "licence") return licenceGoneOn(next);
  if (key.key === END) return lineEnded({ ...next, reader: { ...next.reader, strokes: strokes.slice(0, -1) } }, atMs);
  return characterAdded({ ...next, misread: null }, overflows);
}

/**
 * @param {State} state
 * @returns {Step}
 */
function licenceGoneOn(state) {
  const { field, strokes } = state.reader;
  const number = strokes.at(-1)?.typed === END && textsOf(strokes).map(readLicence).find(Boolean);
  return number ? licenceRead(state, field, number) : state;
}

/**
 * @param {State} state
 * @param {boolean} overflows
 * @returns {Step}
 */
function characterAdded(state, overflows) {
  const { field, strokes, scan } = state.reader;
  /** @type {(scan: Reader["scan"], at: number) => State} */
  const taken = (kind, at) => ({
    ...restored(state, field, strokes[at].before),
    reader: { ...state.reader, strokes: strokes.slice(at), scan: kind, isTaken: true },
  });
  const texts = textsOf(strokes);
  // Some scanners leave out the "@" and the control characters before the header.
  if (texts.some(isLicence)) return taken("licence", Math.max(0, strokes.findLastIndex((it) => it.placed === "N") - 1));
  const prefix = textsOf(strokes.slice(-4)).some((text) => lastCardAt(text) === 0);
  if (prefix && schemesOf(state).includes(CARD)) return taken("card", strokes.length - 4);
  if (scan === "card") {
    const card = texts.map((text) => normalize(text)).find((text) => readCard(text));
    return card ? accepted(state, field, card) : state;
  }
  if (scan) return state;
  const isNumberField = field === "quantity" || field === "stock";
  const isTooMuch = isNumberField && strokes.length >= ID_CHARACTERS_MIN && !fitsField(state, field, texts[0]);
  // The field gets all its text back, but the keys stay: the clerk may have written the first of them.
  return overflows || isTooMuch ? taken("number", 0) : state;
}

/**
 * Each valid ID that the keys of a number field can end with, after nothing or after a quantity and a pause.
 * @param {State} state
 */
function readings(state) {
  const { field, strokes } = state.reader;
  const all = strokes.flatMap(({ atMs, before }, at) => {
    const canBegin =
      at === 0 || (atMs - strokes[at - 1].atMs > PAUSE_MS && fitsField(state, field, textsOf(strokes.slice(0, at))[0]));
    const id = canBegin && idIn(state, strokes.slice(at));
    return id ? [{ id, before }] : [];
  });
  const certain = all.filter(({ id }) => isChecked(state, id));
  return certain.length > 0 ? certain : all;
}

/**
 * Whether the check digit of a built-in scheme shows that these characters belong together.
 * @param {State} state
 * @param {{ scheme: string, number: string }} id
 */
const isChecked = (state, id) => schemesOf(state).includes(id.scheme) && isCertain(id, state.nowMs);

/**
 * @param {State} state
 * @param {number} atMs
 * @returns {Step}
 */
function lineEnded(state, atMs) {
  const { field, strokes, scan, lineEndedAtMs } = state.reader;
  const burst = strokes.slice(burstAt(strokes));
  const isScanned = isBurst(burst) && atMs - burst[burst.length - 1].atMs <= PAUSE_MS;
  const ended = { ...state, reader: { ...state.reader, lineEndedAtMs: isScanned || scan ? atMs : lineEndedAtMs } };
  const passed = { reader: { ...ended.reader, strokes: [], isTaken: false } };
  if (scan === "card") return refused(ended, "card");
  if (field === "undo" || field === "buyer" || !(scan || isScanned || (field === "id" && strokes.length > 0))) return passed;
  // A code of several lines is nobody's ID, whatever its first or last line looks like.
  if (isScanned && strokes[0].atMs - lineEndedAtMs <= BURST_MS) {
    return refused(field === "notice" ? ended : { ...restored(ended, field, strokes[0].before), ...freed(ended) }, "scan");
  }
  if (field === "id" && !scan) return idFieldEnded(ended, isScanned ? burst : strokes, isScanned) ?? passed;
  const found = field === "notice" ? [] : readings(ended);
  const id = field === "notice" && idIn(state, burst);
  if (id) return accepted(restored(ended, field, burst[0].before), field, id.number);
  if (found.length === 1) return accepted(restored(ended, field, found[0].before), field, found[0].id.number);
  // A decimal mark shows that a quantity was meant.
  if (!scan && (field === "notice" || /[.,]/.test(textsOf(burst)[0]))) return passed;
  return refused(restored(ended, field, strokes[0].before), "scan");
}

/**
 * Compares the ID field with the keys that have ended it. Null: the field is right, or shows its own fault.
 * @param {State} state
 * @param {Stroke[]} strokes
 * @param {boolean} isScanned
 * @returns {Step | null}
 */
function idFieldEnded(state, strokes, isScanned) {
  const [inField, ofKeys] = [idOf(state, state.entry.text), idIn(state, strokes)];
  if (inField?.number === ofKeys?.number || (inField && isChecked(state, inField))) return null;
  if (ofKeys && !inField) return isScanned || !idOf(state, textsOf(strokes)[0]) ? accepted(state, "id", ofKeys.number) : null;
  // The scan has joined the remains of another number, or the field has only its end.
  const isCutOff = normalize(textsOf(strokes)[0], schemesOf(state)).length > state.entry.text.length;
  return isScanned && (ofKeys || isCutOff) ? refused(restored(state, "id", ""), "scan") : null;
}

/**
 * No key has come for so long.
 * @param {State} state
 * @param {number} silentMs
 * @returns {Step}
 */
export function silent(state, silentMs) {
  const { field, scan } = state.reader;
  const found = scan === "number" ? readings(state) : [];
  if (found.length === 1 && !needsEnd(found[0].id.number, schemesOf(state))) {
    return accepted(restored(state, field, found[0].before), field, found[0].id.number);
  }
  if (silentMs < BROKEN_OFF_MS) return {};
  const next = { ...state, reader: { ...state.reader, isAfterLicence: false } };
  return scan ? refused(next, scan === "number" ? "scan" : scan) : next;
}

/**
 * A click or a command has come between the keys. It does not end a scan that is under way.
 * @param {State} state
 * @returns {Step}
 */
export const interrupted = ({ reader }) =>
  reader.scan || (reader.isAfterLicence && reader.isTaken && reader.strokes.length > 0) ? {} : { reader: IDLE };

/**
 * Whether a sign is part of a scan, as in CAB-1234, and no command.
 * @param {State} state
 * @param {number} atMs
 */
export function isWithinScan({ reader: { scan, strokes, field, isAfterLicence, isTaken } }, atMs) {
  const last = strokes.at(-1);
  if (scan || !last) return scan !== null;
  if (isAfterLicence && isTaken) return true;
  return field === "quantity" && (atMs - last.atMs <= BURST_MS || /[A-Z]/i.test(textsOf(strokes)[1]));
}

/**
 * A text has arrived at once: from the camera, the clipboard, or a scanner that is an input method. `isTaken` says whether it
 * must not reach the field.
 * @param {State} state
 * @param {{ text: string, field: Field | "camera" }} input
 * @returns {Step}
 */
export function inserted(state, { text, field }) {
  const next = { ...state, reader: IDLE, misread: null };
  const own = field === "camera" ? "id" : field;
  if (isLicence(text)) {
    const number = readLicence(text + END);
    const step = number ? licenceRead(next, own, number) : refused(next, "licence");
    return { ...step, reader: { ...IDLE, isTaken: true } };
  }
  const isLines = /\S\s*[\r\n]\s*\S/.test(text);
  const id = !isLines && idOf(state, text);
  const isForNumber = field === "quantity" || field === "stock";
  if (id && (field === "camera" || (isForNumber && !fitsField(state, own, text)))) return accepted(next, own, id.number);
  const isCard = text.length >= ID_CHARACTERS_MIN && beginsCard(normalize(text));
  if (field === "camera" || (isForNumber && isCard)) return refused(next, "card");
  return isLines && field !== "notice" ? refused(next, "scan") : next;
}
