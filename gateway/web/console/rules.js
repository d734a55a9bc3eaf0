// The rule-maker's view: edits a program, tries it, runs it in shadow, and proposes or approves it.

import { call, overview } from "./calls.js";
import { ask } from "./change.js";
import { Editor, Remarks, reveal } from "./editor.js";
import { EffectTable, effectLines } from "./effect.js";
import { Examples, tryOn } from "./examples.js";
import { download, Field, newestOnly, problemOf } from "./fields.js";
import { html, number, textOf, Wide } from "./format.js";
import { signal } from "./libraries.js";
import { Differences, PendingChanges } from "./pending.js";
import { chosen, loadPrograms, localNow, ProgramField, ProgramProblem, programOf } from "./programs.js";
import { words } from "./words.js";

/**
 * @template T
 * @typedef {import("./fields.js").Signal<T>} Signal
 */

/**
 * A program for `PutProgram`, and how it differs from the cluster's.
 * @typedef {object} Version
 * @property {import("./programs.js").Program} program
 * @property {object | null} supplement the keys that `program` cannot hold
 * @property {boolean} has_own_sites this version or the cluster's ties holders to their own site
 * @property {string[]} differences
 * @property {import("./effect.js").Effect} effect
 */

/**
 * @typedef {object} Checked
 * @property {string} text
 * @property {import("./editor.js").Remark | null} error
 * @property {import("./editor.js").Remark[]} warnings
 * @property {(import("./editor.js").Remark & { option: string })[]} stops the hazards of `wanted`, each with the option that the command takes for it
 * @property {number} version of the cluster's program, with which it was compared; 0: there is none
 * @property {Version | null} wanted null: the text has an error
 * @property {Version | null} shadow the cluster's program with the text's new rules in shadow; null: it has none
 * @property {string | null} edited_in_force the id of the rule in force, if the text changes what it says
 * @property {number | null} line_in_force where the rule in force begins in the text, or else the first rule
 */

/**
 * A `quorate.admin.v1.GetShadowCountsResponse`.
 * @typedef {{ shards_counted: number, shards_total: number, rules: { rule: string, evaluated: number, would_grant: number,
 *   would_deny: { reason: string, count: number }[] }[] }} Counts
 */

/** The text is checked after this long without typing, milliseconds. */
const CHECK_DELAY = 300;

/**
 * The edited texts, by the id of the program that they began with. They outlast a change of view or program, but not of the page.
 * @type {Map<string, string>}
 */
const drafts = new Map();

/** @type {Signal<string>} */
const text = signal("");
/** @type {Signal<Checked | null>} */
const checked = signal(null);
/** @type {Signal<string>} */
const problem = signal("");
/** @type {Signal<boolean>} */
const isImmediate = signal(false);
/**
 * The messages of the losses that the operator has accepted.
 * @type {Signal<string[]>}
 */
const accepted = signal([]);
/**
 * The local time from which an edit of the rule in force is to hold; empty: the next midnight.
 * @type {Signal<string>}
 */
const laterStart = signal("");
/** @type {Signal<string>} */
const laterProblem = signal("");
/**
 * What to say about a text that goes back to the previous version, as long as it is not edited.
 * @type {Signal<{ text: string, notes: string[] } | null>}
 */
const wayBack = signal(null);
/** @type {Signal<{ counts: Counts | null, problem: string }>} */
const shadow = signal({ counts: null, problem: "" });

/** The option of the stop at a change that is not for the future. It has a checkbox of its own. */
const NOW = "--now";

/** @param {Checked} basis */
const lossesOf = (basis) => basis.stops.filter(({ option }) => option !== NOW);
/** @param {Checked} basis */
const remarksOf = (basis) => [...lossesOf(basis), ...basis.warnings];
/** @param {Checked} basis */
const mustBeImmediate = (basis) => basis.stops.some(({ option }) => option === NOW);

/** Whether the whole text was replaced since the last check. */
let isNewText = false;

const showChecked = newestOnly((/** @type {Checked | null} */ answer, failure) => {
  [checked.value, problem.value] = [answer, failure];
  if (isNewText && answer?.line_in_force) reveal(answer.line_in_force);
  isNewText = false;
  const wanted = answer?.wanted;
  tryOn(wanted ? { text: answer.text, program: wanted.program, hasOwnSites: wanted.has_own_sites } : null);
});

function check() {
  const asked = text.value;
  showChecked(asked.trim() ? call("check-program", { text: asked }).then((answer) => ({ ...answer, text: asked })) : null);
}

let checkTimer = 0;

/** @param {string} edited */
function edit(edited) {
  text.value = edited;
  drafts.set(chosen.value, edited);
  window.clearTimeout(checkTimer);
  checkTimer = window.setTimeout(check, CHECK_DELAY);
}

/** @param {string} whole */
function replace(whole) {
  [isNewText, isImmediate.value, accepted.value] = [true, false, []];
  edit(whole);
}

const showText = newestOnly((/** @type {string | null} */ loaded, failure) => {
  [text.value, problem.value, isNewText] = [loaded ?? "", failure, true];
  if (!failure) check();
});

const showCounts = newestOnly((/** @type {Counts | null} */ counts, failure) => {
  shadow.value = { counts, problem: failure };
});

const hasShadowRules = () => programOf()?.rules.some((rule) => rule.state === "RULE_STATE_SHADOW");
const count = () => showCounts(hasShadowRules() ? call("GetShadowCounts", { program: chosen.value }) : null);

function open() {
  const draft = drafts.get(chosen.value);
  showText(draft === undefined && chosen.value ? call("program-text", chosen.value) : Promise.resolve(draft ?? ""));
  count();
}

export const enterRules = () => loadPrograms().then(open);

/** The versions of the programs, to notice a change by any operator. */
let versions = "";
overview.subscribe(() => {
  /** @type {{ program: string, version: number }[]} */
  const listed = overview.value?.status.programs ?? [];
  const before = versions;
  versions = listed.map(({ program, version }) => `${program} ${version}`).join();
  if (versions !== before && document.getElementById("yaml")) enterRules();
});

window.addEventListener("beforeunload", (event) => drafts.size > 0 && event.preventDefault());

function revert() {
  if (!window.confirm(words.editor.revertQuestion)) return;
  drafts.delete(chosen.value);
  open();
}

/** @param {{ currentTarget: HTMLInputElement }} event */
async function openFile({ currentTarget: input }) {
  const bytes = await input.files?.[0]?.arrayBuffer();
  input.value = "";
  if (!bytes || (drafts.has(chosen.value) && !window.confirm(words.editor.revertQuestion))) return;
  try {
    // The console reads the same encodings as `quorate admin program`.
    replace(await call("decode-program", Array.from(new Uint8Array(bytes))));
  } catch (error) {
    problem.value = problemOf(error);
  }
}

/** Puts the previous version into the editor. It is applied or proposed like any other text. */
async function goBack() {
  if (drafts.has(chosen.value) && !window.confirm(words.editor.revertQuestion)) return;
  const program = chosen.value;
  try {
    const { text: previous, version, warning } = await call("previous-program", program);
    if (program !== chosen.value) return;
    wayBack.value = { text: previous, notes: [words.editor.isPrevious(version), ...(warning ? [warning.message] : [])] };
    replace(previous);
  } catch (error) {
    problem.value = problemOf(error);
  }
}

/**
 * Makes a new rule of the edits to the rule in force.
 * @param {string} from a local time
 */
async function postpone(from) {
  const edited = text.value;
  if (/(^|\s)#/.test(edited) && !window.confirm(words.editor.commentsQuestion)) return;
  try {
    const postponed = await call("postpone-edit", { text: edited, from });
    if (edited === text.value) replace(postponed);
    laterStart.value = laterProblem.value = "";
  } catch (error) {
    laterProblem.value = problemOf(error);
  }
}

/**
 * The cluster refuses it if its program is no longer the one that the plan compares it with.
 * @param {string} title
 * @param {Checked} basis
 * @param {Version} version
 */
function put(title, basis, { program, supplement, differences, effect }) {
  const [immediate, source] = [isImmediate.value, chosen.value];
  const warnings = remarksOf(basis).map(({ message }) => `${words.warning}: ${message}`);
  ask({
    title: `${title}: ${program.id}`,
    name: program.id,
    plan: () => [...effectLines(effect), ...differences, ...warnings, ...(immediate ? [words.immediate] : [])],
    method: "PutProgram",
    request: () => ({ program, supplement: supplement ?? {}, expected_version: basis.version, immediate }),
    done({ version, awaits_approval: change }) {
      [isImmediate.value, accepted.value] = [false, []];
      if (change > 0) return words.editor.awaits(change);
      // After a run in shadow, the text is still to be applied.
      if (program === basis.wanted?.program) {
        drafts.delete(source);
        chosen.value = program.id;
      }
      enterRules();
      return words.editor.applied(program.id, version);
    },
  });
}

/** @param {import("./programs.js").Program} program */
function nextMidnight(program) {
  const date = new Date(localNow(program).slice(0, 10));
  date.setUTCDate(date.getUTCDate() + 1);
  return date.toISOString().slice(0, 16);
}

/**
 * Says why the text cannot be applied as it is, and offers a later start.
 * @param {{ basis: Checked, wanted: Version }} props
 */
function Begun({ basis, wanted }) {
  const { refused: isRefused, lines } = wanted.effect;
  if (!basis.edited_in_force) {
    const why = lines.length > 0 ? words.editor.hasBegun : words.editor.hasEnded(basis.line_in_force);
    return mustBeImmediate(basis) && !isRefused && html`<p class="notice">${why}</p>`;
  }
  const from = laterStart.value || nextMidnight(wanted.program);
  /** @param {string} value */
  const set = (value) => {
    laterStart.value = value;
  };
  return html`<p class="notice">${words.editor[isRefused ? "onlyLater" : "isInForce"](basis.edited_in_force)}</p>
    <div class="fields"><${Field} label=${words.editor.laterStart(wanted.program.time_zone)} input=${{ type: "datetime-local" }}
        value=${from} set=${set} />
      <button disabled=${basis.text !== text.value} onClick=${() => postpone(from)}>${words.editor.postpone}</button></div>
    <p role="alert" dir="auto">${laterProblem.value}</p>`;
}

/** @param {{ basis: Checked, wanted: Version }} props */
function Actions({ basis, wanted }) {
  const isCurrent = basis.text === text.value;
  const apply = overview.value.approval_required ? words.editor.propose : words.editor.apply;
  /** @param {{ currentTarget: HTMLInputElement }} event */
  const toggle = ({ currentTarget }) => {
    isImmediate.value = currentTarget.checked;
  };
  const losses = lossesOf(basis).map(({ message }) => message);
  const isAccepted = (/** @type {string} */ loss) => accepted.value.includes(loss);
  /** @param {string} loss */
  const box = (loss) => {
    const flip = () => {
      accepted.value = isAccepted(loss) ? accepted.value.filter((other) => other !== loss) : [...accepted.value, loss];
    };
    return html`<label class="check"><input type="checkbox" checked=${isAccepted(loss)} onChange=${flip} />${words.editor.accept(loss)}</label>`;
  };
  const isRefused = wanted.effect.refused || (mustBeImmediate(basis) && !isImmediate.value) || !losses.every(isAccepted);
  return html`<${Begun} basis=${basis} wanted=${wanted} />
    <label class="check"><input type="checkbox" checked=${isImmediate.value} onChange=${toggle} />${words.editor.atOnce}</label>
    ${losses.map(box)}
    <div class="buttons">
      <button disabled=${!isCurrent || !basis.shadow}
        onClick=${() => basis.shadow && put(words.editor.shadow, basis, basis.shadow)}>${words.editor.shadow}</button>
      <button class="make" disabled=${!isCurrent || isRefused} onClick=${() => put(apply, basis, wanted)}>${apply}</button></div>
    ${!basis.shadow && basis.version > 0 && html`<p>${words.editor.needsNewRule}</p>`}`;
}

function Effects() {
  const basis = checked.value;
  const wanted = basis?.wanted;
  const changes = wanted && wanted.differences.length > 0;
  return html`<section aria-labelledby="effects"><h2 id="effects">${words.editor.effects}</h2>
    <div id="remarks" aria-live="polite">${basis && html`<${Remarks} error=${basis.error} warnings=${remarksOf(basis)} />`}
      ${wanted && !changes && html`<p>${words.editor.unchanged}</p>`}</div>
    ${wayBack.value?.text === text.value && wayBack.value.notes.map((note) => html`<p class="notice" dir="auto">${note}</p>`)}
    ${changes && html`<${EffectTable} effect=${wanted.effect} />`}
    ${changes && html`<${Wide} of="effects"><${Differences} lines=${wanted.differences} /><//>`}
    ${changes && overview.value.allows_changes && html`<${Actions} basis=${basis} wanted=${wanted} />`}
  </section>`;
}

function Shadow() {
  const { counts, problem: failure } = shadow.value;
  const rows = counts?.rules.map(({ rule, evaluated, would_deny: denials, would_grant: granted }) => {
    const reasons = denials.filter((one) => one.count > 0);
    const why = reasons.map((one) => `${textOf(words.denialInShort, one.reason)}: ${number(one.count)}`).join(", ");
    return html`<tr><th scope="row">${rule}</th><td>${number(evaluated)}</td>
      <td>${number(reasons.reduce((all, one) => all + one.count, 0))} <small>${why}</small></td><td>${number(granted)}</td></tr>`;
  });
  const { rule, evaluated, wouldDeny, wouldGrant } = words.editor;
  const isPartial = counts && counts.shards_counted < counts.shards_total;
  return html`<section aria-labelledby="shadow">
    <div class="title"><h2 id="shadow">${words.editor.inShadow}</h2><p></p>
      ${hasShadowRules() && html`<button onClick=${count}>${words.desk.reload}</button>`}</div>
    <p>${hasShadowRules() ? `${words.editor.shadowHint} ${words.editor.enforceHint}` : words.editor.noShadow}</p>
    <p role="alert" dir="auto">${failure || (isPartial ? words.someShards(`${counts.shards_counted} / ${counts.shards_total}`) : "")}</p>
    ${
      rows &&
      html`<${Wide} of="shadow"><table>
        <thead><tr>${[rule, evaluated, wouldDeny, wouldGrant].map((name) => html`<th scope="col">${name}</th>`)}</tr></thead>
        <tbody>${rows}</tbody></table><//>`
    }
  </section>`;
}

export function Rules() {
  const basis = checked.value;
  const save = () => download(`${basis?.wanted?.program.id ?? (chosen.value || "program")}.yaml`, "application/yaml", text.value);
  return html`<section class="source" aria-labelledby="source">
      <div class="title"><h2 id="source">${words.editor.title}</h2><p class="soft">${words.editor.hint}</p></div>
      <div class="fields"><${ProgramField} changed=${open} />
        <label class="file">${words.editor.open}<input class="unseen" type="file" accept=".yaml,.yml" onChange=${openFile} /></label>
        <button onClick=${save}>${words.editor.save}</button>
        <button disabled=${!drafts.has(chosen.value)} onClick=${revert}>${words.editor.revert}</button>
        <button disabled=${(programOf()?.version ?? 0) < 2} onClick=${goBack}>${words.editor.previous}</button></div>
      <${ProgramProblem} /><p role="alert" dir="auto">${problem.value}</p>
      <${Editor} text=${text.value} error=${basis?.error ?? null} warnings=${basis ? remarksOf(basis) : []} set=${edit} />
    </section>
    <${Effects} /><${Examples} program=${basis?.wanted?.program ?? null} /><${Shadow} />
    <section aria-labelledby="approval"><h2 id="approval">${words.editor.approval}</h2><${PendingChanges} /></section>`;
}
