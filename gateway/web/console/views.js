// The views of the console, and the roles that they are for.

import { hasRole, overview, verdict } from "./calls.js";
import { Desk, enterDesk, leaveDesk } from "./desk.js";
import { html, textOf } from "./format.js";
import { Headline } from "./headline.js";
import { signal } from "./libraries.js";
import { enterOversight, Oversight } from "./oversight.js";
import { enterReports, Reports } from "./reports.js";
import { enterRules, Rules } from "./rules.js";
import { enterStatements, Statements } from "./statements.js";
import { words } from "./words.js";

/** @type {Map<string, { roles: string[], View: () => unknown, enter: () => unknown, leave?: () => void }>} */
const VIEWS = new Map([
  ["desk", { roles: ["support", "registrar"], View: Desk, enter: enterDesk, leave: leaveDesk }],
  ["reports", { roles: ["auditor", "rule-maker"], View: Reports, enter: enterReports }],
  ["statements", { roles: ["auditor"], View: Statements, enter: enterStatements }],
  ["oversight", { roles: ["auditor"], View: Oversight, enter: enterOversight }],
  ["rules", { roles: ["rule-maker"], View: Rules, enter: enterRules }],
]);

const named = () => (VIEWS.has(location.hash.slice(1)) ? location.hash.slice(1) : "cluster");

/**
 * The view that the address names. Every operator sees "cluster".
 * @type {import("./fields.js").Signal<string>}
 */
export const view = signal(named());

/** @param {string} name */
const isAllowed = (name) => hasRole(...(VIEWS.get(name)?.roles ?? []));

let entered = "";

function enterOrLeave() {
  const wanted = isAllowed(view.value) ? view.value : "";
  if (wanted === entered) return;
  VIEWS.get(entered)?.leave?.();
  entered = wanted;
  VIEWS.get(entered)?.enter();
}

window.addEventListener("hashchange", () => {
  view.value = named();
});
view.subscribe(enterOrLeave);
overview.subscribe(enterOrLeave);

export function Tabs() {
  const names = ["cluster", ...[...VIEWS.keys()].filter(isAllowed)];
  if (names.length === 1 && view.value === "cluster") return null;
  return html`<nav aria-label=${words.views}>${names.map(
    (name) => html`<a href="#${name}" aria-current=${name === view.value ? "page" : undefined}>${textOf(words.view, name)}</a>`,
  )}</nav>`;
}

/** Any view but that of the cluster. It shows the headline only if something is wrong. */
export function OtherView() {
  const { roles = [], View } = VIEWS.get(view.value) ?? {};
  const isAlarming = ["stopped", "unknown"].includes(verdict.value.level);
  const refusal = html`<section class="wide"><p role="alert">${words.lacksRole(roles.join(", "))}</p></section>`;
  return html`<main class="office">${isAlarming && html`<${Headline} />`}
    ${overview.value && (isAllowed(view.value) ? html`<${View} />` : refusal)}</main>`;
}
