// Calls to the gateway. The messages come from the gateway's own description of its contract.

import {
  Code,
  ConnectError,
  FileDescriptorSetSchema,
  createClient,
  createFileRegistry,
  createGrpcWebTransport,
  fromBinary,
} from "./libraries.js";
import * as journal from "./journal.js";
import { closeIdleConnections, limitMs, send } from "./line.js";
import { loginBytes, sign } from "./slip.js";

/** Reasons for which a call is repeated, and a sale goes on a slip: the gateway is there, but the ledger has not answered. */
const NOT_RECORDED = ["OVERLOADED", "SHARD_UNAVAILABLE", "DEADLINE_PASSED"];
const PERHAPS_RECORDED = ["OUTCOME_UNKNOWN", "INTERNAL"];

/** The time for a call on a line without delay, and for one whose answer has whole programs or rules. */
const CALL_MS = 5000;
export const LONG_CALL_MS = 10_000;
/** The time for opening a session doubles after an attempt that ran out of it, up to the longest that a gateway honours. */
const LOGIN_CALL_MAX_MS = 30_000;
/** The till closes its connections at most once in this time. A load balancer needs about as long to notice a gateway's state. */
const LEAVING_PAUSE_MS = 5000;
/** For this time after an overload, a slow answer is no sign of a dead connection. */
const RECOVERY_MS = 300_000;

/** The mean pause after the first attempt. It doubles with each further one. */
const BACKOFF_MIN_MS = 200;
const BACKOFF_MAX_MS = 4000;
/** Attempts of a call for which no customer waits. The next round makes it again. */
const ATTEMPTS_MAX = 3;
/** With less time left, an attempt would time out, and that would look like an outage. */
const ATTEMPT_MIN_MS = 1000;
/** Gateways ask for at most a minute. A wrong value must not stop the till for the day. */
const DELAY_MAX_MS = 60_000;
/** The same for a pause, and for a pause of uploads. */
const PAUSE_MAX_MS = 120_000;
const UPLOAD_PAUSE_MAX_MS = 600_000;

const contract = fetch("/contract.bin")
  .then((answer) => answer.arrayBuffer())
  .then((bytes) => createFileRegistry(fromBinary(FileDescriptorSetSchema, new Uint8Array(bytes))));
const transport = createGrpcWebTransport({
  baseUrl: location.origin,
  fetch: (url, request) => send(url, request, performance.now() > strainedAt + RECOVERY_MS),
});

const service = async (name) => createClient((await contract).getService(`quorate.v1.${name}`), transport);

/** The reason that a gateway has given for an error, if any. */
function reasonOf(error) {
  const { details } = ConnectError.from(error);
  const info = details.find((detail) => detail.type === "google.rpc.ErrorInfo");
  // The reason is its first field.
  return info && new TextDecoder().decode(info.value.subarray(2, 2 + info.value[1]));
}

/** Why the ledger refused a call, such as "INVALID_CITIZEN_ID"; null: there was no answer. */
export function refusal(error) {
  const reason = reasonOf(error);
  return [undefined, ...NOT_RECORDED, ...PERHAPS_RECORDED].includes(reason) ? null : reason;
}

export const isOverload = (error) => reasonOf(error) === "OVERLOADED";

/** Whether the gateway has said that it cannot sell at all. That is a key of the metadata in its reason. */
function isNotReady(error) {
  const info = ConnectError.from(error).details.find((detail) => detail.type === "google.rpc.ErrorInfo");
  return new TextDecoder().decode(info?.value).includes("gateway_not_ready");
}

/** By `performance.now()`. */
let leftAt = -Infinity;

/** The gateway has closed the connection of its answer. Without the others, the load balancer chooses again for the next attempt. */
async function leaveGateway() {
  if (performance.now() < leftAt + LEAVING_PAUSE_MS) return;
  leftAt = performance.now();
  await closeIdleConnections();
}

/** Whether some attempt of a failed call may have been recorded, whatever the last one says. */
export const mayBeRecorded = (error) => error.mayBeRecorded === true;

async function makeKeys(name, marking) {
  const kept = await journal.fact(name);
  if (kept) return kept;
  const pair = await crypto.subtle.generateKey("Ed25519", false, ["sign", "verify"]);
  marking ??= await crypto.subtle.generateKey({ name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
  const keys = { ...pair, marking };
  await journal.setFact(name, keys);
  return keys;
}

let keys = null;

/**
 * The keys of this browser: a pair that signs, and one that marks customers. They are kept before they are used: a code
 * works once.
 */
export const ownKeys = () => (keys ??= makeKeys("keys"));

/** Registers this browser's key with a code, and keeps what it is called. A revoked key is never accepted again. */
export async function enrol(code) {
  const present = await ownKeys();
  const next = (await journal.fact("device")) ? await makeKeys("next keys", present.marking) : present;
  const publicKey = new Uint8Array(await crypto.subtle.exportKey("raw", next.publicKey));
  const { siteCode, deviceId } = await call("Sessions", "enrollWithCode", { code, publicKey }, { timeoutMs: 30_000 });
  await journal.register({ siteCode, deviceId }, next);
  keys = Promise.resolve(next);
  session = null;
}

let session = null;
let loggingIn = null;

/** How often the till asks whether the cluster's history has changed. */
const HISTORY_INTERVAL_MS = 120_000;
/** The same without any slip that the cluster could lose. Operators see a till as quiet after 15 minutes without a call. */
const SIGN_OF_LIFE_MS = 720_000;
/** From the last login that had one. */
let historyId = "";
/** By `performance.now()`. */
let historyAskedAt = -Infinity;

/**
 * The cluster's history; empty until a login has named it. A session outlives the repair of a shard, so this asks for a challenge
 * between logins. Without an answer, the till goes on with its session.
 */
export async function watchHistory() {
  const intervalMs = (await journal.hasAnythingToResend()) ? HISTORY_INTERVAL_MS : SIGN_OF_LIFE_MS;
  if (performance.now() - historyAskedAt < intervalMs) return historyId;
  historyAskedAt = performance.now();
  try {
    const announced = await call("Sessions", "getChallenge", await journal.fact("device"), ONCE);
    if (announced.historyId && announced.historyId !== historyId) await logIn();
  } catch {}
  return historyId;
}

/** All calls that need a session share one login. They repeat it, so it makes one attempt. */
const logIn = () => (loggingIn ??= openSession().finally(() => (loggingIn = null)));

/** Attempts at opening a session that have run out of time since the last login. */
let lateLogins = 0;

/** This call may wait for the disks of the cluster. With a fixed time, every attempt would fail while they are slow. */
async function answerChallenge(request) {
  const [startedAt, timeoutMs] = [performance.now(), Math.min(limitMs(LONG_CALL_MS) * 2 ** lateLogins, LOGIN_CALL_MAX_MS)];
  try {
    const opened = await call("Sessions", "openSession", request, { ...ONCE, timeoutMs });
    lateLogins = 0;
    return opened;
  } catch (error) {
    if (performance.now() - startedAt > timeoutMs - ATTEMPT_MIN_MS) lateLogins += 1;
    throw error;
  }
}

async function openSession() {
  const [device, keys] = await Promise.all([journal.fact("device"), ownKeys()]);
  const { challenge } = await call("Sessions", "getChallenge", device, ONCE);
  const signature = await sign(keys.privateKey, loginBytes(challenge));
  // A suspended site can still hand in slips. Its other calls are refused.
  const request = { ...device, challenge, signature, forSlips: true };
  const opened = await answerChallenge(request);
  const { sealingKey, cardKeys, siteName, programs, expiresAt } = opened;
  // Needed while no gateway answers.
  await journal.setFact("site", {
    name: siteName,
    // A program that lists no products has one, with its own id.
    programs: programs.map((program) => (program.products.length > 0 ? program : { ...program, products: [{ id: program.id }] })),
    sealingKey: { id: sealingKey.id, publicKey: sealingKey.publicKey },
    cardKeys,
  });
  historyId = opened.historyId || historyId;
  historyAskedAt = performance.now();
  const now = Date.now();
  // After three quarters of its time.
  const renewAt = now + (Number(expiresAt.seconds) * 1000 - now) * 0.75;
  session = { headers: { authorization: `Bearer ${opened.token}` }, renewAt };
}

/** How far this machine's clock is ahead of the gateway's, by the last answer, milliseconds. NaN: not known. */
export let aheadOfGatewayMs = Number.NaN;

/** When the pauses end that a gateway has asked for, by `performance.now()`. */
const pauseEnds = { customers: -Infinity, uploads: -Infinity };
/** When a gateway has last rejected a call or asked for a pause, by `performance.now()`. */
let strainedAt = -Infinity;

/** @param {Headers} headers those of the answer to a sale, or of a rejection */
function notePauses(headers) {
  const end = (name, maxMs) => performance.now() + Math.min(Number(headers.get(name)) || 0, maxMs);
  pauseEnds.customers = Math.max(pauseEnds.customers, end("quorate-pause-ms", PAUSE_MAX_MS));
  pauseEnds.uploads = end("quorate-upload-pause-ms", UPLOAD_PAUSE_MAX_MS);
  if (pauseEndOf("handInSlips") > performance.now()) strainedAt = performance.now();
}

/** @param {string} method */
function pauseEndOf(method) {
  if (method === "handInSlips") return Math.max(pauseEnds.customers, pauseEnds.uploads);
  return ["check", "record"].includes(method) ? pauseEnds.customers : -Infinity;
}

/** The rejection that a call would get during a pause. Its detail is field 1, with ten bytes. */
const PAUSED = Object.assign(new ConnectError("the gateway is overloaded", Code.ResourceExhausted), {
  details: [{ type: "google.rpc.ErrorInfo", value: new TextEncoder().encode("\x0a\x0aOVERLOADED") }],
});

/** The last overload, and until when it forbids all calls, by `performance.now()`. */
let overload = { error: null, until: -Infinity };
let reportBusy = () => {};

/** @param {(isBusy: boolean) => void} listener is called after each attempt */
export function watchBusy(listener) {
  reportBusy = () => listener(performance.now() < Math.max(overload.until, pauseEnds.customers));
}

/**
 * @typedef {object} CallOptions
 * @property {number} [timeoutMs] For one attempt.
 * @property {number} [withinMs] For all attempts and pauses. By default the same.
 * @property {(attempts: number, hasTimedOut: boolean) => boolean} [isWanted] Whether to make another attempt, after so many.
 * @property {(response: any) => unknown} [read] Reads a stream, as part of the attempt.
 */

/** @type {CallOptions} */
export const ONCE = { isWanted: (attempts) => attempts === 0 };

/**
 * Calls a method of a service, and repeats it until it is answered, refused, unwanted or out of time. Every call of the till goes
 * through here, and is idempotent.
 * @param {string} name
 * @param {string} method
 * @param {object} request or a function that returns it for each attempt
 * @param {CallOptions} [options]
 * @returns {Promise<any>}
 */
export async function call(name, method, request, options = {}) {
  const { timeoutMs = limitMs(CALL_MS), withinMs = timeoutMs } = options;
  const { isWanted = (attempts) => attempts < ATTEMPTS_MAX, read = (it) => it } = options;
  const [client, needsSession] = [await service(name), name !== "Sessions"];
  const onHeader = (headers) => {
    aheadOfGatewayMs = Date.now() - Date.parse(headers.get("date"));
    if (method === "record") notePauses(headers);
  };
  let deadline = performance.now() + withinMs;
  let [failure, attempts, retryAt, isUnknown, wasSessionRefused] = [null, 0, 0, false, false];
  for (;;) {
    const now = performance.now();
    const pausedUntil = pauseEndOf(method);
    const startAt = Math.max(now, retryAt, overload.until, pausedUntil);
    if (now < pausedUntil) failure = PAUSED;
    if (now < overload.until) failure = overload.error;
    if (failure && (!isWanted(attempts, failure.code === Code.DeadlineExceeded) || startAt > deadline - ATTEMPT_MIN_MS)) break;
    if (startAt > now) {
      await new Promise((resolve) => setTimeout(resolve, Math.ceil(startAt - now)));
      // Another call may have got a longer delay meanwhile.
      continue;
    }
    const used = needsSession ? session : null;
    try {
      if (needsSession && !used) {
        await logIn();
        // A login has its own timeouts, and on a slow line it would leave the call no time.
        deadline += performance.now() - now;
        continue;
      }
      // The old session serves until the new one is open.
      if (used && Date.now() > used.renewAt) logIn().catch(() => {});
      const sending = { headers: used?.headers, timeoutMs: Math.ceil(Math.min(timeoutMs, deadline - now)), onHeader };
      return await read(client[method](typeof request === "function" ? request() : request, sending));
    } catch (error) {
      // Such as a full disk.
      if (!(error instanceof ConnectError)) throw error;
      failure = error;
      if (used && error.code === Code.Unauthenticated) {
        if (session === used) session = null;
        if (wasSessionRefused) break;
        wasSessionRefused = true;
        continue;
      }
      if (refusal(error) !== null) break;
      if (used && !NOT_RECORDED.includes(reasonOf(error))) isUnknown = true;
      retryAt = performance.now() + pauseMs(error, attempts++);
      if (isOverload(error)) strainedAt = performance.now();
      if (isNotReady(error)) await leaveGateway();
      // A login has noted its own delay.
      const isOwn = used || !needsSession;
      if (isOwn && isOverload(error) && retryAt > overload.until) overload = { error, until: retryAt };
      if (used && isOverload(error)) notePauses(error.metadata);
      if (!isOwn && isOverload(error)) retryAt = overload.until;
    } finally {
      reportBusy();
    }
  }
  // A copy, because calls share the errors of a login and of an overload.
  const { rawMessage, code, metadata, details } = failure;
  throw Object.assign(new ConnectError(rawMessage, code, metadata), { details, mayBeRecorded: isUnknown });
}

/** The pause after an error: at least its retry-after delay, with a random part, so that tills do not return together. */
function pauseMs(error, earlierAttempts) {
  const delayMs = Math.min(Number(error.metadata.get("grpc-retry-pushback-ms")) || 0, DELAY_MAX_MS);
  const backoffMs = Math.min(BACKOFF_MIN_MS * 2 ** earlierAttempts, BACKOFF_MAX_MS);
  return Math.max(delayMs * (1 + Math.random() / 10), backoffMs * (0.5 + Math.random()));
}
