// Changes of programs that await a second operator.

import { call, hasRole, overview } from "./calls.js";
import { Button } from "./change.js";
import { effectLines } from "./effect.js";
import { html } from "./format.js";
import { words } from "./words.js";

/**
 * @typedef {object} Pending
 * @property {number} number
 * @property {string} operator who has proposed it
 * @property {string | null} program
 * @property {string[] | null} differences null: approval would no longer be required
 * @property {boolean} immediate
 * @property {boolean} becomes_default
 */

/** @type {Record<string, string>} */
const LOOKS = { "+": "added", "-": "removed", "~": "changed" };

/** @param {{ lines: string[] }} props */
export const Differences = ({ lines }) =>
  html`<ul class="plan differences">${lines.map((line) => html`<li dir="auto" class=${LOOKS[line[0]]}>${line}</li>`)}</ul>`;

/** @param {Pending} one */
function row(one) {
  const { default_program: present, operator } = overview.value;
  const effects = one.becomes_default ? [words.becomesDefault(one.program, present)] : one.differences;
  const lines = [...(effects ?? [words.liftsApproval]), ...(one.immediate ? [words.immediate] : [])];
  const title = words.pending(one.number, one.operator);
  /** @type {(text: string, method: string, plan: () => Promise<string[]> | string[]) => unknown} */
  const button = (text, method, plan) => {
    const change = {
      title: `${text}: ${title}`,
      name: `change-${one.number}`,
      plan,
      method,
      request: () => ({ number: one.number }),
    };
    return hasRole("rule-maker") && html`<${Button} text=${text} change=${change} />`;
  };
  const withEffect = async () => {
    const effect = await call("effect-of-change", { number: one.number });
    return [...(effect ? effectLines(effect) : []), ...lines];
  };
  return html`<li key=${one.number}><strong>${title}</strong> ${one.program}
    <${Differences} lines=${lines} />
    ${one.operator === operator?.name ? html`<p class="soft">${words.ownChange}</p>` : button(words.approve, "ApproveChange", withEffect)}
    ${button(words.discard, "DiscardChange", () => [words.dropped, ...lines])}
  </li>`;
}

export function PendingChanges() {
  /** @type {{ changes: Pending[], approval_required: boolean }} */
  const { changes, approval_required: isRequired } = overview.value;
  return html`<p>${isRequired ? words.approvalRequired : words.approvalNotRequired} ${changes.length === 0 && words.noChanges}</p>
    <ul class="rows">${changes.map(row)}</ul>`;
}
