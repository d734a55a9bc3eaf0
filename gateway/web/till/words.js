// The texts of the till, in the language that it has chosen when the page was opened.

import { onSale, siteFrom, UNREAD } from "./books.js";
import * as journal from "./journal.js";
import { choose, compile, offeredBy } from "./language.js";

const fetchJson = async (path) => (await fetch(path)).json();

/** The program on sale. Before the till is registered, the gateway describes its default program. */
async function program() {
  const [site, choice] = [siteFrom(await journal.fact("site")), await journal.fact("choice")];
  return site ? onSale({ ...UNREAD, site, choice }).program : fetchJson("/program.json");
}

/**
 * The languages that the clerk can choose. Null: Korean and English.
 * @type {string[] | null}
 */
export const offered = offeredBy(await program().catch(() => ({})));

const wanted = [localStorage.getItem("language"), navigator.language, ...navigator.languages].filter(Boolean);
export const { language, file, locale } = choose(offered, wanted);

/** @type {Record<string, any>} */
export const words = compile(await fetchJson(`/languages/${file}.json`), new Intl.PluralRules(file));

/** Why a call has failed; null: there was no answer. */
export const explain = (reason) => (reason === null ? words.noAnswer : (words.refusals[reason] ?? words.refused(reason)));

/** @param {string} tag */
export function switchLanguage(tag) {
  localStorage.setItem("language", tag);
  location.reload();
}
