// A chart of stacked bars, one for each day, with its figures as a table.

import { scale } from "./chart.js";
import { html, shortNumber, Wide } from "./format.js";
import { day } from "./programs.js";
import { decimal, ONE, quantity } from "./quantity.js";
import { words } from "./words.js";

/**
 * One value for each day, in millionths.
 * @typedef {{ label: string, values: bigint[] }} Series
 */

/** Dates below a chart. */
const LABELS_MAX = 5;
/** The style sheet has so many. */
const COLOURS = 9;
/** The part of a day's width that its bar fills. */
const BAR_WIDTH = 0.72;

/** @param {bigint[]} values */
export const sum = (values) => values.reduce((all, value) => all + value, 0n);

/**
 * For the height of a bar only.
 * @param {bigint} value
 */
const roughly = (value) => Math.max(0, Number(value) / Number(ONE));

/** @param {{ id: string, title: string, dates: string[], series: Series[], unit?: string, firstColour?: number }} props */
export function Bars({ id, title, dates, series, unit = "", firstColour = 0 }) {
  /** @param {bigint} value */
  const text = (value) => quantity(decimal(value), unit);
  /** @param {number} at */
  const colour = (at) => `colour-${(firstColour + at) % COLOURS}`;
  /** @type {(at: number, count: number) => number} of the first series together */
  const stacked = (at, count) => roughly(sum(series.slice(0, count).map(({ values }) => values[at])));
  const levels = scale(Math.max(...dates.map((_, at) => stacked(at, series.length))));
  /** @type {(value: number) => number} percent */
  const y = (value) => 100 - (100 * value) / levels[levels.length - 1];
  const width = 100 / dates.length;
  const labelEvery = Math.ceil(dates.length / LABELS_MAX);

  const bars = dates.map((date, at) => {
    const parts = series.map(({ label, values }, place) => {
      const [bottom, top] = [y(stacked(at, place)), y(stacked(at, place + 1))];
      if (top >= bottom) return null;
      return html`<rect class=${colour(place)} x="${width * (at + (1 - BAR_WIDTH) / 2)}%" width="${width * BAR_WIDTH}%"
        y="${top}%" height="${bottom - top}%"><title>${day(date)} · ${label}: ${text(values[at])}</title></rect>`;
    });
    const label = html`<text x="${width * (at + 0.5)}%" y="100%" dy="1.5em" text-anchor="middle">
      ${day(date, { month: "short", day: "numeric" })}</text>`;
    return [parts, (dates.length - 1 - at) % labelEvery === 0 && label];
  });

  return html`<section class="bars" aria-labelledby=${id}><figure>
    <figcaption><h2 id=${id}>${title}</h2></figcaption>
    <ul class="legend">
      ${series.length === 0 && html`<li>${words.report.none}</li>`}
      ${series.map(({ label, values }, at) => html`<li><i class=${colour(at)}></i>${label}: <b>${text(sum(values))}</b></li>`)}
    </ul>
    <svg class="plot" role="img" aria-labelledby=${id}>
      ${levels.map(
        (level) => html`<line x2="100%" y1="${y(level)}%" y2="${y(level)}%" />
          <text x="-6" y="${y(level)}%" dy=".35em" text-anchor="end">${shortNumber(level)}</text>`,
      )}
      ${bars}
    </svg></figure>
    <details><summary>${words.report.table}</summary><${Wide} of=${id}><table>
      <thead><tr><th scope="col">${words.report.day}</th>
        ${series.map(({ label }) => html`<th scope="col" class="number">${label}</th>`)}</tr></thead>
      <tbody>${dates.map(
        (date, at) => html`<tr><th scope="row">${day(date)}</th>
          ${series.map(({ values }) => html`<td class="number">${text(values[at])}</td>`)}</tr>`,
      )}</tbody>
    </table><//></details>
  </section>`;
}
