// The texts of the console, in the first of the browser's languages that it has. Otherwise they are English.

import { words as en } from "./words/en.js";
import { words as ko } from "./words/ko.js";

const languages = new Map(Object.entries({ en, ko }));

export const language = navigator.languages.map((tag) => tag.split("-")[0]).find((tag) => languages.has(tag)) ?? "en";

/** For numbers and times. Their digits are those of codes, dates and program files. */
export const locale = `${language}-u-nu-latn`;

export const words = languages.get(language) ?? en;
