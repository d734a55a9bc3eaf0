// The statements of shops: their sums, the days of supply by region, the shops that stand out, and one shop by day.

import { call } from "./calls.js";
import { Field, newestOnly, SaveButtons, submitted } from "./fields.js";
import { FigureTable, Notices } from "./figures.js";
import { html, number } from "./format.js";
import { signal } from "./libraries.js";
import {
  day,
  linesText,
  loadPrograms,
  localNow,
  moment,
  ProgramField,
  ProgramProblem,
  productsOf,
  programOrRemoved,
} from "./programs.js";
import { quantity } from "./quantity.js";
import { DAY_MS, later, regionName } from "./reports.js";
import { Section, Table } from "./tables.js";
import { locale, words } from "./words.js";

/** @typedef {import("./programs.js").Program} Program */
/** @typedef {import("./figures.js").Figures} Figures */

/**
 * A `quorate.v1.StatementLine`.
 * @typedef {Figures & Record<"site_code" | "site_name" | "region" | "product" | "first_date" | "recheck_from", string>
 *   & { is_closed: boolean }} Line
 */

/**
 * One product at all shops.
 * @typedef {{ sites: number, total: Figures, irregular: Line[], variance: Line[], is_closed: boolean, is_partial: boolean,
 *   recheck_from: string | null,
 *   regions: { region: string, sites: number, empty_sites: number, on_hand: string, handed_over: string }[] }} Summary
 */

/**
 * `days` of the period had passed when it was read.
 * @typedef {{ program: Program, period: { program: string, first_date: string, last_date: string }, days: number,
 *   products: Record<string, Summary>, csv: string | null }} Statements
 */

/**
 * @typedef {{ sales: Record<"product" | "quantity" | "sold_at" | "request_id", string>[], total: number,
 *   complete_from: string | null }} Unsettled
 */

/**
 * @typedef {{ code: string, lines: Line[], csv: string, unsettled: Unsettled }} Shop
 */

/** Days that are shown at first: every day of the week once. */
const USUAL_DAYS = 7;
/** A shorter supply is marked. */
const SHORT_SUPPLY_DAYS = 3;

const texts = words.statement;
const percent = new Intl.NumberFormat(locale, { style: "percent", maximumFractionDigits: 1 });

/** @type {import("./fields.js").Signal<{ first: string, last: string, product: string, code: string }>} */
const filter = signal({ first: "", last: "", product: "", code: "" });
/** @type {import("./fields.js").Signal<{ statements: Statements | null, problem: string, isLoading: boolean }>} */
const state = signal({ statements: null, problem: "", isLoading: false });
/** @type {import("./fields.js").Signal<{ shop: Shop | null, problem: string }>} */
const oneShop = signal({ shop: null, problem: "" });

const show = newestOnly((/** @type {Statements | null} */ statements, problem) => {
  state.value = { statements, problem, isLoading: false };
});

const showShop = newestOnly((/** @type {Shop | null} */ shop, problem) => {
  oneShop.value = { shop, problem };
});

/**
 * @param {Program} program
 * @returns {Promise<Statements>}
 */
async function read(program) {
  const { first, last } = filter.value;
  const period = { program: program.id, first_date: first, last_date: last };
  const answer = await call("statements", period);
  // Today counts as far as it has passed. As a whole day, it would make every supply look longer in the morning.
  const endMs = Math.min(Date.parse(last) + DAY_MS, Date.parse(`${localNow(program)}Z`));
  return { ...answer, program, period, days: (endMs - Date.parse(first)) / DAY_MS };
}

function load() {
  const program = programOrRemoved();
  if (!program) return;
  state.value = { statements: null, problem: "", isLoading: true };
  showShop(null);
  show(read(program));
}

/** @type {(statements: Statements, code: string) => { period: Statements["period"] & { by_day: true }, site_code: string }} */
const byDay = ({ period }, code) => ({ period: { ...period, by_day: true }, site_code: code });

/** @type {(statements: Statements, code: string) => void} */
function loadShop(statements, code) {
  filter.value = { ...filter.value, code };
  showShop(call("site-statement", byDay(statements, code)).then((answer) => ({ ...answer, code })));
  document.getElementById("shop-code")?.focus();
}

export async function enterStatements() {
  await loadPrograms();
  const program = programOrRemoved();
  if (program && !filter.value.last) {
    const last = localNow(program).slice(0, 10);
    filter.value = { ...filter.value, first: later(last, 1 - USUAL_DAYS), last };
  }
  load();
}

/** @type {(name: keyof typeof filter.value, look: object) => unknown} */
function field(name, look) {
  /** @param {string} value */
  const set = (value) => {
    filter.value = { ...filter.value, [name]: value };
  };
  return html`<${Field} value=${filter.value[name]} ...${look} set=${set} />`;
}

/** @type {(name: string, csv: string, request: { period: Statements["period"] }) => import("./fields.js").ReportFile} */
const fileOf = (name, csv, request) => ({
  name: `${name}_${request.period.first_date}_${request.period.last_date}`,
  csv,
  workbook: ["statements-workbook", request],
});

/** @param {{ summary: Summary, days: number, unit: string }} props */
function Supply({ summary, days, unit }) {
  // These are estimates, so they need not be exact.
  const regions = summary.regions.map((region) => {
    const perDay = days > 0 ? Math.max(0, Number(region.handed_over)) / days : 0;
    const onHand = Number(region.on_hand);
    return { ...region, perDay, lasts: onHand === 0 ? 0 : onHand / perDay };
  });
  regions.sort((a, b) => a.lasts - b.lasts || a.region.localeCompare(b.region, locale));
  const rows = regions.map(({ region, lasts, on_hand, perDay, empty_sites, sites }) => [
    regionName(region),
    Number.isFinite(lasts) ? html`<b class=${lasts < SHORT_SUPPLY_DAYS ? "spent" : ""}>${number(lasts)}</b>` : texts.noSales,
    quantity(on_hand, unit),
    `${number(perDay)}\u00a0${unit}`.trim(),
    texts.ofShops(number(empty_sites), number(sites)),
  ]);
  return html`<${Section} id="supply" title=${texts.supply} hint=${texts.supplyHint} isWide>
    <${Table} of="supply" heads=${[words.report.region, texts.days, texts.onHand, texts.perDay, texts.emptyShops]} rows=${rows} /><//>`;
}

/** @param {{ id: "irregular" | "variance", statements: Statements, summary: Summary, unit: string }} props */
function Ranking({ id, statements, summary, unit }) {
  const rows = summary[id].map((line) => {
    const value = id === "irregular" ? line.sold_irregular : line.variance;
    return [
      html`<button class="link" dir="auto" onClick=${() => loadShop(statements, line.site_code)}>${line.site_name || line.site_code}</button>
        <div class="soft">${line.site_code} · <bdi>${regionName(line.region)}</bdi></div>`,
      quantity(value, unit),
      Number(line.sold) > 0 ? percent.format(Number(value) / Number(line.sold)) : texts.noSales,
    ];
  });
  const table = html`<${Table} of=${id} heads=${[texts.shop, texts.quantity, texts.share]} rows=${rows} />`;
  return html`<${Section} id=${id} title=${texts[id]} hint=${texts[`${id}Hint`]}>${rows.length > 0 ? table : html`<p>${texts.nobody}</p>`}<//>`;
}

/** @param {{ statements: Statements, product: string, unit: string }} props */
function OneShop({ statements, product, unit }) {
  const { shop, problem } = oneShop.value;
  const lines = (shop?.lines ?? []).filter((line) => line.product === product);
  const rows = lines.map((line) => [line.is_closed ? day(line.first_date) : `${day(line.first_date)} (${texts.notFinal})`, line]);
  const file = shop && fileOf(shop.code, shop.csv, byDay(statements, shop.code));
  return html`<${Section} id="one-shop" title=${texts.oneShop} isWide>
    <form onSubmit=${submitted(() => loadShop(statements, filter.value.code.trim()))}>
      ${field("code", { label: texts.code, input: { id: "shop-code", required: true } })}
      <button class="make">${texts.showShop}</button>
      <${SaveButtons} file=${file} labels=${texts.saveShop} /></form>
    <p role="alert" dir="auto">${problem}</p>
    <p role="status" dir="auto">${shop && (rows.length > 0 ? html`<b>${shop.lines[0].site_name}</b> ${shop.code}` : texts.noDays)}</p>
    <${Notices} lines=${lines} />
    ${rows.length > 0 && html`<${FigureTable} of="one-shop" head=${words.report.day} rows=${rows} unit=${unit} />`}<//>
    ${shop && html`<${UnsettledSales} program=${statements.program} ...${shop.unsettled} />`}`;
}

/** @param {Unsettled & { program: Program }} props */
function UnsettledSales({ program, sales, total, complete_from }) {
  const rows = sales.map((sale) => [moment(program, sale.sold_at), linesText(program, [sale]), sale.request_id]);
  return html`<${Section} id="unsettled" title=${texts.unsettled} hint=${texts.unsettledHint} isWide>
    <p>${total > 0 ? words.desk.listed(sales.length, total) : texts.allSettled}</p>
    ${complete_from && html`<p class="notice">${words.report.erased(day(complete_from))}</p>`}
    ${total > 0 && html`<${Table} of="unsettled" heads=${[words.time, texts.authorised, texts.request]} rows=${rows} />`}<//>`;
}

/** @param {{ statements: Statements, summary: Summary, product: { id: string, name: string, unit: string } }} props */
function Results({ statements, summary, product: { id, name, unit } }) {
  const rankings = ["irregular", "variance"].map(
    (kind) => html`<${Ranking} id=${kind} statements=${statements} summary=${summary} unit=${unit} />`,
  );
  const ended = summary.recheck_from ? "" : texts.closed;
  return html`<${Section} id="total" title=${texts.total(number(summary.sites))} hint=${summary.is_closed ? ended : texts.open} isWide>
      ${summary.is_partial && html`<p class="notice">${texts.partial}</p>`}
      <${Notices} lines=${[{ ...summary.total, recheck_from: summary.recheck_from }]} />
      <${FigureTable} of="total" head=${texts.product} rows=${[[name, summary.total]]} unit=${unit} /><//>
    <${Supply} summary=${summary} days=${statements.days} unit=${unit} />${rankings}
    <${OneShop} statements=${statements} product=${id} unit=${unit} />`;
}

export function Statements() {
  const { statements, problem, isLoading } = state.value;
  const program = statements?.program ?? programOrRemoved();
  const products = program ? productsOf(program) : [];
  const product = products.find(({ id }) => id === filter.value.product) ?? products[0];
  const summary = statements && Object.hasOwn(statements.products, product.id) ? statements.products[product.id] : null;
  const input = { type: "date", required: true, max: "9999-12-31" };
  const file = statements?.csv && fileOf(`statements_${statements.program.id}`, statements.csv, { period: statements.period });
  return html`<section class="wide" aria-labelledby="statements" aria-busy=${isLoading}>
      <div class="title"><h2 id="statements">${texts.title}</h2><p class="soft">${texts.hint}</p></div>
      <${ProgramProblem} withRemoved />
      <form onSubmit=${submitted(load)}><${ProgramField} changed=${load} withRemoved />
        ${field("product", { label: texts.product, options: products.map(({ id, name }) => [id, name]), value: product?.id })}
        ${field("first", { label: words.report.first, input })}${field("last", { label: words.report.last, input })}
        <button class="make">${words.report.show}</button>
        <${SaveButtons} file=${file || null} /></form>
      <p role="alert" dir="auto">${problem}</p>
      <p role="status">${isLoading && words.loading}${statements && !summary && texts.empty}</p>
      ${statements?.csv === null && html`<p class="notice">${texts.tooLong}</p>`}
    </section>
    ${summary && html`<${Results} statements=${statements} summary=${summary} product=${product} />`}`;
}
