// Calls to the ledger, and what each of them shows: whether the till is connected and registered, and the time.

import { compared } from "./clock.js";
import { aheadOfGatewayMs, call, isUnimplemented, refusal } from "./gateway.js";
import { connectionChanged } from "./machine.js";
import { dispatch, remember, till } from "./store.js";

/** @import { Timestamp } from "./types.js" */

/** Refusals that only a new registration ends. */
const NOT_REGISTERED = ["DEVICE_REVOKED", "UNKNOWN_DEVICE"];

/** Whether an answer has told the time since the page was opened. */
export let isClockKnown = false;

/**
 * Waits for a call, and notes what its end says about the connection.
 * @template Result
 * @param {Promise<Result>} calling
 */
export async function watched(calling) {
  /** @type {(isOnline: boolean, isRevoked: boolean) => void} */
  const note = (isOnline, isRevoked) => {
    if (isOnline !== till.value.isOnline) dispatch(connectionChanged, { isOnline });
    if (isRevoked !== till.value.books.isRevoked) remember("isRevoked", isRevoked);
  };
  try {
    const result = await calling;
    note(true, false);
    return result;
  } catch (error) {
    const reason = refusal(error);
    note(reason !== null || isUnimplemented(error), till.value.books.isRevoked || NOT_REGISTERED.includes(reason ?? ""));
    throw error;
  }
}

/**
 * @param {string} service
 * @param {string} method
 * @param {object} request
 * @param {number} [timeoutMs]
 */
export const ask = (service, method, request, timeoutMs) => watched(call(service, method, request, timeoutMs));

/**
 * Compares this machine's clock with the time of an answer, and says whether the till has learned something.
 * @param {Timestamp} answeredAt
 */
export function compareClocks(answeredAt) {
  isClockKnown = true;
  const answer = { answeredAtMs: Number(answeredAt.seconds) * 1000, machineMs: Date.now(), aheadOfGatewayMs };
  const clock = compared(till.value.books.clock, answer);
  if (clock) remember("clock", clock);
  return clock !== null;
}
