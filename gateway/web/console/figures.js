// The figures of statements as a table, and what a reader must know before paying by them.

import { html } from "./format.js";
import { day } from "./programs.js";
import { millionths, quantity } from "./quantity.js";
import { Table } from "./tables.js";
import { words } from "./words.js";

const texts = words.statement;

/** @typedef {keyof typeof texts.figures} Basic */
/** @typedef {keyof typeof texts.furtherFigures} Further */

/**
 * @typedef {Record<Basic | "handed_over", string> & Partial<Record<Further, string>>} Figures
 */

const BASIC = /** @type {Basic[]} */ (Object.keys(texts.figures));
const FURTHER = /** @type {Further[]} */ (Object.keys(texts.furtherFigures));
/** The other further figures are rare, and would make the table too wide. */
const SHOWN_IF_ZERO = ["unsettled", "unsettled_closing"];

/** @param {string} [text] */
const isZero = (text) => !text || millionths(text) === 0n;

/**
 * Each row has a name, in a column with this `head`.
 * @param {{ of: string, head: string, rows: [string, Figures][], unit: string }} props
 */
export function FigureTable({ of, head, rows, unit }) {
  const further = FURTHER.filter((name) =>
    rows.some(([, figures]) => (SHOWN_IF_ZERO.includes(name) ? figures[name] : !isZero(figures[name]))),
  );
  const heads = [
    head,
    ...BASIC.map((name) => texts.figures[name]),
    words.report.amounts,
    ...further.map((name) => texts.furtherFigures[name]),
  ];
  const cells = rows.map(([title, figures]) => {
    const values = [...BASIC.map((name) => figures[name]), figures.handed_over, ...further.map((name) => figures[name])];
    return [title, ...values.map((text) => text && quantity(text, unit))];
  });
  return html`<${Table} of=${of} heads=${heads} rows=${cells} />`;
}

/** @param {{ lines: (Figures & { recheck_from: string | null })[] }} props */
export function Notices({ lines }) {
  const [recheckFrom] = lines.flatMap((line) => line.recheck_from || []).sort();
  const notices = [
    recheckFrom && texts.recheck(day(recheckFrom)),
    lines.some((line) => !isZero(line.unattributed)) && texts.unattributed,
  ];
  return notices.filter(Boolean).map((text) => html`<p class="notice">${text}</p>`);
}
