// The texts of the till, in the language that it has chosen when the page was opened.

import { onSale, siteFrom, UNREAD } from "./books.js";
import * as journal from "./journal.js";
import { choose, compile, nameOf } from "./language.js";

const fetchJson = async (path) => (await fetch(path)).json();

/** The program on sale. Before the till is registered, the gateway describes its default program. */
async function program() {
  const [site, choice] = [siteFrom(await journal.fact("site")), await journal.fact("choice")];
  return site ? onSale({ ...UNREAD, site, choice }).program : fetchJson("/program.json");
}

const [onOffer, known] = await Promise.all([program().catch(() => ({})), fetchJson("/languages.json")]);
const wanted = [localStorage.getItem("language"), navigator.language, ...navigator.languages].filter(Boolean);
const chosen = choose(onOffer, known, wanted);
export const { language, file, offered } = chosen;

// A browser may know a language without its calendar: Chromium calls April "M04" in Sinhala.
const hasMonths = !/^M\d\d$/.test(new Intl.DateTimeFormat(chosen.locale, { month: "long" }).format(0));

/** How numbers and dates are written. */
export const locale = hasMonths ? chosen.locale : "en-GB";

/**
 * What a language calls itself.
 * @param {string} tag
 */
export const ownName = (tag) => nameOf(known, tag);

export const plurals = new Intl.PluralRules(file);

const textsOf = (tag) => fetchJson(`/languages/${tag}.json`);
const usedBefore = (localStorage.getItem("usedLanguages") ?? "").split(",").filter((tag) => known.some((it) => it.tag === tag));

/** The language files that this till has used. It keeps only these for an outage. */
export const usedFiles = [...new Set([...usedBefore, file])];

/**
 * If the browser or the program asks for a new language during an outage, one that is stored stands in.
 * @type {Record<string, any>}
 */
export const words = compile(await textsOf(file).catch(() => Promise.any(usedBefore.map(textsOf))), plurals);
try {
  localStorage.setItem("usedLanguages", usedFiles.join());
} catch {
  // The till must also open on a full disk.
}

/** Why a call has failed; null: there was no answer. */
export function explain(reason) {
  if (reason === "OVERLOADED") return words.busy;
  return reason === null ? words.noAnswer : (words.refusals[reason] ?? words.refused(reason));
}

/**
 * Fails if the language is not stored and the gateway does not answer.
 * @param {string} tag
 */
export async function switchLanguage(tag) {
  await textsOf(choose(onOffer, known, [tag]).file);
  localStorage.setItem("language", tag);
  location.reload();
}
