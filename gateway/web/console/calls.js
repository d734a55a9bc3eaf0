// Calls to `quorate console`, which makes them as the operator, and the state of the cluster.

import { signal } from "./libraries.js";
import { judge } from "./verdict.js";
import { words } from "./words.js";

/** How often the cluster is looked at, milliseconds. */
const INTERVAL = 2000;
/** How often its history is. */
const ACTIVITY_INTERVAL = 10_000;
/** An older answer says nothing about the present. */
const ANSWER_AGE_MAX = 8000;
/** The spans of the charts, seconds. */
export const SPANS = [300, 900, 3600, 21_600];
/** The times after which a till can count as quiet, seconds. */
export const QUIET_TIMES = [60, 300, 900, 3600];

/** The newest answer about the whole cluster; null: there was none yet. */
export const overview = signal(null);
/** Whether the cluster sells, and its problems. */
export const verdict = signal(judge(null, null, false));
/** The newest answer about the last hours, with its `span` in seconds; null: there is none. */
export const activity = signal(null);
/** Why there is none. */
export const activityProblem = signal("");
/** The text of each runbook, by name. They are loaded at once, because the console may have ended when they are needed. */
export const runbooks = signal({});
/** By number of operation: for how many `seconds` this page has seen it wait for the same thing. */
export const waits = signal(new Map());
/** Why nobody is signed in to a console for staff: a name in `words.session.why`. Null: somebody is, or it is an operator's own. */
export const signedOut = signal(null);

/** Why the last attempt to sign in has failed, if the address says so. */
const refused = new URLSearchParams(location.search).get("refused");

/** Whether there was a key or a click since the last call. Only then does a call keep a session alive. */
let isActive = true;
for (const type of ["keydown", "pointerdown", "wheel"]) window.addEventListener(type, () => (isActive = true), { passive: true });

/** Exchanges the token in the address, which works once, for the secret of this browser. */
async function logIn() {
  const { search, hash } = location;
  history.replaceState(null, "", `/${hash}`);
  const response = search.startsWith("?token=") && (await fetch(`/login${search}`, { method: "POST" }).catch(() => null));
  if (response?.ok) localStorage.setItem("authorization", await response.text());
  return localStorage.getItem("authorization") ?? "";
}

const authorization = logIn();

/**
 * @param {string} method of the operators' contract, or of `quorate console`
 * @param {object | string} request its message
 */
export async function call(method, request = {}) {
  const [secret, active] = [await authorization, isActive && { "quorate-active": "1" }];
  isActive = false;
  const response = await fetch("/call", {
    method: "POST",
    headers: { "content-type": "application/json", ...(secret && { authorization: secret }), ...active },
    body: JSON.stringify({ method, request }),
  }).catch(() => null);
  const silent = () => new Error(isStaff() ? words.session.silent : words.consoleEnded, { cause: "console" });
  if (!response) throw silent();
  if (response.status === 401) {
    showSignedOut(overview.value ? "ended" : (refused ?? "first"));
    throw new Error(words.session.why.ended, { cause: "session" });
  }
  if (response.status === 403) throw new Error(words.noAccess, { cause: "console" });
  if (response.status === 413) throw new Error(words.tooLarge, { cause: "cluster" });
  const { answer, error } = await response.json().catch(() => {
    throw silent();
  });
  if (!error) return answer;
  const cause = error.is_about_certificate ? "certificate" : "cluster";
  const failure = new Error([error.message, error.next].filter(Boolean).join("; "), { cause });
  throw Object.assign(failure, { reason: error.reason, isFromGuard: error.is_from_guard });
}

/**
 * Whether the operator has one of these roles. The gateway checks each call itself.
 * @param {...string} roles
 * @returns {boolean}
 */
export const hasRole = (...roles) => roles.some((role) => overview.value?.operator?.roles.includes(role));

/** How the name of a person who has signed in begins. */
export const STAFF = "staff:";

/** Whether a person has signed in. Otherwise the console has an operator's own certificate. */
export const isStaff = () => overview.value?.operator?.name.startsWith(STAFF) ?? false;

/** Leaves all views, which then forget their holders. The first reason stays. */
function showSignedOut(why) {
  signedOut.value ??= why;
  overview.value = null;
}

/** Runs `load`, and says why it failed. */
export async function tryTo(load, problemOf) {
  try {
    await load();
    problemOf.value = "";
  } catch (error) {
    problemOf.value = error.message;
  }
}

/** One of several numbers, which this browser remembers. */
function choice(name, numbers, usual) {
  const chosen = signal(numbers.find((one) => String(one) === localStorage.getItem(name)) ?? usual);
  chosen.subscribe((value) => localStorage.setItem(name, value));
  return chosen;
}

export const span = choice("span", SPANS, 3600);
export const quietAfter = choice("quiet", QUIET_TIMES, 900);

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

/** Why the last look at the cluster has failed; null if it has not. */
let failure = null;
/** When the last answer arrived, or the page was opened. Unlike `performance.now()`, this clock runs while a laptop sleeps. */
let answeredAt = Date.now();

function judgeAgain() {
  const next = judge(overview.value, failure, Math.abs(Date.now() - answeredAt) > ANSWER_AGE_MAX);
  if (JSON.stringify(next) !== JSON.stringify(verdict.value)) verdict.value = next;
}

/** Whose page this is. */
let owner = null;

export async function refresh() {
  try {
    const answer = await call("overview");
    // Somebody else has signed in, in another tab. They must not see what this page remembers.
    owner ??= answer.operator?.name;
    if (owner !== answer.operator?.name) return location.reload();
    timeWaits(answer.operations);
    [failure, answeredAt] = [null, Date.now()];
    overview.value = { ...answer, receivedAt: answeredAt };
    signedOut.value = null;
  } catch (error) {
    failure = error;
  }
  judgeAgain();
}

/** If it fails, the charts keep what they show. */
export const refreshActivity = () =>
  tryTo(async () => {
    const request = { span_seconds: span.value, quiet_after_seconds: quietAfter.value };
    const answer = await call("GetActivity", request);
    const isWanted = request.span_seconds === span.value && request.quiet_after_seconds === quietAfter.value;
    if (isWanted) activity.value = { ...answer, span: request.span_seconds };
  }, activityProblem);

/** Looks at the cluster as long as somebody looks at the page. */
export function follow() {
  const repeat = async (look, interval) => {
    if (!document.hidden) await look();
    setTimeout(() => repeat(look, interval), interval);
  };
  repeat(refresh, INTERVAL);
  repeat(refreshActivity, ACTIVITY_INTERVAL);
  // Without it, the headline would stay as it is while a call hangs.
  setInterval(judgeAgain, 1000);
  document.addEventListener("visibilitychange", () => document.hidden || Promise.all([refresh(), refreshActivity()]));
  call("runbooks").then((texts) => (runbooks.value = texts), () => {});
}
