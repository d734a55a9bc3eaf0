// Fields of forms, and what is said when a call fails.

import { call } from "./calls.js";
import { html } from "./format.js";
import { signal } from "./libraries.js";
import { words } from "./words.js";

/**
 * @template T
 * @typedef {{ value: T, subscribe: (listener: (value: T) => void) => void }} Signal
 */

/**
 * A choice if it has `options`, which are values with their texts. `input` has further attributes.
 * @typedef {{ label: string, options?: [string, string][], input?: Record<string, unknown> }} Look
 */

/** @param {Look & { value: string, set: (value: string) => void }} props */
export function Field({ label, options, input, value, set }) {
  /** @param {{ currentTarget: HTMLInputElement }} event */
  const changed = ({ currentTarget }) => set(currentTarget.value);
  const control = options
    ? html`<select value=${value} onChange=${changed}>${options.map(([id, text]) => html`<option value=${id}>${text}</option>`)}</select>`
    : html`<input autocomplete="off" spellcheck=${false} ...${input} value=${value} onInput=${changed} />`;
  return html`<label class="field"><span>${label}</span>${control}</label>`;
}

/**
 * A handler of a form that the browser does not send.
 * @param {() => unknown} act
 */
export const submitted = (act) => (/** @type {Event} */ event) => {
  event.preventDefault();
  act();
};

/**
 * The reason in the contract's table of errors; empty if the error has none.
 * @param {unknown} error
 */
export const reasonOf = (error) => (error instanceof Error && "reason" in error ? String(error.reason ?? "") : "");

/** @param {unknown} error */
export function problemOf(error) {
  const message = error instanceof Error ? error.message : String(error);
  /** @type {Record<string, string>} */
  const plain = words.error;
  const isFromGuard = error instanceof Error && "isFromGuard" in error && error.isFromGuard;
  const text = isFromGuard ? words.stoppedByGuard : plain[reasonOf(error)];
  return text ? `${text} (${message})` : message;
}

/**
 * Returns a function that runs a load, and calls `show` only for the newest one. Without a load, it drops those under way.
 * @template T
 * @param {(answer: T | null, problem: string) => void} show
 */
export function newestOnly(show) {
  let newest = 0;
  return async (/** @type {Promise<T> | null} */ load) => {
    newest += 1;
    const own = newest;
    const [answer, problem] = await Promise.resolve(load).then(
      (loaded) => /** @type {const} */ ([loaded, ""]),
      (error) => /** @type {const} */ ([null, problemOf(error)]),
    );
    if (own === newest) show(answer, problem);
  };
}

/**
 * Lets the browser save a file.
 * @param {string} name
 * @param {string} type
 * @param {BlobPart} content
 */
export function download(name, type, content) {
  const href = URL.createObjectURL(new Blob([content], { type }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  // The browser may ask where to save it first.
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/**
 * A report that can be saved. `name` has no extension, and `workbook` is the call that makes the workbook.
 * @typedef {{ name: string, csv: string, workbook: [method: string, request: object] }} ReportFile
 */

const XLSX = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet";

/** @type {Signal<{ name: string, problem: string } | null>} The workbook that is being made, or that has failed. */
const saving = signal(null);

/** @param {ReportFile} file */
async function saveWorkbook({ name, workbook }) {
  saving.value = { name, problem: "" };
  try {
    const bytes = Uint8Array.from(atob((await call(...workbook)).xlsx), (it) => it.charCodeAt(0));
    download(`${name}.xlsx`, XLSX, bytes);
    saving.value = null;
  } catch (error) {
    saving.value = { name, problem: problemOf(error) };
  }
}

/**
 * The buttons that save a report. The workbook is first, because spreadsheets misread CSV in many countries.
 * @param {{ file: ReportFile | null, labels?: { xlsx: string, csv: string } }} props
 */
export function SaveButtons({ file, labels = words.report }) {
  const own = saving.value?.name === file?.name ? saving.value : null;
  const isBusy = own?.problem === "";
  return html`<button type="button" disabled=${!file} aria-busy=${isBusy} onClick=${() => file && !isBusy && saveWorkbook(file)}>
      ${isBusy ? words.loading : labels.xlsx}</button>
    <button type="button" disabled=${!file} onClick=${() => file && download(`${file.name}.csv`, "text/csv", file.csv)}>${labels.csv}</button>
    ${own?.problem && html`<p role="alert" dir="auto">${own.problem}</p>`}`;
}
