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

/** @type {Record<string, any>} */
export const words = compile(await fetchJson(`/languages/${file}.json`), plurals);

/** Why a call has failed; null: there was no answer. */
export function explain(reason) {
  if (reason === "OVERLOADED") return words.busy;
  return reason === null ? words.noAnswer : (words.refusals[reason] ?? words.refused(reason));
}

/** @param {string} tag */
export function switchLanguage(tag) {
  localStorage.setItem("language", tag);
  location.reload();
}
