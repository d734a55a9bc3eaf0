// Times, goods and sales in the clerk's words, for all parts of the view.

import { linesOf, lookUp, onSale, productOf, todayMs } from "./books.js";
import { inZone } from "./clock.js";
import { html as untypedHtml } from "./libraries.js";
import { textOf } from "./quantity.js";
import { till } from "./store.js";
import { explain, language, locale, plurals, words } from "./words.js";

/** @import { Objection } from "./late.js" */
/** @import { Answer, Line, Name, Named, Problem, Product, Program, Sale } from "./types.js" */

/** The bundle has no types. */
export const html = /** @type {(strings: TemplateStringsArray, ...values: unknown[]) => unknown} */ (untypedHtml);

/** The program's, whatever this machine's is. */
export const timeZone = () => onSale(till.value.books).program.timeZone;

const days = inZone(locale, { month: "long", day: "numeric", weekday: "short", numberingSystem: "latn" });
const times = inZone("ko", { hour: "2-digit", minute: "2-digit", hour12: false });

/** @param {number} ms */
export const day = (ms) => days(ms, timeZone());

const dates = inZone(locale, { dateStyle: "medium", numberingSystem: "latn" });

/** @param {number} ms */
export const date = (ms) => dates(ms, timeZone());

/** @param {number} ms */
export const time = (ms) => times(ms, timeZone());

/**
 * A time, with its day unless that is today.
 * @param {number} ms
 */
export const moment = (ms) => (ms >= todayMs(till.value) ? time(ms) : `${day(ms)} ${time(ms)}`);

/** Cards, meters and the till's own counts have these digits in every language. */
export const decimalMark = new Intl.NumberFormat(locale, { numberingSystem: "latn" }).format(0.5).replace(/\d/g, "");

/** @param {Program} program */
const namesOf = (program) => program.languages?.find((names) => names.language === language);

/**
 * The operator's name for something, in the page's language. The program on sale is asked first.
 * @param {Named} kind
 * @param {string} id
 */
export function named(kind, id) {
  const { books } = till.value;
  const programs = books.site ? [onSale(books).program, ...books.site.programs] : [];
  return programs.map((program) => wordFor(namesOf(program)?.[kind] ?? {}, id)).find(Boolean);
}

/** @param {Program} program */
export const programName = (program) => namesOf(program)?.program || program.id;

/** @param {Product} product */
export const productName = ({ id, name }) => named("products", id) ?? (name || id);

/** @param {{ program: Program, product: Product }} goods */
export function goodsName({ program, product }) {
  const isPlain = productName(product) === program.id || till.value.books.site?.programs.length === 1;
  return isPlain ? productName(product) : `${productName(product)} (${programName(program)})`;
}

/**
 * @param {string | undefined} unit
 * @param {number} [count] the number before it, which chooses the plural form
 */
export const unitName = (unit, count = Number.NaN) =>
  unit ? (named("units", `${unit}.${plurals.select(count)}`) ?? named("units", unit) ?? unit) : "";

/**
 * An exact quantity with its unit. Without one, it counts pieces.
 * @param {string} text
 * @param {string | undefined} unit
 * @returns {string}
 */
export function amount(text, unit) {
  const number = text.replace(".", decimalMark);
  return unit ? `${number}\u00a0${unitName(unit, Number(text))}` : words.units(number);
}

/**
 * @param {number} steps
 * @param {Product} product
 */
export const measured = (steps, { decimals, unit }) => amount(textOf(steps, decimals), unit);

/**
 * The quantities of some lines. If there are several, each has the name of its product.
 * @param {Line[]} lines
 */
export function quantities(lines, withNames = lines.length > 1) {
  const parts = lines.map((line) => {
    const product = productOf(till.value.books, line.product);
    return `${withNames ? `${productName(product)} ` : ""}${amount(line.quantity, product.unit)}`;
  });
  return parts.join(" + ");
}

/** @param {Sale} sale */
export const soldQuantity = (sale) => quantities(linesOf(sale));

/**
 * Empty for a basket, whose quantities name its products.
 * @param {Sale} sale
 */
export const soldName = (sale) =>
  linesOf(sale).length > 1 ? "" : productName(lookUp(till.value.books, sale)?.product ?? { id: sale.product });

/** @param {string} id */
export const className = (id) => named("classes", id) ?? id;

/** @param {string} id the ground of a proxy or of an exception */
export const groundName = (id) => named("grounds", id) ?? wordFor(words.grounds, id) ?? id;

/** @param {Name | undefined} name */
export function customerName(name) {
  if (!name) return words.anotherTill;
  if ("year" in name) return words.born(name.year, name.month);
  return [name.holderClass && className(name.holderClass), name.ending && words.ending(name.ending)].filter(Boolean).join(" ");
}

/** @param {Sale} sale */
export function described(sale) {
  const name = customerName(sale.name);
  return name ? words.sale(name, soldQuantity(sale)) : soldQuantity(sale);
}

/**
 * Why a sale is denied.
 * @param {{ reason: number, detail?: number }} verdict
 * @returns {string}
 */
export function denialText({ reason, detail = 0 }) {
  const { notEntitled, cardBlocked, notOwnSite, usedUp, notToday, noVisitLeft } = words.ration;
  const ofDetail = [null, notEntitled, cardBlocked, notOwnSite][detail];
  return ofDetail ?? [null, usedUp, notToday, noVisitLeft][reason] ?? words.reasons[reason];
}

/**
 * Why the ledger has not granted a sale.
 * @param {Answer} answer
 */
export const refusalText = (answer) =>
  "verdict" in answer ? denialText(answer.verdict) : explain("reason" in answer ? answer.reason : null);

/** @param {Objection} objection */
export const objectionText = ({ answer, left }) =>
  words.late.answer(left ? words.late.onlyLeft(quantities([left])) : refusalText(answer));

/**
 * How receipts and the help desk name a sale.
 * @param {string} requestId
 */
export const reference = (requestId) => requestId.slice(0, 8).toUpperCase();

/**
 * @param {Sale} sale
 * @param {Problem} problem
 */
export function problemText(sale, { kind, reason, refusal, lines }) {
  const which = described(lines ? { ...sale, lines } : sale);
  const what = {
    notSettled: words.ration.notSettled(which),
    notRecorded: words.notRecorded(which),
    notConfirmed: `${which}: ${words.outcomes[6]}.`,
  };
  const why = reason ? explain(reason) : wordFor(words.whyNotUndone, refusal);
  // The ID that the clerk has entered may be the cause.
  const advice = sale.isForeign && why ? [] : [words.askOperator, words.receipt.reference(reference(sale.requestId))];
  return [wordFor(what, kind) ?? `${words.undoRefused}: ${which}.`, why, ...advice].filter(Boolean).join(" ");
}

/**
 * The word of a table for a key that the gateway has sent.
 * @param {object} table
 * @param {string | number | undefined} key
 */
export const wordFor = (table, key) =>
  Object.hasOwn(table, String(key)) ? /** @type {Record<string, string>} */ (table)[String(key)] : undefined;
