// The top of the page: whether we are selling, and each problem with its runbook.

import { runbooks, verdict } from "./calls.js";
import { html, textOf } from "./format.js";
import { inline, Runbook } from "./runbook.js";
import { words } from "./words.js";

/** @typedef {import("./verdict.js").Verdict} Verdict */
/** @typedef {import("./verdict.js").Problem} Problem */

/** Problems that the headline names. */
const REASONS_MAX = 3;

const CIRCLE = "M12 2a10 10 0 1 0 0 20a10 10 0 1 0 0-20";

/** Each level has a shape of its own. */
const SIGNS = {
  good: `${CIRCLE}M7.5 12.5l3 3l6-7`,
  idle: `${CIRCLE}M12 7v5l3 2`,
  warning: "M12 3l10 17.5h-20zM12 10v4.5M12 17.5v.01",
  stopped: "M8 2h8l6 6v8l-6 6h-8l-6-6v-8zM8.5 8.5l7 7M15.5 8.5l-7 7",
  unknown: `${CIRCLE}M9 9.5a3 3 0 1 1 4.5 2.5q-1.5 .8-1.5 2M12 17.3v.01`,
};

/** @param {{ level: Verdict["level"] }} props */
const Sign = ({ level }) => html`<svg class="sign" viewBox="0 0 24 24" aria-hidden="true"><path d=${SIGNS[level]} /></svg>`;

/** @param {Verdict} verdict */
function reason({ headline, problems, error }) {
  if (error) return inline(error);
  if (problems.length === 0) {
    return textOf({ selling: words.allWell, ready: words.noRecentSale, unknown: words.outOfDate, other: "" }, headline);
  }
  const titles = new Set(problems.map(({ kind }) => textOf(words.problem, kind)));
  return [...titles].slice(0, REASONS_MAX).join(" · ");
}

/** It has no figure, so that a screen reader announces it only when the state changes. */
export function Headline() {
  /** @type {Verdict} */
  const { level, headline, health } = verdict.value;
  const isAlarming = level === "stopped" || headline === "unknown";
  return html`<div class="verdict" data-level=${level} role=${isAlarming ? "alert" : "status"}>
    <${Sign} level=${level} />
    <div><h2>${textOf(words.headline, headline)}</h2><p>${reason(verdict.value)}</p>
      ${health && html`<small>${words.overallHealth}: ${textOf(words.health, health)}</small>`}</div>
  </div>`;
}

export function Problems() {
  /** @type {Verdict} */
  const { problems } = verdict.value;
  if (problems.length === 0) return null;
  /** @type {(problem: Problem, at: number) => unknown} */
  const row = ({ kind, selling, detail, remedy, runbook }, at) => {
    const [level, effect] = selling === "SELLING_YES" ? ["warning", words.warning] : ["stopped", words.stopsSales];
    // An open runbook stays open while other problems come and go.
    const key = `${kind} ${problems.slice(0, at).filter((earlier) => earlier.kind === kind).length}`;
    const text = runbooks.value[runbook];
    return html`<li key=${key}>
      <p><strong class=${level}><${Sign} level=${level} /><span class="unseen">${effect}: </span>${textOf(words.problem, kind)}</strong>
        ${detail && html` · <span lang="en">${inline(detail)}</span>`}
        ${remedy && html`<span class="soft next">${words.next}: <span lang="en">${inline(remedy)}</span></span>`}</p>
      ${
        runbook &&
        html`<details><summary>${words.runbook}</summary>
        ${text ? html`<${Runbook} text=${`**${runbook}**\n\n${text}`} />` : html`<p>${runbook}: ${words.noRunbook}</p>`}</details>`
      }
    </li>`;
  };
  return html`<section class="wide problems" aria-label=${words.problems}><ul>${problems.map(row)}</ul></section>`;
}
