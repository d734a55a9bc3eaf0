// The text of a program file, with its errors and warnings by line.

import { html } from "./format.js";
import { words } from "./words.js";

/** @typedef {{ line: number | null, message: string }} Remark */

/** Lines that a short text has room for. */
const ROWS_MIN = 16;

/** @param {number} line from 1 */
function select(line) {
  const area = document.getElementById("yaml");
  if (!(area instanceof HTMLTextAreaElement)) return;
  const lines = area.value.split("\n");
  const start = lines.slice(0, line - 1).reduce((length, text) => length + text.length + 1, 0);
  area.focus({ preventScroll: true });
  area.setSelectionRange(start, start + (lines[line - 1]?.length ?? 0));
  area.previousElementSibling?.children[line - 1]?.scrollIntoView({ block: "nearest" });
}

/**
 * Scrolls the text, unless somebody is typing in it, so that a line and the one before it are at its top.
 * @param {number} line from 1
 */
export function reveal(line) {
  const area = document.getElementById("yaml");
  const [box, number] = [area?.parentElement, area?.previousElementSibling?.children[Math.max(line - 2, 0)]];
  if (box && number && area !== document.activeElement) {
    box.scrollTop += number.getBoundingClientRect().top - box.getBoundingClientRect().top - box.clientTop;
  }
}

/** @param {{ text: string, error: Remark | null, warnings: Remark[], set: (text: string) => void }} props */
export function Editor({ text, error, warnings, set }) {
  const count = text.split("\n").length;
  /** @param {number} line */
  const look = (line) => {
    if (error?.line === line) return "alarm";
    return warnings.some((warning) => warning.line === line) ? "warn" : undefined;
  };
  /** @param {{ currentTarget: HTMLTextAreaElement }} event */
  const changed = ({ currentTarget }) => set(currentTarget.value);
  return html`<div class="editor" dir="ltr">
    <div aria-hidden="true">${Array.from({ length: count }, (_, at) => html`<div class=${look(at + 1)}>${at + 1}</div>`)}</div>
    <textarea id="yaml" aria-label=${words.editor.text} aria-describedby="remarks" aria-invalid=${Boolean(error)} wrap="off"
      rows=${Math.max(ROWS_MIN, count + 1)} spellcheck=${false} autocapitalize="off" value=${text} onInput=${changed}></textarea>
  </div>`;
}

/** @param {{ error: Remark | null, warnings: Remark[] }} props */
export function Remarks({ error, warnings }) {
  /** @type {(remark: Remark, look: string, kind: string) => unknown} */
  const row = ({ line, message }, look, kind) => html`<li class=${look}><strong>${kind}</strong>
    ${line !== null && html` <button class="link" onClick=${() => select(line)}>${words.editor.line(line)}</button>`}
    <p lang="en">${message}</p></li>`;
  return html`<ul class="remarks">${error && row(error, "alarm", words.editor.error)}
    ${warnings.map((warning) => row(warning, "warn", words.warning))}</ul>`;
}
