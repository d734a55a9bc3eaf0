// The figures of the moment, and the charts of the last hours.

import { activity, activityProblem, overview, refreshActivity, SPANS, span, verdict } from "./calls.js";
import { Chart } from "./chart.js";
import { ago, duration, html, milliseconds, number, perSecond, textOf } from "./format.js";
import { words } from "./words.js";

/** @typedef {import("./fleet.js").Gateway} Gateway */

/**
 * A `quorate.admin.v1.ActivityStep`.
 * @typedef {{ start: string, observed_ms: number, calls: Record<string, number> }} Step
 */

/**
 * A `quorate.admin.v1.ProgramToday`.
 * @typedef {Record<"sales" | "units" | "shards_counted" | "shards_total" | "sites" | "sites_sold_out", number>} Today
 */

/**
 * A value, and a line below it.
 * @typedef {[string, string]} Figure
 */

/** A shorter step gives no reliable rate. */
const OBSERVED_MS_MIN = 2000;

/** The fields of `quorate.admin.v1.CallCounts` that each chart shows. */
const CHARTS = { sales: ["sales", "denials"], errors: ["failed", "rejected"], latency: ["latency_p99_us", "latency_p50_us"] };

/** @type {Figure} */
const UNKNOWN = ["–", words.notKnown];

/** @returns {Figure} */
function salesNow() {
  const { recent, last_sale_age_ms: age } = overview.value.status;
  if (!recent) return UNKNOWN;
  return [number(60 * perSecond(recent.sales)), age === undefined ? words.noSaleKnown : words.lastSale(ago(age / 1000))];
}

/** @returns {Figure} */
function latency() {
  const { recent } = overview.value.status;
  if (!recent) return UNKNOWN;
  if (recent.answered === 0) return ["–", words.noCalls];
  return [milliseconds(recent.latency_p99_us), words.median(milliseconds(recent.latency_p50_us))];
}

/**
 * The sum over all programs.
 * @param {keyof Today} name
 */
function today(name) {
  /** @type {Today[]} */
  const programs = activity.value && !activityProblem.value ? activity.value.today : [];
  return programs.reduce((sum, program) => sum + program[name], 0);
}

/** @returns {Figure} */
function salesToday() {
  const [counted, all] = [today("shards_counted"), today("shards_total")];
  if (counted === 0) return UNKNOWN;
  if (counted < all) return [`≥ ${number(today("sales"))}`, words.someShards(`${counted} / ${all}`)];
  // Litres and kilograms do not add up. The reports have each product.
  return [number(today("sales")), overview.value.has_extended_program ? "" : words.units(number(today("units")))];
}

/** @returns {Figure} */
const soldOut = () => (today("sites") === 0 ? UNKNOWN : [number(today("sites_sold_out")), words.ofSites(number(today("sites")))]);

/**
 * @param {boolean[]} areWell
 * @returns {Figure}
 */
function share(areWell) {
  const [well, all] = [areWell.filter(Boolean).length, areWell.length];
  return all === 0 ? UNKNOWN : [`${well} / ${all}`, well === all ? words.allAnswer : words.notWell(all - well)];
}

export function Figures() {
  /** @type {{ nodes: { health: string }[], gateways: Gateway[], other_gateways_unknown: boolean }} */
  const { nodes, gateways, other_gateways_unknown: areOthersUnknown } = overview.value.status;
  const running = ["GATEWAY_STATE_READY", "GATEWAY_STATE_CONNECTED"];
  /** @type {[string, Figure][]} */
  const figures = [
    [words.salesNow, salesNow()],
    [words.salesToday, salesToday()],
    [words.latency, latency()],
    [words.soldOut, soldOut()],
    [words.nodes, share(nodes.map((node) => node.health === "HEALTH_OK"))],
    [words.gateways, areOthersUnknown ? UNKNOWN : share(gateways.map((gateway) => running.includes(gateway.state)))],
  ];
  return html`<dl class="figures">${figures.map(([name, figure]) => {
    const [value, note] = verdict.value.isCurrent ? figure : UNKNOWN;
    return html`<div><dt>${name}</dt><dd><strong>${value}</strong> <small>${note}</small></dd></div>`;
  })}</dl>`;
}

/**
 * Milliseconds for a latency, otherwise calls a minute. Calls that all fail at once have no latency to show.
 * @param {Step} step
 * @param {string} name
 */
function valueIn({ calls, observed_ms: observed }, name) {
  if (name.startsWith("latency")) return calls.answered > 0 ? calls[name] / 1000 : null;
  return observed < OBSERVED_MS_MIN ? null : (60_000 * calls[name]) / observed;
}

/** A component of its own, so that it is drawn only when the history changes. */
function Plots() {
  /** @type {{ steps: Step[], step_seconds: number, now: string, span: number }} */
  const { steps, step_seconds: stepSeconds, now, span: spanSeconds } = activity.value;
  const [last, starts] = [Date.parse(now), steps.map((step) => Date.parse(step.start))];
  const times = { first: last - 1000 * spanSeconds, last, step: 1000 * stepSeconds, starts };
  return Object.entries(CHARTS).map(([chart, names]) => {
    const series = names.map((name) => ({
      name,
      label: textOf(words.series, name),
      values: steps.map((step) => valueIn(step, name)),
    }));
    return html`<${Chart} id="chart-${chart}" title=${textOf(words.chart, chart)} times=${times} series=${series} />`;
  });
}

export function Charts() {
  /** @type {{ gateways: Gateway[], other_gateways_unknown: boolean }} */
  const { gateways, other_gateways_unknown: areOthersUnknown } = overview.value.status;
  const unreported = gateways.filter((gateway) => !gateway.public && !gateway.started_at).map(({ name }) => name);
  /** @param {number} seconds */
  const button = (seconds) => {
    const choose = () => {
      span.value = seconds;
      refreshActivity();
    };
    return html`<button aria-pressed=${span.value === seconds} onClick=${choose}>${duration(seconds)}</button>`;
  };
  return html`<section class="wide history" aria-labelledby="history">
    <div class="title"><h2 id="history">${words.history}</h2><p class="soft">${words.noData}</p>
      <div class="spans" role="group" aria-label=${words.span}>${SPANS.map(button)}</div></div>
    ${activity.value && html`<div class="charts"><${Plots} /></div>`}
    ${activityProblem.value && html`<p><strong>${words.noHistory}</strong> <span lang="en">${activityProblem.value}</span></p>`}
    ${areOthersUnknown && html`<p>${words.onlyOwn}</p>`}
    ${unreported.length > 0 && html`<p>${words.unreported(unreported.join(", "))}</p>`}
  </section>`;
}
