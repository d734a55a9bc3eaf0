// A chart of lines over time, with axes. Times about which nothing is known are hatched.

import { clock, html, number, shortNumber } from "./format.js";
import { signal } from "./libraries.js";
import { words } from "./words.js";

/**
 * From `first` to `last`, in steps of `step`; all in Unix milliseconds. `starts` has the steps that are known, oldest first.
 * @typedef {{ first: number, last: number, step: number, starts: number[] }} Times
 */

/**
 * One value for each known step; null if it has none. The first series of a chart is filled, the second dashed.
 * @typedef {{ name: string, label: string, values: (number | null)[] }} Series
 */

/** Distances between the labels of the time axis, minutes. */
const TICK_MINUTES = [1, 5, 15, 60];
const TICKS_MAX = 6;

/** The time under the pointer, in all charts; null if it is outside. */
const pointed = signal(null);

/**
 * Round values from 0 to at least `most`.
 * @param {number} most
 */
export function scale(most) {
  const rough = Math.max(most, 3) / 4;
  const unit = 10 ** Math.floor(Math.log10(rough));
  const step = unit * ([1, 2, 5].find((factor) => factor * unit >= rough) ?? 10);
  return Array.from({ length: Math.ceil(Math.max(most, 3) / step) + 1 }, (_, at) => at * step);
}

/** @param {Times} times */
function ticks({ first, last }) {
  const distance = 60_000 * (TICK_MINUTES.find((minutes) => (last - first) / (60_000 * minutes) <= TICKS_MAX) ?? 60);
  const start = Math.ceil(first / distance) * distance;
  return Array.from({ length: Math.floor((last - start) / distance) + 1 }, (_, at) => start + at * distance);
}

/**
 * The spans without a known step. The newest step may simply not have begun to count.
 * @param {Times} times
 */
function gaps({ first, last, step, starts }) {
  const spans = [...starts, last].map((end, at) => [at === 0 ? first : starts[at - 1] + step, end]);
  return spans.filter(([start, end]) => end - start > (end === last ? step : 0));
}

/**
 * The points of a series, in runs without a gap.
 * @param {Times} times
 * @param {Series} series
 */
function runs({ first, last, step, starts }, { values }) {
  /** @type {[number, number][][]} */
  const found = [];
  for (const [at, value] of values.entries()) {
    if (value === null) continue;
    if (at === 0 || values[at - 1] === null || starts[at] - starts[at - 1] > step) found.push([]);
    found[found.length - 1].push([Math.max(first, Math.min(starts[at] + step / 2, last)), value]);
  }
  return found;
}

/** @param {{ id: string, title: string, times: Times, series: Series[] }} props */
export function Chart({ id, title, times, series }) {
  const { first, last, step, starts } = times;
  const peaks = series.map(({ values }) => Math.max(0, ...values.map((value) => value ?? 0)));
  const levels = scale(Math.max(...peaks));
  /** @type {(time: number) => number} percent */
  const x = (time) => (100 * (time - first)) / (last - first);
  /** @type {(value: number) => number} percent */
  const y = (value) => 100 - (100 * value) / levels[levels.length - 1];
  /** @type {(one: Series, at: number) => string} */
  const look = ({ name }, at) => (at === 0 ? name : `${name} dashed`);

  const curves = series.map((one, at) => {
    const paths = runs(times, one).map((points) => {
      const line = points.map(([time, value]) => `${x(time).toFixed(2)},${y(value).toFixed(2)}`).join("L");
      const area = `M${x(points[0][0])},100L${line}V100z`;
      return html`${at === 0 && html`<path class="area" d=${area} />`}<path class="curve" d=${`M${line}h0`} />`;
    });
    return html`<g class=${look(one, at)}>${paths}</g>`;
  });

  const chosen =
    pointed.value === null ? -1 : starts.findIndex((start) => start <= pointed.value && pointed.value < start + step);
  const legend = series.map((one, at) => {
    const value = one.values[chosen] ?? null;
    const figure = chosen < 0 ? words.peak(number(peaks[at])) : html`<b>${value === null ? "–" : number(value)}</b>`;
    return html`<li><svg class=${look(one, at)} aria-hidden="true"><path class="curve" d="M1,5h40" /></svg>${one.label}: ${figure}</li>`;
  });

  /** @param {PointerEvent & { currentTarget: Element }} event */
  const point = ({ clientX, currentTarget }) => {
    const { left, width } = currentTarget.getBoundingClientRect();
    pointed.value = first + ((last - first) * (clientX - left)) / width;
  };
  const leave = () => {
    pointed.value = null;
  };
  const cursor = `${x(Math.min(starts[chosen] + step / 2, last))}%`;

  return html`<figure>
    <figcaption id=${id}>${title} ${chosen >= 0 && html`<small>${clock(starts[chosen], true)}</small>`}</figcaption>
    <ul class="legend">${legend}</ul>
    <svg class="plot" role="img" aria-labelledby=${id} onPointerMove=${point} onPointerLeave=${leave}>
      <pattern id="${id}-unknown" width="7" height="7" patternUnits="userSpaceOnUse"><path d="M0,7l7,-7" /></pattern>
      ${gaps(times).map(
        ([start, end]) => html`<rect x="${x(start)}%" width="${x(end) - x(start)}%" height="100%" fill="url(#${id}-unknown)" />`,
      )}
      ${levels.map(
        (level) => html`<line x2="100%" y1="${y(level)}%" y2="${y(level)}%" />
          <text class="y" x="-6" y="${y(level)}%" dy=".35em" text-anchor="end">${shortNumber(level)}</text>`,
      )}
      ${ticks(times).map(
        (time) => html`<line x1="${x(time)}%" x2="${x(time)}%" y1="100%" y2="103%" />
          <text class="x" x="${x(time)}%" y="100%" dy="1.5em" text-anchor="middle">${clock(time)}</text>`,
      )}
      <svg viewBox="0 0 100 100" preserveAspectRatio="none">${curves.reverse()}</svg>
      ${chosen >= 0 && html`<line class="cursor" x1=${cursor} x2=${cursor} y2="100%" />`}
    </svg>
  </figure>`;
}
