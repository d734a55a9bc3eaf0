// Sends keys to the state machine. Wherever the focus is, text is for the customer at the counter; only fields have their own.

import { CONFIRM_KEY, isCommand, pressed } from "./machine.js";
import { dispatch, till } from "./store.js";
import { focusMoved } from "./tasks.js";

export const focusId = () => document.getElementById("id")?.focus();
export const focusAmount = () => document.getElementById("amount")?.focus();

/**
 * @param {Event} event
 * @param {string} selector
 */
const isIn = ({ target }, selector) => target instanceof Element && target.closest(selector) !== null;

/**
 * Whether a key writes something. Keys of a Korean keyboard are called "Process".
 * @param {KeyboardEvent} event
 */
const isText = ({ key, ctrlKey, altKey, metaKey }) =>
  !ctrlKey && !altKey && !metaKey && (key === "Process" || (key.length === 1 && key !== " "));

/** @param {KeyboardEvent} event */
function onKey(event) {
  if (!till.value.books.site || isIn(event, ".enrol")) return;
  const key = event.shiftKey && /^F\d/.test(event.key) ? `Shift+${event.key}` : event.key;
  const isOwnText = isText(event) && isIn(event, "input:not(#id, [type=checkbox], [type=file])");
  if (isOwnText) return;
  if (isIn(event, ".misdated") && [CONFIRM_KEY, "Escape"].includes(key)) {
    event.preventDefault();
    if (key === CONFIRM_KEY) /** @type {HTMLFormElement} */ (document.querySelector(".misdated")).requestSubmit();
    else focusId();
  } else if (isCommand(till.value, key)) {
    event.preventDefault();
    if (!event.repeat || isText(event)) dispatch(pressed, key);
  } else if (key === " " && isIn(event, "button:has(kbd), .confirms")) {
    // A scanner can send Tab and a space. What confirms something has a function key instead.
    event.preventDefault();
  } else if (isText(event)) {
    // The character arrives where the focus is then.
    focusId();
  }
}

export function listen() {
  addEventListener("keydown", onKey);
  addEventListener("focusin", (event) => {
    if (isIn(event, ".task") !== till.value.isInTask) dispatch(focusMoved, isIn(event, ".task"));
  });
  // After a click, the keys are the next customer's again. Listens first, because what is clicked may move the focus, too.
  addEventListener("click", (event) => isIn(event, "form, label, input, select") || focusId(), true);
}
