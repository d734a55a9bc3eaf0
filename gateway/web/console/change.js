// Changes of the cluster: each shows its plan first, and is made when the operator has typed the name of what it changes.

import { html, signal } from "./libraries.js";
import { call, hasRole, overview, refresh } from "./calls.js";
import { words } from "./words.js";

/**
 * @typedef {object} Change
 * @property {string} title
 * @property {string} name what the operator types
 * @property {() => Promise<string[]> | string[]} plan what would change, one line each
 * @property {string} method
 * @property {(reason: string) => object} request
 * @property {boolean} [needsReason] a reason that stays on record
 * @property {(answer: any) => string | void} [done] what to show afterwards
 */

/** The change that is being asked about. */
const asked = signal(null);
const plan = signal(null);
const problem = signal("");
const result = signal("");
const typed = signal("");
const reason = signal("");

/** @param {Change} change */
export async function ask(change) {
  asked.value = change;
  plan.value = null;
  problem.value = result.value = typed.value = reason.value = "";
  try {
    const lines = await change.plan();
    if (asked.value === change) plan.value = lines;
  } catch (error) {
    if (asked.value === change) problem.value = error.message;
  }
}

/** Gives the focus back to the button that has opened the dialog. */
const close = (event) => event.target.closest("dialog").close();

async function make(event) {
  event.preventDefault();
  const change = asked.value;
  // This disables the button, so that a second Enter does not make the change again.
  problem.value = typed.value = "";
  try {
    const answer = await call(change.method, change.request(reason.value));
    const text = change.done?.(answer);
    if (text) result.value = text;
    else close(event);
  } catch (error) {
    problem.value = error.message;
  }
  await refresh();
}

/** The role that the gateway demands, for the changes of the view that everybody sees. */
const ROLES = {
  StartOperation: "cluster",
  CancelOperation: "cluster",
  SuspendSite: "registrar",
  RevokeDevice: "registrar",
  IssueEnrollmentCodes: "registrar",
};

/** A button for a change, if this console makes any and the operator may. */
export function Button({ text, change }) {
  const role = ROLES[change.method];
  if (!overview.value.allows_changes || (role && !hasRole(role))) return null;
  return html`<button aria-label=${`${text}: ${change.name}`} onClick=${() => ask(change)}>${text}</button>`;
}

const open = (dialog) => dialog && !dialog.open && dialog.showModal();

export function Dialog() {
  const change = asked.value;
  if (!change) return null;
  const isReady = plan.value && typed.value.trim() === change.name && (!change.needsReason || reason.value.trim());
  const field = (label, value) => html`<label>${label}
    <input autocomplete="off" spellcheck=${false} maxlength="100" value=${value.value} onInput=${(event) => (value.value = event.target.value)} /></label>`;
  return html`<dialog aria-labelledby="change" ref=${open} onClose=${() => (asked.value = null)}>
    <h2 id="change">${change.title}</h2>
    ${plan.value && html`<ul class="plan">${plan.value.map((line) => html`<li>${line}</li>`)}</ul>`}
    ${!plan.value && !problem.value && html`<p>${words.planning}</p>`}
    <p role="alert">${problem.value}</p>
    <p role="status"><strong>${result.value}</strong></p>
    <form onSubmit=${make}>
      ${!result.value && html`${change.needsReason && field(words.reason, reason)}${field(words.typeName(change.name), typed)}`}
      <div class="buttons">
        <button type="button" onClick=${close}>${result.value ? words.close : words.cancel}</button>
        ${!result.value && html`<button class="make" disabled=${!isReady}>${words.make}</button>`}
      </div>
    </form>
  </dialog>`;
}
