// Who gains or loses what by a new version of a program, and from when.

import { html, Wide } from "./format.js";
import { words } from "./words.js";

/**
 * Its instants have the offset of the program's time zone.
 * @typedef {object} Line
 * @property {string} from
 * @property {string | null} until
 * @property {boolean} at_once
 * @property {string} who
 * @property {"gains" | "loses" | "changes"} direction
 * @property {string} what
 * @property {string} before
 * @property {string} after
 */

/** @typedef {{ at_once: boolean, refused: boolean, lines: Line[], unlisted_from: string | null }} Effect */

const LOOKS = { gains: "added", loses: "removed", changes: "changed" };

/** @param {string} instant */
const local = (instant) => instant.slice(0, 16).replace("T", " ");

/** @param {Line} line */
function when({ from, until, at_once: isAtOnce }) {
  const start = isAtOnce ? words.effect.atOnce : words.effect.from(local(from));
  return until ? words.effect.until(start, local(until)) : start;
}

/** @param {Effect} effect */
function notes({ at_once: isAtOnce, refused: isRefused, lines, unlisted_from: unlisted }) {
  if (isRefused) return [words.effect.refused];
  const all = isAtOnce ? [`${words.warning}: ${words.effect.changesAtOnce}`] : [];
  if (unlisted) all.push(words.effect.unlisted(local(unlisted)));
  else if (lines.length === 0) all.push(words.effect.none);
  return all;
}

/**
 * For the plan of a change.
 * @param {Effect} effect
 */
export function effectLines(effect) {
  /** @param {Line} line */
  const sentence = (line) =>
    `${when(line)} · ${line.who} · ${words.effect[line.direction]} · ${line.what}: ${line.before} → ${line.after}`;
  return [...effect.lines.map(sentence), ...notes(effect)];
}

/** @param {{ effect: Effect }} props */
export function EffectTable({ effect }) {
  /** @param {Line} line */
  const row = (line) => html`<tr><th scope="row">${when(line)}</th><td lang="en">${line.who}</td>
    <td class=${LOOKS[line.direction]}><strong>${words.effect[line.direction]}</strong></td>
    ${[line.what, line.before, line.after].map((text) => html`<td lang="en">${text}</td>`)}</tr>`;
  return html`<h3 id="effect">${words.effect.title}</h3>
    ${notes(effect).map((note) => html`<p class=${effect.lines.length > 0 ? "notice" : undefined}>${note}</p>`)}
    ${
      effect.lines.length > 0 &&
      html`<${Wide} of="effect"><table class="effect">
        <thead><tr>${Object.values(words.effect.columns).map((name) => html`<th scope="col">${name}</th>`)}</tr></thead>
        <tbody>${effect.lines.map(row)}</tbody></table><//>`
    }`;
}
