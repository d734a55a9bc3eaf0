// The help desk: looks a holder up, and lists the paper sales that await review.
//
// Invariant: an ID is only in this module's memory and in the bodies of calls. It is in no address and no storage, and on the page
// only while it is typed.

import { call, hasRole } from "./calls.js";
import { CaseDialog, dismiss, isCorrecting } from "./case.js";
import { blockCards, review, setHold } from "./corrections.js";
import { Field, newestOnly, problemOf, submitted } from "./fields.js";
import { html } from "./format.js";
import { correcting, HolderSections } from "./holder.js";
import { signal } from "./libraries.js";
import { chosen, linesText, loadPrograms, moment, nameOf, ProgramField, ProgramProblem, programOf } from "./programs.js";
import { words } from "./words.js";

/**
 * @template T
 * @typedef {import("./fields.js").Signal<T>} Signal
 */

/**
 * A `quorate.admin.v1.OverQuotaSale`.
 * @typedef {Record<"request_id" | "program" | "site_code" | "site_name" | "product" | "sold_at" | "decimal_quantity", string>
 *   & { quantity: number }} Awaiting
 */

/**
 * A look-up that a guard has stopped, and why.
 * @typedef {Record<"program" | "scheme" | "number" | "why", string>} Stopped
 */

/** A holder is closed after this long without a key or a click, milliseconds. */
const IDLE_TIME_MAX = 10 * 60_000;

/** Characters at the end of an ID that are shown, to tell one caller from the next. */
const ENDING_SHOWN = 2;

/** @type {Signal<string>} */
const typed = signal("");
/** @type {Signal<string>} */
const scheme = signal("");
/** @type {Signal<{ found: import("./holder.js").Found, number: string } | null>} */
const shown = signal(null);
/** @type {Signal<Stopped | null>} */
const stopped = signal(null);
/** @type {Signal<string>} */
const problem = signal("");
/** @type {Signal<boolean>} */
const isLoading = signal(false);
/** @type {Signal<{ list: { sales: Awaiting[], total: number } | null, problem: string }>} */
const awaiting = signal({ list: null, problem: "" });

const show = newestOnly((/** @type {typeof shown.value | Stopped} */ answer, failure) => {
  if (answer && "why" in answer) {
    [shown.value, stopped.value, problem.value, isLoading.value] = [null, answer, answer.why, false];
    return;
  }
  [shown.value, stopped.value, problem.value, isLoading.value] = [answer, null, failure, false];
  // A card names its program.
  if (answer) chosen.value = answer.found.program;
});

/** @param {{ program: string, scheme: string, number: string }} holder */
function lookUp(holder) {
  isLoading.value = true;
  const asked = call("holder", { ...holder, with_sales: hasRole("support"), with_balance: true });
  show(
    asked.then(
      (found) => ({ found, number: holder.number }),
      (error) => {
        if (!error.isFromGuard) throw error;
        return { ...holder, why: problemOf(error) };
      },
    ),
  );
}

export const enterDesk = loadPrograms;

export function leaveDesk() {
  typed.value = "";
  dismiss();
  show(null);
}

let idleTimer = 0;
for (const type of ["keydown", "pointerdown", "input"]) {
  window.addEventListener(type, () => {
    window.clearTimeout(idleTimer);
    idleTimer = window.setTimeout(leaveDesk, IDLE_TIME_MAX);
  });
}
// The browser may keep the page for its button "Back".
window.addEventListener("pagehide", leaveDesk);

/** @param {{ program: import("./programs.js").Program }} props */
function Search({ program }) {
  const schemes = [...program.id_schemes, ...program.id_scheme_definitions.map(({ name }) => name)];
  const used = schemes.includes(scheme.value) ? scheme.value : schemes[0];
  const options = schemes.map((name) => [name, nameOf(program, "id_schemes", name)]);
  const submit = () => {
    const number = typed.value.trim();
    [typed.value, shown.value, stopped.value, problem.value] = ["", null, null, ""];
    lookUp({ program: program.id, scheme: used, number });
  };
  /** @param {Signal<string>} target */
  const setter = (target) => (/** @type {string} */ value) => {
    target.value = value;
  };
  const label = program.cards === "CARD_USE_UNSPECIFIED" ? words.desk.id : words.desk.idOrCard;
  return html`<form class="lookup" onSubmit=${submitted(submit)}>
    <${ProgramField} changed=${() => show(null)} />
    ${schemes.length > 1 && html`<${Field} label=${words.desk.scheme} options=${options} value=${used} set=${setter(scheme)} />`}
    <${Field} label=${label} input=${{ id: "holder", required: true, dir: "ltr" }} value=${typed.value} set=${setter(typed)} />
    <button class="make">${words.desk.lookUp}</button>
  </form>`;
}

function Holder() {
  const program = shown.value && programOf(shown.value.found.program);
  if (!shown.value || !program) return null;
  const { found, number } = shown.value;
  const citizen = { scheme: found.scheme, number };
  const reload = () => shown.value?.number === number && lookUp({ program: program.id, ...citizen });
  const subject = { program, names: { citizen, program: program.id }, reload };
  const title = found.card_serial === null ? words.desk.endingIn(number.slice(-ENDING_SHOWN)) : words.desk.ofCard;
  const next = () => {
    leaveDesk();
    document.getElementById("holder")?.focus();
  };
  return html`<div class="wide title caller"><h2 role="status">${title}</h2>
      <button onClick=${reload}>${words.desk.reload}</button><button onClick=${next}>${words.close}</button></div>
    <${HolderSections} found=${found} subject=${subject} />`;
}

/** No budget stops a hold or a block, so both are offered without the holder's page. */
function Unseen() {
  const program = stopped.value && programOf(stopped.value.program);
  if (!stopped.value || !program) return null;
  const citizen = { scheme: stopped.value.scheme, number: stopped.value.number };
  const subject = { program, names: { citizen, program: program.id }, reload: () => {} };
  return html`<div class="wide title caller"><h2>${words.desk.endingIn(citizen.number.slice(-ENDING_SHOWN))}</h2>
    ${program.classes.length > 0 && correcting(words.task.hold, () => setHold(subject, true))}
    ${program.cards !== "CARD_USE_UNSPECIFIED" && correcting(words.task.block, () => blockCards(subject))}</div>`;
}

const showAwaiting = newestOnly((/** @type {typeof awaiting.value.list} */ list, failure) => {
  awaiting.value = { list, problem: failure };
});
const listAwaiting = () => showAwaiting(call("awaiting"));

function LargeSales() {
  const { list, problem: failure } = awaiting.value;
  /** @param {Awaiting} one */
  const row = (one) => {
    const program = programOf(one.program);
    if (!program) return null;
    const lines = [{ product: one.product, quantity: one.decimal_quantity || String(one.quantity) }];
    const place = `${moment(program, one.sold_at)} · ${one.site_name} (${one.site_code})`;
    const subject = { program, names: { citizen: undefined, site_code: one.site_code }, reload: listAwaiting };
    const sale = { id: one.request_id, lines, place };
    return html`<li><div><strong>${linesText(program, lines)}</strong><p class="soft">${place} · ${program.id}</p></div>
      <div>${correcting(words.task.accept, () => review(subject, sale, true), place)}
        ${correcting(words.task.reject, () => review(subject, sale, false), place)}</div></li>`;
  };
  return html`<section class="wide" aria-labelledby="awaiting">
    <div class="title"><h2 id="awaiting">${words.desk.awaiting}</h2><p class="soft">${words.desk.awaitingHint}</p>
      <button onClick=${listAwaiting}>${words.desk.list}</button></div>
    <p role="alert" dir="auto">${failure}</p>
    <p role="status">${list && words.desk.listed(list.sales.length, list.total)}</p>
    <ul class="rows entries">${list?.sales.map(row)}</ul>
  </section>`;
}

export function Desk() {
  const program = programOf();
  return html`<section class="wide" aria-labelledby="desk" aria-busy=${isLoading.value}>
      <div class="title"><h2 id="desk">${words.desk.title}</h2><p class="soft">${words.desk.hint}</p></div>
      <${ProgramProblem} />${program && html`<${Search} program=${program} />`}
      <p role="alert" dir="auto">${problem.value}</p>
      <p role="status">${isLoading.value && !shown.value && !isCorrecting() && words.loading}</p>
    </section>
    <${Holder} /><${Unseen} />${hasRole("support") && html`<${LargeSales} />`}<${CaseDialog} />`;
}
