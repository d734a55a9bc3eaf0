// Chooses the language of the page, and turns the texts of a language's file into words. Pure.

/** @import { Program } from "./types.js" */

/**
 * A language in which the gateway has texts. The first of its list is English, which stands in for any other language.
 * @typedef {object} Known
 * @property {string} tag
 * @property {string} name what it calls itself; empty if its file does not say
 * @property {boolean} isAdded whether the operator has a file for it
 */

const KOREAN_ZONES = ["Asia/Seoul", "ROK"];

/** @param {string} tag */
const primary = (tag) => tag.toLowerCase().split("-")[0];

/**
 * The one of `tags` that is `tag`; or else its language alone, or that of another region.
 * @param {string[]} tags
 * @param {string} tag
 */
const match = (tags, tag) =>
  tags.find((it) => it.toLowerCase() === tag.toLowerCase()) ??
  tags.find((it) => it.toLowerCase() === primary(tag)) ??
  tags.find((it) => primary(it) === primary(tag));

/**
 * @param {Partial<Pick<Program, "extended" | "languages" | "timeZone">>} program
 * @param {Known[]} known
 * @param {string[]} wanted the clerk's choice, if there is one, and then the browser's languages
 * @returns {{ language: string, file: string, locale: string, offered: string[] }} the language of the operator's names, that of
 *   the till's own texts, how numbers and dates are written, and the languages that the clerk can choose, the default first
 */
export function choose({ extended, languages = [], timeZone = KOREAN_ZONES[0] }, known, wanted) {
  const files = known.map((it) => it.tag);
  // The gateway's `has_korean_pages` decides likewise.
  if (!extended && KOREAN_ZONES.includes(timeZone)) {
    const offered = [...new Set(["ko", "en", ...known.filter((it) => it.isAdded).map((it) => it.tag)])];
    // Only the first wish counts: almost every browser lists English further down.
    const language = match(offered, wanted[0] ?? "") ?? offered[0];
    return { language, file: language, locale: language, offered };
  }
  const offered = languages.length > 0 ? languages.map((names) => names.language) : files;
  const language = wanted.map((tag) => match(offered, tag)).find(Boolean) ?? offered[0];
  const file = match(files, language) ?? files[0];
  // Mexico writes a point where Spain writes a comma.
  const locale = [language, ...wanted].find((tag) => tag.includes("-") && primary(tag) === primary(file)) ?? file;
  return { language, file, locale, offered };
}

/**
 * What a language calls itself. Its file is asked first, because browsers lack the names of many languages.
 * @param {Known[]} known
 * @param {string} tag
 */
export function nameOf(known, tag) {
  const file = match(
    known.map((it) => it.tag),
    tag,
  );
  try {
    return known.find((it) => it.tag === file)?.name || new Intl.DisplayNames(tag, { type: "language" }).of(tag);
  } catch {
    return tag;
  }
}

/**
 * A text with gaps such as `{0}` becomes a function that fills them. So does a table of plural forms, which has the key `other`.
 * @param {any} texts
 * @param {Intl.PluralRules} plurals
 * @returns {any}
 */
export function compile(texts, plurals) {
  /** @type {(text: string, values: unknown[]) => string} */
  const fill = (text, values) => text.replace(/\{(\d)\}/g, (_, at) => String(values[at]));
  if (typeof texts === "string")
    return /\{\d\}/.test(texts) ? (/** @type {unknown[]} */ ...values) => fill(texts, values) : texts;
  if (Array.isArray(texts)) return texts;
  if ("other" in texts) {
    return (/** @type {unknown[]} */ ...values) => fill(texts[plurals.select(Number(values[0]))] ?? texts.other, values);
  }
  return Object.fromEntries(Object.entries(texts).map(([name, inner]) => [name, compile(inner, plurals)]));
}
