// Shows the Markdown of a runbook: paragraphs, lists, tables, code and emphasis. It builds elements, so no text becomes markup.

import { html } from "./format.js";

const ITEM = /^(?:[-*]|\d+\.) +/m;

/**
 * A link is shown with the page of the manual that it leads to.
 * @param {string} text
 * @returns {unknown}
 */
export function inline(text) {
  const plain = text.replace(/\[([^\]]+)\]\(([^)#]*)[^)]*\)/g, (_, name, page) => (page ? `${name} (${page})` : name));
  return plain.split(/(`[^`]+`|\*\*[^*]+\*\*)/).map((part, at) => {
    if (at % 2 === 0) return part;
    return part.startsWith("`") ? html`<code>${part.slice(1, -1)}</code>` : html`<strong>${inline(part.slice(2, -2))}</strong>`;
  });
}

/** @param {string} text */
function table(text) {
  const [head, , ...rows] = text.split("\n").map((line) => line.split("|").slice(1, -1).map(inline));
  return html`<table><thead><tr>${head.map((cell) => html`<th scope="col">${cell}</th>`)}</tr></thead>
    <tbody>${rows.map((row) => html`<tr>${row.map((cell) => html`<td>${cell}</td>`)}</tr>`)}</tbody></table>`;
}

/** @param {string} text without an empty line */
function block(text) {
  if (text.startsWith("|")) return table(text);
  const [lead, ...rest] = text.split(ITEM);
  const items = rest.map((item) => html`<li>${inline(item)}</li>`);
  const list = /^\d/.test(text.slice(lead.length)) ? html`<ol>${items}</ol>` : html`<ul>${items}</ul>`;
  return [lead && html`<p>${inline(lead)}</p>`, items.length > 0 && list];
}

/** @param {{ text: string }} props */
export function Runbook({ text }) {
  const parts = text.split(/^ *```.*\n?/m).map((part, at) => {
    if (at % 2 === 1) return html`<pre>${part.trimEnd()}</pre>`;
    return part
      .trim()
      .split(/\n\s*\n/)
      .map(block);
  });
  return html`<div class="runbook" lang="en">${parts}</div>`;
}
