// Calls to the ledger, and what each of them shows: whether the till is connected and registered, and the time.

import { compared, isAlike } from "./clock.js";
import { aheadOfGatewayMs, call, isOverload, ONCE, refusal, watchBusy } from "./gateway.js";
import { connectionChanged } from "./machine.js";
import { dispatch, remember, till } from "./store.js";

/** @import { CallOptions } from "./gateway.js" */
/** @import { Timestamp } from "./types.js" */

/** Refusals that only a new registration ends. */
const NOT_REGISTERED = ["DEVICE_REVOKED", "UNKNOWN_DEVICE"];

/** Whether an answer has told the time since the page was opened. */
export let isClockKnown = false;
/** How many calls were answered. */
let answers = 0;

// A gateway that rejects a call is there, so the till waits for each customer's answer before it offers a slip.
watchBusy((isBusy) => {
  if (isBusy !== till.value.isBusy) dispatch(connectionChanged, { isBusy, isOnline: isBusy || till.value.isOnline });
});

/**
 * Makes a call, and notes what its end says about the connection. During an outage, the rounds do the repeating.
 * @param {string} service
 * @param {string} method
 * @param {object} request
 * @param {CallOptions} [options]
 */
export async function ask(service, method, request, options) {
  const answersBefore = answers;
  /** @type {(isOnline: boolean, bars: { isRevoked?: boolean, isSuspended?: boolean }) => Promise<void>} */
  const note = async (isOnline, bars) => {
    if (isOnline !== till.value.isOnline) dispatch(connectionChanged, { isOnline });
    for (const name of /** @type {(keyof typeof bars)[]} */ (Object.keys(bars))) {
      if (bars[name] !== till.value.books[name]) await remember(name, bars[name] === true);
    }
  };
  try {
    const result = await call(service, method, request, { ...(!till.value.isOnline && ONCE), ...options });
    answers += 1;
    // A suspended site can still hand in slips.
    await note(true, { isRevoked: false, ...(service !== "Slips" && { isSuspended: false }) });
    return result;
  } catch (error) {
    const reason = refusal(error);
    // A lost call is no outage if another one was answered meanwhile.
    const isAlone = answers > answersBefore && till.value.isOnline;
    const isOnline = reason !== null || isOverload(error) || isAlone;
    const bars = NOT_REGISTERED.includes(reason ?? "")
      ? { isRevoked: true }
      : reason === "SITE_SUSPENDED"
        ? { isSuspended: true }
        : {};
    await note(isOnline, bars);
    throw error;
  }
}

/**
 * Compares this machine's clock with the time of an answer, and says whether the till has learned something.
 * @param {Timestamp} answeredAt
 */
export function compareClocks(answeredAt) {
  isClockKnown = true;
  const answer = { answeredAtMs: Number(answeredAt.seconds) * 1000, machineMs: Date.now(), aheadOfGatewayMs };
  const known = till.value.books.clock;
  const clock = compared(known, answer);
  if (clock) remember("clock", clock);
  return clock !== null && (known.answeredAtMs === null || !isAlike(known, clock));
}
