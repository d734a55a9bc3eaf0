// Waiting slips as a file, for another machine of the site to hand in: another till, or `quorate terminal hand-in --file`.
// Only a gateway can read the IDs in it. If undoings or settlements wait that no slip can say, it also has `corrections`.

import { timestamp, unixMs } from "./slip.js";

const toBase64 = (bytes) => btoa(String.fromCharCode(...bytes));
const fromBase64 = (text) => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
const toText = (time) => new Date(unixMs(time)).toISOString();
const fromText = (text) => timestamp(Date.parse(text));

const withSealed = ({ sealedCitizen: id, ...rest }, convert) => ({ ...rest, sealedCitizen: { ...id, sealed: convert(id.sealed) } });

/** The slips as JSON of the contract, without what only the till notes on them. */
export function write(slips, corrections = []) {
  const messages = slips.map(({ clockAheadMs, rejection, ...slip }) => ({
    ...slip,
    soldAt: toText(slip.soldAt),
    answeredAt: slip.answeredAt && toText(slip.answeredAt),
    sealedCitizen: toBase64(slip.sealedCitizen),
    signature: toBase64(slip.signature),
  }));
  const further = corrections.map((it) => withSealed(it, toBase64));
  return JSON.stringify({ slips: messages, ...(further.length > 0 && { corrections: further }) });
}

/** The slips in such a file. */
export const read = (text) =>
  JSON.parse(text).slips.map((slip) => ({
    ...slip,
    soldAt: fromText(slip.soldAt),
    answeredAt: slip.answeredAt && fromText(slip.answeredAt),
    sealedCitizen: fromBase64(slip.sealedCitizen),
    signature: fromBase64(slip.signature),
  }));

/** The corrections in such a file. */
export const readCorrections = (text) => (JSON.parse(text).corrections ?? []).map((it) => withSealed(it, fromBase64));

/** Has the browser save a file. */
export function download(name, text) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([text], { type: "application/json" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60000);
}
