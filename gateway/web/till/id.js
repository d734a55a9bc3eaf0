// National IDs as a clerk types them. Their scheme is that of the first whole number. The gateway checks them again.

/** How many characters the numbers of each scheme have, and what they can begin with. */
const shapes = {
  "TW-NID": { length: 10, begins: /^([A-Z]\d*)?$/ },
  "KR-RRN": { length: 13, begins: /^\d*$/ },
  VOUCHER: { length: 20, begins: /^[A-Z\d]*$/ },
};

/** Whether a number can begin with this clean text. */
export const isBeginning = (text, schemes) => schemes.some((scheme) => shapes[scheme].begins.test(text));

export const hasLetters = (schemes) => isBeginning("A", schemes);

/** Without hyphens, and without letters if no number has them. */
export const clean = (text, schemes) => text.toUpperCase().replace(hasLetters(schemes) ? /[^A-Z\d]/g : /\D/g, "");

/** The whole number with which a clean text begins, and its scheme. Null: there is none yet. */
export function whole(text, schemes) {
  for (const [scheme, { length, begins }] of Object.entries(shapes)) {
    const number = text.slice(0, length);
    if (schemes.includes(scheme) && number.length === length && begins.test(number)) return { scheme, number };
  }
  return null;
}

/** The whole number with which any text ends, and its scheme. Undefined: there is none. */
export function idAtEnd(text, schemes) {
  const plain = text.trim().toUpperCase().replaceAll("-", "");
  return schemes.map((scheme) => whole(plain.slice(-shapes[scheme].length), [scheme])).find(Boolean);
}

/** With dots for its last six characters. */
export const hidden = (number) => number.slice(0, -6) + "•".repeat(6);

/** With hyphens, as on the card. */
export function printed(text, schemes) {
  if (schemes.includes("KR-RRN") && /^\d*$/.test(text)) return text.replace(/^(\d{6})(\d)/, "$1-$2");
  return schemes.includes("VOUCHER") ? text.replace(/(.{5})(?=.)/g, "$1-") : text;
}

const centuries = [1800, 1900, 1900, 2000, 2000, 1900, 1900, 2000, 2000, 1800];

/**
 * How the till names a customer: by the month of birth, or by the last characters if the number has no date.
 * @returns {{ year: number, month: number } | { ending: string } | null} null: there is no such date
 */
export function nameOf({ scheme, number }, nowMs) {
  if (scheme !== "KR-RRN") return { ending: number.slice(-3) };
  const [year, month, day] = [0, 2, 4].map((at) => Number(number.slice(at, at + 2)));
  const born = new Date(0);
  born.setUTCFullYear(centuries[Number(number[6])] + year, month - 1, day);
  const exists = born.getUTCMonth() === month - 1 && born.getUTCDate() === day && born.getTime() < nowMs;
  return exists ? { year: born.getUTCFullYear(), month } : null;
}
