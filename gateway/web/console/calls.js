// Calls to `quorate console`, which makes them as the operator, and the state of the cluster.

import { signal } from "./libraries.js";
import { words } from "./words.js";

/** How often the cluster is looked at, milliseconds. */
const INTERVAL = 2000;
/** Rates that a line shows. */
const HISTORY = 60;

/** The newest answer about the whole cluster; null: there was none yet. */
export const overview = signal(null);
/** Why the cluster could not be looked at; empty if it could. */
export const problem = signal("");
/** By type of site, with the last type empty for logins: what all gateways serve, and the rates of the last two minutes. */
export const admission = signal({ places: 0, siteTypes: [] });
/** By number of operation: for how many `seconds` this page has seen it wait for the same thing. */
export const waits = signal(new Map());

/** Exchanges the token in the address, which works once, for the secret of this browser. */
async function logIn() {
  const { search } = location;
  history.replaceState(null, "", "/");
  const response = search && (await fetch(`/login${search}`, { method: "POST" }).catch(() => null));
  if (response?.ok) localStorage.setItem("authorization", await response.text());
  return localStorage.getItem("authorization") ?? "";
}

const authorization = logIn();

/**
 * @param {string} method of the operators' contract, or of `quorate console`
 * @param {object | string} request its message
 */
export async function call(method, request = {}) {
  const response = await fetch("/call", {
    method: "POST",
    headers: { "content-type": "application/json", authorization: await authorization },
    body: JSON.stringify({ method, request }),
  }).catch(() => null);
  if (!response) throw new Error(words.consoleEnded);
  if (response.status === 403) throw new Error(words.noAccess);
  const { answer, error } = await response.json();
  if (error) throw new Error([error.message, error.next].filter(Boolean).join("; "));
  return answer;
}

const counts = ["serving", "waiting", "guaranteed", "served_total", "rejected_total"];

/** Adds up what the gateways answer. */
function total(gateways) {
  const byType = new Map();
  for (const one of gateways.flatMap((gateway) => gateway.site_types)) {
    const sum = byType.get(one.site_type) ?? { type: one.site_type, ...Object.fromEntries(counts.map((name) => [name, 0])) };
    for (const name of counts) sum[name] += one[name];
    byType.set(one.site_type, sum);
  }
  return [...byType.values()].sort((a, b) => Number(!a.type) - Number(!b.type) || a.type.localeCompare(b.type));
}

let readAt = 0;

function learn(gateways) {
  const seconds = (performance.now() - readAt) / 1000;
  readAt = performance.now();
  const before = admission.value.siteTypes;
  // The first answer has no rate. A total falls when a gateway starts again.
  const rate = (now, past, name) => (past ? Math.max(0, now[name] - past[name]) / seconds : 0);
  const siteTypes = total(gateways).map((now) => {
    const past = before.find((one) => one.type === now.type);
    const served = [...(past?.served ?? []), rate(now, past, "served_total")].slice(-HISTORY);
    const rejected = [...(past?.rejected ?? []), rate(now, past, "rejected_total")].slice(-HISTORY);
    return { ...now, served, rejected };
  });
  admission.value = { places: gateways.reduce((sum, gateway) => sum + gateway.places, 0), siteTypes };
}

/** The cluster does not report when a wait began, so it counts from the first answer that shows it. */
function timeWaits(operations) {
  const now = performance.now();
  const timed = (one) => {
    const what = [one.steps_done, one.shard, one.detail].join();
    const past = waits.value.get(one.number);
    const since = past?.what === what ? past.since : now;
    return [one.number, { what, since, seconds: Math.floor((now - since) / 1000) }];
  };
  waits.value = new Map(operations.map(timed));
}

export async function refresh() {
  try {
    const answer = await call("overview");
    learn(answer.admission);
    timeWaits(answer.operations);
    overview.value = answer;
    problem.value = "";
  } catch (error) {
    problem.value = error.message;
  }
}

/** Looks at the cluster as long as somebody looks at the page. */
export async function follow() {
  if (!document.hidden) await refresh();
  setTimeout(follow, INTERVAL);
}
