// The dialog of a correction: its values with a reason and a case number, then a confirmation, then the outcome.
//
// Invariant: once the outcome is unknown, the request can only be sent again as it was, with the same request id.

import { call } from "./calls.js";
import { Field, problemOf, reasonOf, submitted } from "./fields.js";
import { html } from "./format.js";
import { signal } from "./libraries.js";
import { words } from "./words.js";

/** @typedef {Record<string, string>} Values by the name of the field; `reason` and `case` are always there */

/**
 * @typedef {object} Correction
 * @property {string} title
 * @property {(import("./fields.js").Look & { name: string, value: string })[]} fields
 * @property {(values: Values) => string[]} plan what would change; throws if a value is wrong
 * @property {(values: Values) => string} [warning] why it may be a mistake; empty if nothing suggests that
 * @property {string} method
 * @property {(values: Values, requestId: string) => object} request
 * @property {(answer: any) => string} [refusal] why the cluster has not made it; empty if it has
 * @property {(answer: any) => unknown} [result] what to show once it is made
 * @property {() => unknown} reload shows the state after it
 */

/**
 * @typedef {object} State
 * @property {Correction} correction
 * @property {Values} values
 * @property {"form" | "confirm" | "unknown" | "ended"} step
 * @property {string[]} plan
 * @property {string} [warning]
 * @property {object} request
 * @property {boolean} isSending
 * @property {string} problem
 * @property {unknown} [result]
 */

/** @type {import("./fields.js").Signal<State | null>} */
const state = signal(null);

/** @param {Partial<State>} changes */
function update(changes) {
  if (state.value) state.value = { ...state.value, ...changes };
}

/** @param {Correction} correction */
export function begin(correction) {
  const values = { reason: "", case: "", ...Object.fromEntries(correction.fields.map(({ name, value }) => [name, value])) };
  state.value = { correction, values, step: "form", plan: [], request: {}, isSending: false, problem: "" };
}

export const isCorrecting = () => state.value !== null;

export function dismiss() {
  state.value = null;
}

/** @param {State} now */
function review({ correction, values: typed }) {
  const values = Object.fromEntries(Object.entries(typed).map(([name, value]) => [name, value.trim()]));
  try {
    if (!values.reason || !values.case) throw new Error(words.task.needsReason);
    const plan = [...correction.plan(values), words.task.onRecord(values.case, values.reason)];
    const warning = correction.warning?.(values);
    update({ step: "confirm", plan, warning, request: correction.request(values, crypto.randomUUID()), problem: "" });
  } catch (error) {
    update({ problem: problemOf(error) });
  }
}

/** @param {State} now */
async function send({ correction, request, step, isSending }) {
  if (isSending) return;
  update({ isSending: true, problem: "" });
  /** @type {Partial<State>} */
  let outcome;
  try {
    const answer = await call(correction.method, request);
    outcome = { step: "ended", problem: correction.refusal?.(answer) ?? "", result: correction.result?.(answer) };
    correction.reload();
  } catch (error) {
    const isLost = reasonOf(error) === "OUTCOME_UNKNOWN" || (error instanceof Error && error.cause === "console");
    outcome = isLost ? { step: "unknown" } : { step: step === "unknown" ? step : "form", problem: problemOf(error) };
  }
  if (state.value?.request === request) update({ ...outcome, isSending: false });
}

/** @param {HTMLDialogElement | null} dialog */
const open = (dialog) => dialog && !dialog.open && dialog.showModal();

/** @param {{ currentTarget: Element }} event */
const close = ({ currentTarget }) => currentTarget.closest("dialog")?.close();

/** @param {HTMLElement | null} element */
const focus = (element) => element?.focus();

/** @param {State} now */
function form(now) {
  const fields = [
    ...now.correction.fields,
    { name: "reason", label: words.reason, input: { required: true, maxlength: 200, dir: "auto" } },
    { name: "case", label: words.task.caseNumber, input: { required: true, maxlength: 64, dir: "auto" } },
  ];
  /** @param {string} name */
  const setter = (name) => (/** @type {string} */ value) => update({ values: { ...state.value?.values, [name]: value } });
  return html`<form onSubmit=${submitted(() => review(state.value ?? now))}>
    ${fields.map(({ name, ...look }) => html`<${Field} ...${look} value=${now.values[name]} set=${setter(name)} />`)}
    <div class="buttons"><button type="button" onClick=${close}>${words.cancel}</button>
      <button class="make">${words.task.review}</button></div>
  </form>`;
}

/** @param {State} now */
function confirmation(now) {
  const { step, plan, warning, isSending, problem } = now;
  const confirm = warning ? words.task.confirmAnyway : words.task.confirm;
  const back = html`<button disabled=${isSending} onClick=${() => update({ step: "form" })}>${words.task.back}</button>`;
  return html`<ul class="plan" tabindex="-1" ref=${focus}>${plan.map((line) => html`<li>${line}</li>`)}</ul>
    ${step === "confirm" && warning && html`<p class="notice" role="alert">${warning}</p>`}
    ${step === "unknown" && html`<p class="notice" role="alert">${words.task.unknown}</p>`}
    <p role="status">${step === "ended" && !problem && html`<strong class="HEALTH_OK">${words.task.done}</strong>`}</p>${now.result}
    <div class="buttons">
      ${step === "confirm" ? back : html`<button disabled=${isSending} onClick=${close}>${words.close}</button>`}
      ${
        step !== "ended" &&
        html`<button class="make" aria-disabled=${isSending} onClick=${() => send(state.value ?? now)}>
          ${step === "unknown" ? words.task.again : confirm}</button>`
      }
    </div>`;
}

export function CaseDialog() {
  const now = state.value;
  if (!now) return null;
  const closed = () => {
    dismiss();
    if (now.step === "unknown") now.correction.reload();
  };
  /** @param {Event} event */
  const cancel = (event) => now.isSending && event.preventDefault();
  return html`<dialog class="case" aria-labelledby="case" ref=${open} onCancel=${cancel} onClose=${closed}>
    <h2 id="case">${now.correction.title}</h2>
    <p role="alert" dir="auto">${now.problem}</p>
    ${now.step === "form" ? form(now) : confirmation(now)}
  </dialog>`;
}
