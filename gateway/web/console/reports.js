// The ministry's reports: sales, refusals and sold-out shops, by day and by region.

import { Bars, sum } from "./bars.js";
import { call } from "./calls.js";
import { Field, newestOnly, SaveButtons, submitted } from "./fields.js";
import { html, textOf, Wide } from "./format.js";
import { signal } from "./libraries.js";
import { loadPrograms, localNow, nameOf, ProgramField, ProgramProblem, productsOf, programOf } from "./programs.js";
import { decimal, millionths, quantity } from "./quantity.js";
import { locale, words } from "./words.js";

/** @typedef {import("./programs.js").Program} Program */

/**
 * A `quorate.admin.v1.DailyCounts`.
 * @typedef {Record<"online_sales" | "online_units" | "paper_sales" | "paper_units" | "over_quota_sales" | "voids" | "voided_units"
 *   | "sold_out_sites" | "irregular_sales", number> & { date: string, region: string,
 *   denials: { reason: string, count: number }[],
 *   products: { product: string, sold: string, returned: string }[], exceptions: { ground: string, sales: number }[] }} Row
 */

/**
 * Something that rows count, in millionths.
 * @typedef {{ label: string, of: (row: Row) => bigint, unit?: string }} Measure
 */

/** @typedef {{ program: Program, dates: string[], days: Row[], file: import("./fields.js").ReportFile }} Report */

export const DAY_MS = 86_400_000;
/** Days that are shown at first. */
const USUAL_DAYS = 14;
/** The cluster keeps the counts for so many days. */
const DAYS_MAX = 400;
/** Stands for all regions. No region has a line break. */
const ALL = "\n";

/** @type {import("./fields.js").Signal<{ first: string, last: string, region: string }>} */
const filter = signal({ first: "", last: "", region: ALL });
/** @type {import("./fields.js").Signal<{ report: Report | null, problem: string, isLoading: boolean }>} */
const state = signal({ report: null, problem: "", isLoading: false });

/** @type {(date: string, days: number) => string} */
export const later = (date, days) => new Date(Date.parse(date) + days * DAY_MS).toISOString().slice(0, 10);

const show = newestOnly((/** @type {Report | null} */ report, problem) => {
  if (!report?.days.some(({ region }) => region === filter.value.region)) filter.value = { ...filter.value, region: ALL };
  state.value = { report, problem, isLoading: false };
});

/** @param {Program} program */
async function read(program) {
  const { first, last } = filter.value;
  const count = (Date.parse(last) - Date.parse(first)) / DAY_MS + 1;
  if (!(count >= 1 && count <= DAYS_MAX)) throw new Error(words.report.wrongRange(DAYS_MAX));
  const request = { program: program.id, first_date: first, last_date: last };
  const { days, csv } = await call("report", request);
  /** @type {Report["file"]} */
  const file = { name: `${program.id}_${first}_${last}`, csv, workbook: ["report-workbook", request] };
  return { program, dates: Array.from({ length: count }, (_, at) => later(first, at)), days, file };
}

function load() {
  const program = programOf();
  if (!program) return;
  state.value = { report: null, problem: "", isLoading: true };
  show(read(program));
}

export async function enterReports() {
  await loadPrograms();
  const program = programOf();
  if (program && !filter.value.last) {
    const last = localNow(program).slice(0, 10);
    filter.value = { first: later(last, 1 - USUAL_DAYS), last, region: ALL };
  }
  load();
}

/** @type {(label: string, count: (row: Row) => number) => Measure} */
const counted = (label, count) => ({ label, of: (row) => millionths(count(row)) });

/** @param {number[]} counts */
const total = (counts) => counts.reduce((all, count) => all + count, 0);

const SALES = counted(words.report.sales, (row) => row.online_sales + row.paper_sales);
const REFUSALS = counted(words.report.refusals, (row) => total(row.denials.map(({ count }) => count)));
const SOLD_OUT = counted(words.report.soldOut, (row) => row.sold_out_sites);
const KINDS = [counted(words.report.online, (row) => row.online_sales), counted(words.report.paper, (row) => row.paper_sales)];
const OVER = counted(words.report.over, (row) => row.over_quota_sales);
const IRREGULAR = counted(words.report.irregular, (row) => row.irregular_sales);
const UNDONE = counted(words.report.undone, (row) => row.voids);

/**
 * What was sold and not given back. Only an extended program counts each product.
 * @param {Program} program
 * @param {Row[]} rows
 * @returns {Measure[]}
 */
function amounts(program, rows) {
  if (rows.every((row) => row.products.length === 0)) {
    return [counted(words.report.units, (row) => row.online_units + row.paper_units - row.voided_units)];
  }
  return productsOf(program).map(({ id, name, unit }) => ({
    label: name,
    unit,
    of: (row) => sum(row.products.filter((it) => it.product === id).map((it) => millionths(it.sold) - millionths(it.returned))),
  }));
}

/** @param {Row[]} rows */
function reasons(rows) {
  const found = new Set(rows.flatMap((row) => row.denials.filter(({ count }) => count > 0).map(({ reason }) => reason)));
  return [...found]
    .sort()
    .map((id) => counted(textOf(words.denialInShort, id), (row) => row.denials.find(({ reason }) => reason === id)?.count ?? 0));
}

/** @type {(program: Program, rows: Row[]) => Measure[]} */
function exceptions(program, rows) {
  const found = new Set(rows.flatMap((row) => row.exceptions.map(({ ground }) => ground)));
  return [...found]
    .sort()
    .map((id) =>
      counted(nameOf(program, "grounds", id), (row) => row.exceptions.find(({ ground }) => ground === id)?.sales ?? 0),
    );
}

/** @type {(rows: Row[], key: "date" | "region") => Map<string, Row[]>} */
function grouped(rows, key) {
  const groups = new Map(rows.map((row) => [row[key], /** @type {Row[]} */ ([])]));
  for (const row of rows) groups.get(row[key])?.push(row);
  return groups;
}

/** @param {string} region */
export const regionName = (region) => region || words.report.noRegion;

/** @param {{ report: Report, rows: Row[] }} props */
function Days({ report: { program, dates, days }, rows }) {
  const byDate = grouped(rows, "date");
  /** @type {(id: string, title: string, measures: Measure[], firstColour: number) => unknown} */
  const chart = (id, title, measures, firstColour) => {
    const series = measures.map(({ label, of }) => ({
      label,
      values: dates.map((date) => sum((byDate.get(date) ?? []).map(of))),
    }));
    const unit = measures[0]?.unit;
    return html`<${Bars} id="by-day-${id}" title=${title} dates=${dates} series=${series} unit=${unit} firstColour=${firstColour} />`;
  };
  const products = amounts(program, days);
  // Only quantities of one unit can be stacked.
  const byUnit = [...new Set(products.map(({ unit }) => unit))].map((unit, at) => {
    const same = products.filter((product) => product.unit === unit);
    return chart(`amounts-${at}`, unit ? `${words.report.amounts} (${unit})` : words.report.amounts, same, 5);
  });
  const grounds = exceptions(program, rows);
  return html`${chart("sales", SALES.label, KINDS, 0)}${chart("refusals", words.report.byReason, reasons(rows), 2)}
    ${byUnit}${chart("sold-out", SOLD_OUT.label, [SOLD_OUT], 2)}
    ${program.exceptions.length + grounds.length > 0 && chart("exceptions", words.report.exceptions, grounds, 3)}`;
}

/** @param {{ report: Report }} props */
function Regions({ report: { program, days } }) {
  const measures = [SALES, REFUSALS, SOLD_OUT, ...amounts(program, days)];
  const colours = [0, 3, 2];
  const regions = [...grouped(days, "region")].map(([name, rows]) => ({
    name,
    sums: measures.map(({ of }) => sum(rows.map(of))),
  }));
  regions.sort((a, b) => Number(b.sums[0] - a.sums[0]) || a.name.localeCompare(b.name, locale));
  // biome-ignore lint/complexity/useMathMinMax: it takes no bigint
  const most = measures.map((_, at) => regions.reduce((max, { sums }) => (sums[at] > max ? sums[at] : max), 1n));
  /** @type {(value: bigint, at: number) => unknown} */
  const cell = (value, at) => html`<td>${quantity(decimal(value), measures[at].unit)}<svg class="meter" aria-hidden="true">
    <rect class="colour-${colours[at] ?? 5}" width="${String(value > 0n ? (100n * value) / most[at] : 0n)}%" height="100%" /></svg></td>`;
  return html`<section class="wide" aria-labelledby="regions"><h2 id="regions">${words.report.byRegion}</h2>
    <${Wide} of="regions"><table class="regions">
      <thead><tr><th scope="col">${words.report.region}</th>${measures.map(({ label }) => html`<th scope="col">${label}</th>`)}</tr></thead>
      <tbody>${regions.map(({ name, sums }) => html`<tr><th scope="row">${regionName(name)}</th>${sums.map(cell)}</tr>`)}</tbody>
    </table><//>
  </section>`;
}

/** @param {{ report: Report }} props */
function Results({ report }) {
  const rows = report.days.filter(({ region }) => [ALL, region].includes(filter.value.region));
  const figures = [SALES, REFUSALS, SOLD_OUT, KINDS[1], OVER, IRREGULAR, UNDONE].map(
    ({ label, of }) => html`<div><dt>${label}</dt><dd><strong>${quantity(decimal(sum(rows.map(of))))}</strong></dd></div>`,
  );
  return html`<dl class="figures">${figures}</dl><${Days} report=${report} rows=${rows} /><${Regions} report=${report} />`;
}

export function Reports() {
  const { report, problem, isLoading } = state.value;
  const regions = [...new Set(report?.days.map(({ region }) => region))].sort((a, b) => a.localeCompare(b, locale));
  const options = [[ALL, words.report.allRegions], ...regions.map((region) => [region, regionName(region)])];
  /** @type {(name: keyof typeof filter.value, look: object) => unknown} */
  const field = (name, look) => {
    /** @param {string} value */
    const set = (value) => {
      filter.value = { ...filter.value, [name]: value };
    };
    return html`<${Field} ...${look} value=${filter.value[name]} set=${set} />`;
  };
  const input = { type: "date", required: true, max: "9999-12-31" };
  const isEmpty = report?.days.length === 0;
  return html`<section class="wide" aria-labelledby="reports" aria-busy=${isLoading}>
      <div class="title"><h2 id="reports">${words.report.title}</h2><p class="soft">${words.report.hint}</p></div>
      <${ProgramProblem} />
      <form onSubmit=${submitted(load)}><${ProgramField} changed=${load} />
        ${field("first", { label: words.report.first, input })}${field("last", { label: words.report.last, input })}
        ${field("region", { label: words.report.region, options })}
        <button class="make">${words.report.show}</button>
        <${SaveButtons} file=${report?.file} /></form>
      <p role="alert" dir="auto">${problem}</p>
      <p role="status">${isLoading && words.loading}${isEmpty && words.report.empty}</p>
    </section>
    ${report && !isEmpty && html`<${Results} report=${report} />`}`;
}
