// Registers this browser as a till, and says whether it is ready for an outage.

import { html, signal } from "./libraries.js";
import { hasUnsent } from "./books.js";
import { enrol, isOverload, ownKeys, refusal } from "./gateway.js";
import { narrow } from "./id.js";
import { till } from "./store.js";
import { words } from "./words.js";

const code = signal(location.hash.slice(1));
addEventListener("hashchange", () => (code.value = location.hash.slice(1)));
const problem = signal("");

/** What a till needs for an outage: true, false, or null while it is not known. */
const checks = {
  offline: signal(null),
  kept: signal(null),
  key: signal(null),
};

async function find(check, test) {
  check.value = await test().catch(() => false);
}

/** Whether the browser has agreed never to delete the key and the slips by itself. */
export const isKept = checks.kept;

// Browsers agree once the page is installed or used often, so each start asks again. Firefox asks the clerk, who may never answer.
async function askToKeep() {
  await find(isKept, async () => navigator.storage.persisted());
  if (!isKept.value) await find(isKept, async () => navigator.storage.persist());
}
askToKeep();
addEventListener("appinstalled", askToKeep);

find(checks.offline, async () => navigator.serviceWorker.ready.then(() => true));
find(checks.key, async () => {
  const { privateKey } = await ownKeys();
  const taken = await crypto.subtle.exportKey("pkcs8", privateKey).catch(() => null);
  return taken === null;
});

/** A code is that of its site, and twelve more characters. */
const isOfSite = (code, siteCode) => code.replaceAll("-", "").slice(0, -12).toUpperCase() === siteCode.replaceAll("-", "").toUpperCase();

async function submit(event, enrolled) {
  event.preventDefault();
  const [{ books }, entered] = [till.value, narrow(code.value).trim()];
  // What waits must not be booked at another site.
  problem.value = hasUnsent(books) && !isOfSite(entered, books.device.siteCode) ? words.enrolAtSameSite : "";
  if (problem.value) return;
  try {
    await enrol(entered);
  } catch (error) {
    const reason = refusal(error);
    const refusals = { ...words.refusals, INVALID_FIELD: words.enrolFailed };
    const noAnswer = checks.key.value === false ? words.key[1] : isOverload(error) ? words.busy : words.noAnswer;
    problem.value = reason === null ? noAnswer : (refusals[reason] ?? words.enrolFailed);
    return;
  }
  // The code is used up.
  code.value = "";
  history.replaceState(null, "", "/");
  enrolled();
}

/** @param {{ enrolled: () => void }} props */
export function Enrol({ enrolled }) {
  const check = (name) => {
    const { value } = checks[name];
    return html`<li class=${value === null ? "open" : value ? "good" : "not"}>${value === null ? words.testing : words[name][value ? 0 : 1]}</li>`;
  };
  return html`<form onSubmit=${(event) => submit(event, enrolled)}>
    <img src="/icon.svg" alt="" width="44" height="44" />
    <h1>${till.value.books.isRevoked ? words.enrolAgain : words.enrolTitle}</h1>
    ${navigator.standalone === false && navigator.maxTouchPoints > 0 && html`<p class="warning">${words.installFirst}</p>`}
    <p id="hint">${words.enrolHint}</p>
    <input aria-label=${words.enrolCode} aria-describedby="hint" autocomplete="off" autocapitalize="characters" spellcheck=${false}
      autofocus value=${code.value} onInput=${(event) => (code.value = event.target.value)} />
    <p role="alert">${problem.value}</p>
    <ul>
      ${Object.keys(checks).map(check)}
    </ul>
    <button>${words.enrol}</button>
  </form>`;
}
