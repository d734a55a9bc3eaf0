// The cluster's programs, the one that the operator has chosen, and what it calls its things.

import { call } from "./calls.js";
import { Field, problemOf } from "./fields.js";
import { html } from "./format.js";
import { signal } from "./libraries.js";
import { quantity } from "./quantity.js";
import { language, locale, words } from "./words.js";

/** @typedef {"products" | "classes" | "site_types" | "grounds" | "units" | "id_schemes"} Kind */
/** @typedef {{ id: string, name: string, unit: string, decimals?: number, weight: string }} Product */
/** @typedef {{ product: string, quantity: string }} Line */

/**
 * A `quorate.admin.v1.Program`.
 * @typedef {object} Program
 * @property {string} id
 * @property {number} version
 * @property {string} time_zone
 * @property {string} unit
 * @property {number} [decimals]
 * @property {string} icon
 * @property {string} cards
 * @property {Product[]} products
 * @property {string[]} classes
 * @property {string[]} id_schemes
 * @property {{ name: string }[]} id_scheme_definitions
 * @property {{ ground: string }[]} exceptions
 * @property {({ language: string, program: string } & Record<Kind, Record<string, string>>)[]} languages
 * @property {{ id: string, state: string, allow: unknown[], site_types: string[] }[]} rules
 */

/** @type {import("./fields.js").Signal<Program[] | null>} */
export const programs = signal(null);
/** @type {import("./fields.js").Signal<string>} */
export const chosen = signal("");
/** @type {import("./fields.js").Signal<string>} */
const problem = signal("");
/** @type {import("./fields.js").Signal<Program[]>} */
const removed = signal([]);
/**
 * Only statements outlive a program, so choosing a removed one leaves the choice of the other views as it is.
 * @type {import("./fields.js").Signal<string>}
 */
const chosenRemoved = signal("");

/** By how much the cluster's clock is ahead of this machine's, milliseconds. */
let clockAhead = 0;

export async function loadPrograms() {
  try {
    /** @type {{ programs: Program[], removed_programs: Program[], default_program: string, now_ms: number }} */
    const answer = await call("programs");
    const ids = answer.programs.map(({ id }) => id);
    clockAhead = answer.now_ms - Date.now();
    chosen.value = [chosen.value, answer.default_program].find((id) => ids.includes(id)) ?? ids[0] ?? "";
    [removed.value, programs.value, problem.value] = [answer.removed_programs, answer.programs, ""];
  } catch (error) {
    problem.value = problemOf(error);
  }
}

export const programOf = (id = chosen.value) => programs.value?.find((one) => one.id === id);

/** With the removed ones. */
export const allPrograms = () => [...(programs.value ?? []), ...removed.value];

/** The choice in a view that also offers removed programs. */
export const programOrRemoved = () =>
  removed.value.find(({ id }) => id === chosenRemoved.value) ?? programOf() ?? removed.value.at(-1);

/**
 * Whether it has a rule with a list `allow`. Only those read the register.
 * @param {Program} program
 */
export const listsLimits = (program) => program.rules.some((rule) => rule.allow.length > 0);

/** @param {Program} program */
const namesOf = (program) => program.languages.find((names) => names.language.split("-")[0] === language);

/**
 * What the program calls a thing in the operator's language.
 * @param {Program} program
 * @param {Kind} kind
 * @param {string} id
 */
export function nameOf(program, kind, id, usual = id) {
  const names = namesOf(program)?.[kind] ?? {};
  return Object.hasOwn(names, id) ? names[id] : usual;
}

/** @type {(program: Program, id: string) => string} */
export const className = (program, id) => nameOf(program, "classes", id, id === "other" ? words.desk.otherClass : id);

/** @type {(program: Program) => [string, string][]} */
export const classOptions = (program) => [...program.classes, "other"].map((id) => [id, className(program, id)]);

/**
 * The unit of a limit's amount: that of its products if they share one and have no weights, or else the program's.
 * @param {Program} program
 * @param {string[]} ids the limit's products; empty: all
 */
export function unitOf(program, ids) {
  const covered = productsOf(program).filter(({ id }) => ids.length === 0 || ids.includes(id));
  const isShared = covered.every(({ unit, weight }) => unit === covered[0].unit && Number(weight) === 1);
  return (isShared && covered[0]?.unit) || nameOf(program, "units", program.unit);
}

/**
 * With its defaults, and its names in the operator's language.
 * @param {Program} program
 * @param {string} id empty: the first
 */
export function productOf(program, id) {
  const product = id ? program.products.find((one) => one.id === id) : program.products[0];
  const own = product?.id ?? (id || program.id);
  return {
    id: own,
    name: nameOf(program, "products", own, product?.name || own),
    unit: nameOf(program, "units", product?.unit || program.unit),
    decimals: product?.decimals ?? program.decimals ?? 0,
    weight: product?.weight || "1",
  };
}

/** @param {Program} program */
export const productsOf = (program) =>
  (program.products.length > 0 ? program.products : [program]).map(({ id }) => productOf(program, id));

/**
 * @param {Program} program
 * @param {Line[]} lines
 */
export function linesText(program, lines) {
  const texts = lines.map((line) => {
    const { name, unit } = productOf(program, line.product);
    return `${name} ${quantity(line.quantity, unit)}`;
  });
  return texts.join(" + ");
}

/**
 * An instant in the program's time zone.
 * @param {Program} program
 * @param {string | number} at
 */
export const moment = (program, at) =>
  new Date(at).toLocaleString(locale, { dateStyle: "medium", timeStyle: "short", hourCycle: "h23", timeZone: program.time_zone });

/**
 * The cluster's present in the program's time zone, such as "2026-03-20T10:00".
 * @param {Pick<Program, "time_zone">} program
 */
export const localNow = (program) =>
  new Date(Date.now() + clockAhead).toLocaleString("sv", { timeZone: program.time_zone }).replace(" ", "T").slice(0, 16);

/**
 * @param {string} date such as "2026-03-20"
 * @param {Intl.DateTimeFormatOptions} options
 */
export const day = (date, options = { dateStyle: "medium" }) =>
  new Date(date).toLocaleDateString(locale, { ...options, timeZone: "UTC" });

/** @param {{ changed: () => void, withRemoved?: boolean }} props */
export function ProgramField({ changed, withRemoved }) {
  const options = (programs.value ?? []).map((program) => {
    const name = namesOf(program)?.program;
    return [program.id, `${program.icon} ${name ? `${name} (${program.id})` : program.id}`.trim()];
  });
  if (withRemoved) options.push(...removed.value.map(({ id }) => [id, words.removedProgram(id)]));
  /** @param {string} id */
  const set = (id) => {
    if (programOf(id)) [chosen.value, chosenRemoved.value] = [id, ""];
    else chosenRemoved.value = id;
    changed();
  };
  return html`<${Field} label=${words.program} options=${options} value=${withRemoved ? programOrRemoved()?.id : chosen.value} set=${set} />`;
}

/**
 * Says why there is no program to choose.
 * @param {{ withRemoved?: boolean }} props
 */
export function ProgramProblem({ withRemoved }) {
  const hasNone = programs.value?.length === 0 && !(withRemoved && removed.value.length > 0);
  return html`<p role="alert">${problem.value || (hasNone ? words.noProgram : "")}</p>`;
}
