// For auditors: what each operator of the help desk has done on each day, and the guards in force.

import { call, overview } from "./calls.js";
import { Field, newestOnly, SaveButtons, submitted } from "./fields.js";
import { html, number, Wide } from "./format.js";
import { signal } from "./libraries.js";
import { allPrograms, day, linesText, loadPrograms, localNow, productsOf } from "./programs.js";
import { quantity } from "./quantity.js";
import { later } from "./reports.js";
import { Section } from "./tables.js";
import { words } from "./words.js";

const texts = words.oversight;

/** @typedef {import("./programs.js").Line} Line */
/** @typedef {keyof typeof texts.counts} Count */
/** @typedef {keyof typeof texts.budgets} Budget */

/**
 * A `quorate.admin.v1.HelpDeskDay`.
 * @typedef {Record<Count, number> & { date: string, operator: string, granted: Line[] }} Day
 */

/** @typedef {Partial<Record<Budget, number>>} Guards */
/** @typedef {{ first_date: string, last_date: string }} Period */
/** @typedef {{ days: Day[], file: import("./fields.js").ReportFile, guards: Guards }} Report */

/** Days that are shown at first. */
const USUAL_DAYS = 7;

const COUNTS = /** @type {Count[]} */ (Object.keys(texts.counts));
const BUDGETS = /** @type {Budget[]} */ (Object.keys(texts.budgets));

/** @type {import("./fields.js").Signal<Period>} */
const period = signal({ first_date: "", last_date: "" });
/** @type {import("./fields.js").Signal<{ report: Report | null, problem: string, isLoading: boolean }>} */
const state = signal({ report: null, problem: "", isLoading: false });

const show = newestOnly((/** @type {Report | null} */ report, problem) => {
  state.value = { report, problem, isLoading: false };
});

function load() {
  const asked = period.value;
  state.value = { report: null, problem: "", isLoading: true };
  const file = { name: `help-desk_${asked.first_date}_${asked.last_date}`, workbook: ["help-desk-workbook", asked] };
  show(call("help-desk-report", asked).then((answer) => ({ ...answer, file: { ...file, csv: answer.csv } })));
}

export async function enterOversight() {
  await loadPrograms();
  if (!period.value.last_date) {
    const today = localNow({ time_zone: overview.value?.time_zone ?? "UTC" }).slice(0, 10);
    period.value = { first_date: later(today, 1 - USUAL_DAYS), last_date: today };
  }
  load();
}

/**
 * The report names no program, so a product has a name and a unit only if all its programs agree on them.
 * @param {Line} line
 */
function grantedText(line) {
  const sellers = allPrograms().filter((program) => productsOf(program).some(({ id }) => id === line.product));
  const named = [...new Set(sellers.map((program) => linesText(program, [line])))];
  return named.length === 1 ? named[0] : `${line.product} ${quantity(line.quantity)}`;
}

/** @param {{ days: Day[] }} props */
function Days({ days }) {
  /** @param {Day} one */
  const row = (one) => html`<tr><td>${day(one.date)}</td><th scope="row"><bdi>${one.operator}</bdi></th>
    ${COUNTS.map((name) => html`<td class="number">${number(one[name])}</td>`)}
    <td>${one.granted.map(grantedText).join(" + ")}</td></tr>`;
  return html`<${Wide} of="oversight"><table>
    <thead><tr><th scope="col">${words.report.day}</th><th scope="col">${words.operator}</th>
      ${COUNTS.map((name) => html`<th scope="col" class="number">${texts.counts[name]}</th>`)}<th scope="col">${texts.granted}</th></tr></thead>
    <tbody>${days.map(row)}</tbody></table><//>`;
}

/** @param {{ guards: Guards }} props */
function GuardsInForce({ guards }) {
  const budgets = BUDGETS.map((name) => {
    const most = guards[name];
    return html`<dt>${texts.budgets[name]}</dt><dd>${most === undefined ? texts.unlimited : texts.perDay(number(most))}</dd>`;
  });
  return html`<${Section} id="guards" title=${texts.guards} hint=${texts.guardsHint} isWide><dl class="facts">${budgets}</dl><//>`;
}

export function Oversight() {
  const { report, problem, isLoading } = state.value;
  const input = { type: "date", required: true, max: "9999-12-31" };
  /** @type {(name: keyof Period, label: string) => unknown} */
  const field = (name, label) => {
    /** @param {string} value */
    const set = (value) => {
      period.value = { ...period.value, [name]: value };
    };
    return html`<${Field} label=${label} input=${input} value=${period.value[name]} set=${set} />`;
  };
  const isEmpty = report?.days.length === 0;
  return html`<${Section} id="oversight" title=${texts.title} hint=${texts.hint} isWide>
      <form onSubmit=${submitted(load)}>${field("first_date", words.report.first)}${field("last_date", words.report.last)}
        <button class="make">${words.report.show}</button>
        <${SaveButtons} file=${report?.file} /></form>
      <p role="alert" dir="auto">${problem}</p>
      <p role="status">${isLoading && words.loading}${isEmpty && texts.empty}</p>
      ${report && !isEmpty && html`<${Days} days=${report.days} />`}<//>
    ${report && html`<${GuardsInForce} guards=${report.guards} />`}`;
}
