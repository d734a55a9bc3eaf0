// Chooses the language of the page, and turns the texts of a language's file into words. Pure.

/** @import { Program } from "./types.js" */

/** The files in `languages`. The first stands in for any other language. */
export const SHIPPED = ["en", "ko", "es", "ar"];

const KOREAN_ZONES = ["Asia/Seoul", "ROK"];

/** @param {string} tag */
const primary = (tag) => tag.toLowerCase().split("-")[0];

/**
 * The languages of a program's pages, the default first. Null: it has Korea's pages, in Korean and English.
 * The gateway's `has_korean_pages` decides likewise.
 * @param {Partial<Pick<Program, "extended" | "languages" | "timeZone">>} program
 */
export function offeredBy({ extended, languages = [], timeZone = KOREAN_ZONES[0] }) {
  if (!extended && KOREAN_ZONES.includes(timeZone)) return null;
  return languages.length > 0 ? languages.map((names) => names.language) : SHIPPED;
}

/**
 * @param {string[] | null} offered
 * @param {string[]} wanted the clerk's choice, if there is one, and then the browser's languages
 * @returns {{ language: string, file: string, locale: string }} the language of the operator's names, that of the till's own
 *   texts, and how numbers and dates are written
 */
export function choose(offered, wanted) {
  if (!offered) {
    const language = wanted[0]?.startsWith("en") ? "en" : "ko";
    return { language, file: language, locale: language };
  }
  /** @param {string} tag */
  const match = (tag) =>
    offered.find((it) => it.toLowerCase() === tag.toLowerCase()) ?? offered.find((it) => primary(it) === primary(tag));
  const language = wanted.map(match).find(Boolean) ?? offered[0];
  const file = SHIPPED.includes(primary(language)) ? primary(language) : SHIPPED[0];
  // Mexico writes a point where Spain writes a comma.
  const locale = [language, ...wanted].find((tag) => tag.includes("-") && primary(tag) === file) ?? file;
  return { language, file, locale };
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
