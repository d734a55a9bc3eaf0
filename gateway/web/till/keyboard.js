// Sends keys to the state machine, and to the reader of scans before they reach a field. Outside the fields, text is for the counter.

import { CONFIRM_KEY, isCommand, pressed } from "./machine.js";
import { BROKEN_OFF_MS, END, inserted, interrupted, isWithinScan, SILENCE_MS, silent, struck } from "./scanner.js";
import { isTooEarly } from "./sight.js";
import { dispatch, till } from "./store.js";
import { focusMoved } from "./tasks.js";

/** @import { Field } from "./types.js" */

/** The field that the counter's keys are for: the active quantity if there is one, and otherwise the ID. */
function counterField() {
  const field = document.querySelector("input.active") ?? document.getElementById("id");
  return /** @type {HTMLElement | null} */ (field);
}

/** Waits until the page is drawn, because the event may have changed which field that is. */
export const focusCounter = () => queueMicrotask(() => counterField()?.focus());

/**
 * @param {Event} event
 * @param {string} selector
 */
const isIn = ({ target }, selector) => target instanceof Element && target.closest(selector) !== null;

/** @returns {Field | undefined} */
const focusedField = () => /** @type {any} */ (document.activeElement)?.dataset?.field;

/**
 * The character of a key, or null if it writes none. A key of an input method is called "Process", and an accent "Dead".
 * @param {KeyboardEvent} event
 */
function characterOf({ key, code, ctrlKey, altKey, metaKey }) {
  // Windows reports AltGr as Ctrl and Alt.
  if (metaKey || ctrlKey !== altKey) return null;
  if (key === "Process" || key === "Dead") return "\ufffd";
  return key.length === 1 || (/^(Key|Digit)/.test(code) && !/^[A-Z]\w+$/.test(key)) ? key : null;
}

/** @type {ReturnType<typeof setTimeout>[]} */
let timers = [];
/** Whether the reader has seen the key whose character arrives next. */
let isStruck = false;

/**
 * Gives the reader a key, and keeps that from the page if it is part of a scan.
 * @param {Event & Partial<Pick<KeyboardEvent, "code" | "shiftKey">>} event
 * @param {string} key
 */
function read(event, key) {
  dispatch(struck, { key, code: event.code, isShifted: event.shiftKey, atMs: event.timeStamp, field: focusedField() ?? "id" });
  const { isTaken, scan, isAfterLicence } = till.value.reader;
  for (const timer of timers) clearTimeout(timer);
  timers = scan || isAfterLicence ? [SILENCE_MS, BROKEN_OFF_MS].map((ms) => setTimeout(dispatch, ms, silent, ms)) : [];
  if (isTaken) event.preventDefault();
  return isTaken;
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  const state = till.value;
  isStruck = false;
  if (!state.books.site || isIn(event, ".enrol") || /^(Shift|Control|Alt|AltGraph|Meta|CapsLock)$/.test(event.key)) return;
  const key = event.shiftKey && /^F\d/.test(event.key) ? `Shift+${event.key}` : event.key;
  const character = characterOf(event);
  const isScanning = isWithinScan(state, event.timeStamp);
  // A scanner sends the control characters of a licence with Ctrl, and the browser has commands for some of them.
  const isInLicence = state.reader.scan === "licence" || state.reader.isAfterLicence;
  const isControl = event.ctrlKey && !event.altKey && isInLicence;
  if (isIn(event, ".misdated") && !isScanning && [CONFIRM_KEY, "Escape"].includes(key)) {
    event.preventDefault();
    if (key === CONFIRM_KEY) /** @type {HTMLFormElement} */ (document.querySelector(".misdated")).requestSubmit();
    else focusCounter();
  } else if (key === "Enter" || key === "Tab" || isControl) {
    if (read(event, END) || key === "Tab") return;
    event.preventDefault();
    if (key === "Enter" && !event.repeat) dispatch(pressed, key);
  } else if (character !== null && (isScanning || !isCommand(state, key) || isIn(event, "[data-field=buyer], .misdated"))) {
    onCharacter(event, character, isScanning);
  } else {
    dispatch(interrupted);
    if (!isCommand(state, key) || (key.startsWith("Arrow") && isIn(event, "select, .misdated"))) return;
    event.preventDefault();
    if (!event.repeat || character !== null) dispatch(pressed, key);
  }
}

/**
 * @param {KeyboardEvent} event
 * @param {string} character
 * @param {boolean} isScanning
 */
function onCharacter(event, character, isScanning) {
  if (!focusedField() && character === " " && !isScanning) {
    // A scanner can send Tab and a space. What confirms something has a function key instead.
    if (isIn(event, "button:has(kbd), .confirms")) event.preventDefault();
    return;
  }
  // The character arrives where the focus is then.
  if (!focusedField() && !till.value.reader.scan) counterField()?.focus();
  isStruck = !read(event, character);
}

/**
 * @param {Event} event
 * @param {string | null | undefined} text
 */
function onText(event, text) {
  const [field, wasStruck] = [focusedField(), isStruck];
  isStruck = false;
  if (!field || !text || wasStruck) return;
  if (text.length === 1) return void read(event, text);
  dispatch(inserted, { text, field });
  if (till.value.reader.isTaken) event.preventDefault();
}

/**
 * Drops a tap on any button of the counter or of a form if it was meant for an earlier screen. The digits stay where they are.
 * @param {Event} event
 */
function onTap(event) {
  if (!isIn(event, ":is(.answer, .note, .task, .grants) button") || isIn(event, ".pad")) return;
  // Any event tells the state machine the time.
  dispatch(() => ({}));
  if (!isTooEarly(till.value)) return;
  event.preventDefault();
  event.stopPropagation();
}

export function listen() {
  addEventListener("click", onTap, true);
  addEventListener("keydown", onKey);
  addEventListener("beforeinput", (event) => event.inputType === "insertText" && onText(event, event.data));
  addEventListener("paste", (event) => onText(event, event.clipboardData?.getData("text")));
  addEventListener("pointerdown", () => dispatch(interrupted));
  addEventListener("focusin", (event) => {
    if (isIn(event, ".task") !== till.value.isInTask) dispatch(focusMoved, isIn(event, ".task"));
  });
  // After a click, the keys are the counter's again. Listens first, because what is clicked may move the focus, too.
  addEventListener(
    "click",
    (event) => isIn(event, "form, label, input, select") || counterField()?.focus({ preventScroll: true }),
    true,
  );
}
