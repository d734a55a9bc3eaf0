// Invented sales, decided side by side by the program in force and by the text in the editor. Nothing is recorded.

import { call } from "./calls.js";
import { reasonText } from "./denials.js";
import { Field, newestOnly } from "./fields.js";
import { html } from "./format.js";
import { signal } from "./libraries.js";
import { classOptions, linesText, listsLimits, localNow, moment, nameOf, productOf, productsOf } from "./programs.js";
import { readQuantity } from "./quantity.js";
import { words } from "./words.js";

/** @typedef {import("./programs.js").Program} Program */
/** @typedef {import("./programs.js").Line} Line */
/** @typedef {Line & { at: string }} Sale */
/** @typedef {Sale & Record<"class" | "members" | "birth_year" | "id_digit" | "site_type" | "site" | "exception", string>} Values */
/** @typedef {Values & { basket: Line[], bought: Sale[] }} Example `basket` has the further lines of the sale */

/**
 * `remaining` is that before the sale, and `reason` is empty if it would be granted.
 * @typedef {Record<"reason" | "detail" | "clause" | "rule", string> & { remaining: string | null, next_ms: number | null }} Decision
 */

/** @typedef {Decision | { problem: string } | null} Outcome null: there is no such program yet */
/** @typedef {{ in_force: Outcome, edited: Outcome }} Pair */

/** As many as `quorate console` takes. */
const EXAMPLES_MAX = 20;
const BOUGHT_MAX = 50;
const LINES_MAX = 6;
/** The most that a product can have. The program's own are checked with the example. */
const DECIMALS_MAX = 3;
/** Schemes whose IDs have a year of birth. */
const WITH_BIRTH_YEAR = "KR-RRN";

/** @type {import("./fields.js").Signal<Example[]>} */
const examples = signal([]);
/** @type {import("./fields.js").Signal<{ pairs: Pair[], problem: string }>} */
const decided = signal({ pairs: [], problem: "" });

/** The newest valid text, and its program. */
let basis = /** @type {{ text: string, program: Program, hasOwnSites: boolean } | null} */ (null);

/** The id of the program that the examples were made for. */
let lastProgram = "";

const show = newestOnly((/** @type {Pair[] | null} */ pairs, problem) => {
  decided.value = { pairs: pairs ?? [], problem };
});

/** @param {Program} program */
const firstExample = (program) => ({
  at: localNow(program),
  product: "",
  quantity: "1",
  class: program.classes[0] ?? "other",
  members: "1",
  birth_year: "1985",
  id_digit: "0",
  site_type: "01",
  site: "own",
  exception: "",
  basket: [],
  bought: [],
});

/** @param {Example[]} list */
function decide(list) {
  /** @type {<T extends Line>(sale: T) => T} */
  const read = (sale) => ({ ...sale, quantity: readQuantity(sale.quantity, DECIMALS_MAX) ?? sale.quantity });
  examples.value = list;
  const asked = list.map((example) => ({ ...read(example), basket: example.basket.map(read), bought: example.bought.map(read) }));
  show(basis && call("try-program", { text: basis.text, examples: asked }));
}

/**
 * Decides the examples by another text. They stay as long as the program does.
 * @param {typeof basis} valid null: the text has an error
 */
export function tryOn(valid) {
  const isOther = valid && valid.program.id !== lastProgram;
  [basis, lastProgram] = [valid, valid?.program.id ?? lastProgram];
  decide(isOther ? [firstExample(valid.program)] : examples.value);
}

/** @type {(program: Program, line: Line, change: (changes: Partial<Line>) => void) => unknown} */
function lineFields(program, line, change) {
  const products = productsOf(program).map(({ id, name }) => [id, name]);
  const { id, unit } = productOf(program, line.product);
  /** @type {(name: keyof Line, look: object, value?: string) => unknown} */
  const field = (name, look, value = line[name]) =>
    html`<${Field} ...${look} value=${value} set=${(/** @type {string} */ typed) => change({ [name]: typed })} />`;
  return [
    products.length > 1 && field("product", { label: words.example.product, options: products }, id),
    field("quantity", { label: `${words.example.quantity} ${unit && `(${unit})`}`, input: { inputmode: "decimal", dir: "ltr" } }),
  ];
}

/** @type {(program: Program, sale: Sale, change: (changes: Partial<Sale>) => void) => unknown} */
const saleFields = (program, sale, change) => [
  html`<${Field} label=${words.time} input=${{ type: "datetime-local", max: "9999-12-31T23:59" }} value=${sale.at}
    set=${(/** @type {string} */ at) => change({ at })} />`,
  lineFields(program, sale, change),
];

/**
 * The further lines of the sale, and a button that adds one.
 * @type {(program: Program, example: Example, change: (changes: Partial<Example>) => void) => unknown}
 */
function basketFields(program, example, change) {
  const { basket } = example;
  const used = [example, ...basket].map(({ product }) => productOf(program, product).id);
  const unused = productsOf(program).find(({ id }) => !used.includes(id));
  const rows = basket.map(
    (line, place) => html`<div class="fields" role="group" aria-label=${`${words.example.product} ${place + 2}`}>
      ${lineFields(program, line, (changes) => change({ basket: basket.with(place, { ...line, ...changes }) }))}
      <button onClick=${() => change({ basket: basket.toSpliced(place, 1) })}>${words.remove}</button></div>`,
  );
  if (!unused || used.length >= LINES_MAX || !listsLimits(program)) return rows;
  const add = () => change({ basket: [...basket, { product: unused.id, quantity: "1" }] });
  return [rows, html`<button onClick=${add}>${words.example.addProduct}</button>`];
}

/** @type {(program: Program, example: Example, change: (changes: Partial<Example>) => void) => unknown} */
function holderFields(program, example, change) {
  /** @type {(name: keyof Values, look: object) => unknown} */
  const field = (name, look) =>
    html`<${Field} ...${look} value=${example[name]} set=${(/** @type {string} */ typed) => change({ [name]: typed })} />`;
  const hasRegister = listsLimits(program) || basis?.hasOwnSites;
  const hasTypes = basis?.hasOwnSites || program.rules.some((rule) => rule.site_types.length > 0);
  const sites = Object.entries({ own: words.example.ownShop, other: words.example.otherShop });
  const grounds = [["", "–"], ...program.exceptions.map(({ ground }) => [ground, nameOf(program, "grounds", ground)])];
  return [
    hasRegister && field("class", { label: words.desk.class, options: classOptions(program) }),
    hasRegister && field("members", { label: words.desk.members, input: { type: "number", min: 1, max: 999 } }),
    program.id_schemes[0] === WITH_BIRTH_YEAR &&
      field("birth_year", { label: words.example.birthYear, input: { type: "number" } }),
    field("id_digit", { label: words.example.idDigit, options: [..."0123456789"].map((digit) => [digit, digit]) }),
    hasTypes && field("site_type", { label: words.example.siteType }),
    basis?.hasOwnSites && field("site", { label: words.example.shop, options: sites }),
    grounds.length > 1 && field("exception", { label: words.example.exception, options: grounds }),
  ];
}

/** @param {{ program: Program, title: string, product: string, outcome: Outcome | undefined }} props */
function Side({ program, title, product, outcome }) {
  if (!outcome) return html`<div class="side"><h4>${title}</h4><p>–</p></div>`;
  if ("problem" in outcome) return html`<div class="side warn"><h4>${title}</h4><p lang="en">${outcome.problem}</p></div>`;
  const { reason, clause, rule, remaining, next_ms: next } = outcome;
  const left = remaining !== null && linesText(program, [{ product, quantity: remaining }]);
  return html`<div class="side ${reason ? "alarm" : "fine"}"><h4>${title} ${rule && html`<small>${words.desk.rule(rule)}</small>`}</h4>
    <strong>${reason ? words.example.denied : words.example.granted}</strong>
    ${reason && html`<p>${reasonText(outcome)}</p>`}
    ${left && html`<p>${words.example.leftBefore(left)}</p>`}
    ${next !== null && html`<p>${words.desk.nextSale(moment(program, next))}</p>`}
    <p class="soft" lang="en">${clause}</p></div>`;
}

/** @param {{ program: Program, example: Example, at: number }} props */
function Card({ program, example, at }) {
  /** @param {Partial<Example>} changes */
  const change = (changes) => decide(examples.value.with(at, { ...examples.value[at], ...changes }));
  const { bought, at: time, product, quantity: asked } = example;
  const earlier = bought.map(
    (sale, place) => html`<div class="fields" role="group" aria-label=${`${words.example.earlier} ${place + 1}`}>
      ${saleFields(program, sale, (changes) => change({ bought: bought.with(place, { ...sale, ...changes }) }))}
      <button onClick=${() => change({ bought: bought.toSpliced(place, 1) })}>${words.remove}</button></div>`,
  );
  const pair = decided.value.pairs.at(at);
  const side = { program, product };
  return html`<li class="example"><div>
      <h3>${words.example.numbered(at + 1)}</h3>
      <div class="fields">${holderFields(program, example, change)}</div>
      <div class="fields" role="group" aria-label=${words.example.sale}>${saleFields(program, example, change)}</div>
      ${basketFields(program, example, change)}
      ${earlier.length > 0 && html`<h4>${words.example.earlier}</h4>`}${earlier}
      <button disabled=${bought.length >= BOUGHT_MAX}
        onClick=${() => change({ bought: [...bought, { at: time, product, quantity: asked }] })}>${words.example.addEarlier}</button>
      ${examples.value.length > 1 && html`<button onClick=${() => decide(examples.value.toSpliced(at, 1))}>${words.example.remove}</button>`}
    </div>
    <div class="sides" aria-live="polite"><${Side} ...${side} title=${words.example.inForce} outcome=${pair?.in_force} />
      <${Side} ...${side} title=${words.example.edited} outcome=${pair?.edited} /></div>
  </li>`;
}

/** @param {{ program: Program | null }} props null while the text has an error */
export function Examples({ program }) {
  const list = examples.value;
  const add = () => decide([...list, ...list.slice(-1)]);
  return html`<section class="wide" aria-labelledby="examples">
    <div class="title"><h2 id="examples">${words.example.title}</h2><p class="soft">${words.example.hint}</p>
      <button disabled=${!program || list.length >= EXAMPLES_MAX} onClick=${add}>${words.example.add}</button></div>
    <p role="alert" dir="auto">${decided.value.problem}</p>
    ${!program && html`<p>${words.example.needsValidText}</p>`}
    <ul class="rows">${program && list.map((example, at) => html`<${Card} program=${program} example=${example} at=${at} />`)}</ul>
  </section>`;
}
