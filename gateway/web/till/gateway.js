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
import { loginBytes, sign } from "./slip.js";

/** Reasons for which a sale goes on a slip: the gateway is there, but the ledger has not answered. */
const undecided = new Set(["OVERLOADED", "SHARD_UNAVAILABLE", "DEADLINE_PASSED", "OUTCOME_UNKNOWN"]);

const contract = fetch("/contract.bin")
  .then((answer) => answer.arrayBuffer())
  .then((bytes) => createFileRegistry(fromBinary(FileDescriptorSetSchema, new Uint8Array(bytes))));
const transport = createGrpcWebTransport({ baseUrl: location.origin });

const service = async (name) => createClient((await contract).getService(`quorate.v1.${name}`), transport);

/** Why the ledger refused a call, such as "INVALID_CITIZEN_ID"; null: there was no answer. */
export function refusal(error) {
  const { details } = ConnectError.from(error);
  const info = details.find((detail) => detail.type === "google.rpc.ErrorInfo");
  // The reason is its first field.
  const reason = info && new TextDecoder().decode(info.value.subarray(2, 2 + info.value[1]));
  return reason === undefined || undecided.has(reason) ? null : reason;
}

/** Whether the gateway is of a release that lacks the method. */
export const isUnimplemented = (error) => ConnectError.from(error).code === Code.Unimplemented;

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
  const { siteCode, deviceId } = await (await service("Sessions")).enrollWithCode({ code, publicKey });
  await journal.register({ siteCode, deviceId }, next);
  keys = Promise.resolve(next);
  session = null;
}

let session = null;

/** How often the till asks whether the cluster's history has changed. */
const HISTORY_INTERVAL_MS = 120_000;
/** From the last login that had one. */
let historyId = "";
/** By `performance.now()`. */
let historyAskedAt = -Infinity;

/**
 * The cluster's history; empty until a login has named it. A session outlives the repair of a shard, so this asks for a challenge
 * between logins. Without an answer, the till goes on with its session.
 */
export async function watchHistory() {
  if (performance.now() - historyAskedAt < HISTORY_INTERVAL_MS) return historyId;
  historyAskedAt = performance.now();
  try {
    const announced = await (await service("Sessions")).getChallenge(await journal.fact("device"), { timeoutMs: 5000 });
    if (announced.historyId && announced.historyId !== historyId) session = await logIn();
  } catch {}
  return historyId;
}

async function logIn() {
  const [device, keys, sessions] = await Promise.all([
    journal.fact("device"),
    ownKeys(),
    service("Sessions"),
  ]);
  const { challenge } = await sessions.getChallenge(device, { timeoutMs: 5000 });
  const signature = await sign(keys.privateKey, loginBytes(challenge));
  // A suspended site can still hand in slips. Its other calls are refused.
  const request = { ...device, challenge, signature, forSlips: true };
  const opened = await sessions.openSession(request, { timeoutMs: 5000 });
  const { sealingKey, cardKeys, siteName, programs, expiresAt } = opened;
  // Needed while no gateway answers.
  const all = programs.map((program) => {
    if (program.extended) return program;
    const { id, products, timeZone, proxyGrounds, idSchemes } = program;
    // A program that lists no products has one, with its own id.
    return { id, products: products.length > 0 ? products : [{ id }], timeZone, proxyGrounds, idSchemes };
  });
  const { id: program, ...ofDefault } = all[0];
  await journal.setFact("site", {
    name: siteName,
    programs: all,
    // For the page of an earlier release, after a return to it.
    program,
    ...ofDefault,
    sealingKey: { id: sealingKey.id, publicKey: sealingKey.publicKey },
    cardKeys,
  });
  historyId = opened.historyId || historyId;
  historyAskedAt = performance.now();
  const now = Date.now();
  // After three quarters of its time.
  const renewAt = now + (Number(expiresAt.seconds) * 1000 - now) * 0.75;
  return { headers: { authorization: `Bearer ${opened.token}` }, renewAt };
}

/** Runs `use` with the headers of a session. */
async function withSession(use) {
  if (!session || Date.now() > session.renewAt) session = await logIn();
  try {
    return await use(session.headers);
  } catch (error) {
    if (ConnectError.from(error).code === Code.Unauthenticated) session = null;
    throw error;
  }
}

/** How far this machine's clock is ahead of the gateway's, by the last answer, milliseconds. NaN: not known. */
export let aheadOfGatewayMs = Number.NaN;

function onHeader(header) {
  aheadOfGatewayMs = Date.now() - Date.parse(header.get("date"));
}

/** Calls a method of a service. */
export async function call(name, method, request, timeoutMs = 5000) {
  const client = await service(name);
  return withSession((headers) => client[method](request, { headers, timeoutMs, onHeader }));
}

/** Today's sales of the site, in the time zone of this program. */
export async function listSiteSales(program) {
  const client = await service("Stock");
  return withSession(async (headers) => {
    const all = [];
    for await (const { sales } of client.listSiteSales({ program }, { headers, timeoutMs: 10000 })) all.push(...sales);
    return all;
  });
}

/** Hands slips in, and calls `answered` for each answer. */
export async function handIn(slips, answered) {
  const client = await service("Slips");
  await withSession(async (headers) => {
    for await (const answer of client.handInSlips({ slips }, { headers, timeoutMs: 30000 })) await answered(answer);
  });
}
