// Sections with tables of numbers.

import { html, Wide } from "./format.js";

/** @param {{ id: string, title: string, hint?: string, isWide?: boolean, children: unknown }} props */
export const Section = ({ id, title, hint, isWide, children }) =>
  html`<section class="statement ${isWide ? "wide" : ""}" aria-labelledby=${id}>
    <div class="title"><h2 id=${id}>${title}</h2><p class="soft">${hint}</p></div>${children}</section>`;

/**
 * The first cell of a row names it, and the others are numbers.
 * @param {{ of: string, heads: string[], rows: unknown[][] }} props
 */
export const Table = ({ of, heads: [first, ...heads], rows }) => html`<${Wide} of=${of}><table>
  <thead><tr><th scope="col">${first}</th>${heads.map((head) => html`<th scope="col" class="number">${head}</th>`)}</tr></thead>
  <tbody>${rows.map(([name, ...cells]) => html`<tr><th scope="row">${name}</th>${cells.map((cell) => html`<td class="number">${cell}</td>`)}</tr>`)}</tbody>
</table><//>`;
