// Holds the state of the till, and runs the state machine.

import * as journal from "./journal.js";
import { signal } from "./libraries.js";
import { INITIAL, learned, timed, update } from "./machine.js";
import { drawn } from "./sight.js";

/** @import { Books, Effect, State, Step } from "./types.js" */

/** The view is drawn again when its value changes. */
export const till = /** @type {{ value: State }} */ (signal({ ...INITIAL }));

/** @type {Record<string, (effect: any) => unknown>} */
let workers = {};

/** What changes with every event, or with every key of a scan, and is not drawn. */
const UNDRAWN = ["reader", "nowMs", "time", "sight"];

const clocks = () => ({ machineMs: Date.now(), steadyMs: performance.now() });

/**
 * Says who does the work that the state machine asks for.
 * @param {{ [Type in Effect["type"]]: (effect: Extract<Effect, { type: Type }>) => unknown }} all
 */
export function employ(all) {
  workers = all;
}

/**
 * @template [Detail=void]
 * @param {(state: State, detail: Detail) => Step} event
 * @param {Detail} [detail]
 */
export function dispatch(event, detail) {
  const { state, effects } = update(till.value, clocks(), event, /** @type {Detail} */ (detail));
  const isNewScreen = state.sight.screen !== till.value.sight.screen;
  // The 300 keys of a card change nothing that the view shows, and drawing a long list for each would make a scan slow.
  if (isSameToView(till.value, state)) Object.assign(till.value, state);
  else till.value = state;
  for (const effect of effects) workers[effect.type](effect);
  // The page is drawn in a microtask that is queued by now.
  if (isNewScreen) queueMicrotask(() => dispatch(drawn, state.time.steadyMs));
}

/**
 * @param {State} before
 * @param {State} after
 */
function isSameToView(before, after) {
  const names = /** @type {(keyof State)[]} */ (Object.keys(after)).filter((name) => !UNDRAWN.includes(name));
  return before.reader.scan === after.reader.scan && names.every((name) => before[name] === after[name]);
}

/** The ledger's time as far as it is known, Unix milliseconds. */
export const now = () => timed(till.value, clocks()).nowMs;

/**
 * Keeps a fact that is worth no sale: on a full disk, it lasts until the page is closed.
 * @template {keyof Books} Name
 * @param {Name} name
 * @param {Books[Name]} value
 */
export function remember(name, value) {
  dispatch(learned, { [name]: value });
  return journal.setFact(name, value).catch(() => {});
}
