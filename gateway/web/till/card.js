// The QR codes of ration cards, read as docs/terminals/cards.md says. Only a gateway can read the ID in one.

export const CARD = "CARD";

const PREFIX = "QRT1";
const CONTEXT = "quorate-card-v1";
const BASE32 = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const KEY_ID_BYTES = 4;
const ENCRYPTED_ID_BYTES = 53;
const SIGNATURE_BYTES = 64;
const NO_DIGIT = 255;
/** The prefix and 200 bytes. */
const CHARACTERS_MAX = 324;

/**
 * @typedef {object} Card
 * @property {string} program
 * @property {string} holderClass As it was when the card was printed, like `members`.
 * @property {number} members
 * @property {number} serial
 * @property {number | null} idDigit
 * @property {Uint8Array<ArrayBuffer>} bytes
 */

/**
 * Base32 without padding. Null: no bytes have this text.
 * @param {string} text
 */
function decode(text) {
  if (!/^[A-Z2-7]*$/.test(text)) return null;
  const bits = [...text].map((letter) => BASE32.indexOf(letter).toString(2).padStart(5, "0")).join("");
  const rest = bits.slice(bits.length - (bits.length % 8));
  if (rest.length >= 5 || rest.includes("1")) return null;
  return Uint8Array.from(bits.match(/.{8}/g) ?? [], (byte) => Number.parseInt(byte, 2));
}

/**
 * The card that a normalized text is. Its signature is not checked.
 * @param {string} text
 * @returns {Card | null}
 */
export function readCard(text) {
  const bytes = text.startsWith(PREFIX) && text.length <= CHARACTERS_MAX && decode(text.slice(PREFIX.length));
  if (!bytes) return null;
  const classAt = KEY_ID_BYTES + 1 + bytes[KEY_ID_BYTES];
  const membersAt = classAt + 1 + bytes[classAt];
  if (bytes.length !== membersAt + 7 + ENCRYPTED_ID_BYTES + SIGNATURE_BYTES) return null;
  const [program, holderClass] = [KEY_ID_BYTES, classAt].map((at) =>
    String.fromCharCode(...bytes.subarray(at + 1, at + 1 + bytes[at])),
  );
  const numbers = new DataView(bytes.buffer, membersAt);
  const digit = numbers.getUint8(6);
  if (digit > 9 && digit !== NO_DIGIT) return null;
  const idDigit = digit === NO_DIGIT ? null : digit;
  return { program, holderClass, members: numbers.getUint16(0), serial: numbers.getUint32(2), idDigit, bytes };
}

/**
 * Whether more characters can make a card of a normalized text.
 * @param {string} text
 */
export const beginsCard = (text) =>
  PREFIX.startsWith(text) || (/^QRT1[A-Z2-7]*$/.test(text) && text.length < CHARACTERS_MAX && !readCard(text));

/**
 * Where the last card in any text begins; -1: nowhere.
 * @param {string} text
 */
export const lastCardAt = (text) => [...text.matchAll(/QRT1/gi)].at(-1)?.index ?? -1;

/**
 * Whether one of the gateways' keys has signed the card.
 * @param {Card} card
 * @param {Uint8Array<ArrayBuffer>[]} keys
 */
export async function isGenuine({ bytes }, keys) {
  const signed = Uint8Array.from([...new TextEncoder().encode(CONTEXT), ...bytes.subarray(0, -SIGNATURE_BYTES)]);
  for (const raw of keys.filter((key) => bytes.subarray(0, KEY_ID_BYTES).every((byte, at) => byte === key[at]))) {
    const key = await crypto.subtle.importKey("raw", raw, "Ed25519", false, ["verify"]);
    if (await crypto.subtle.verify("Ed25519", key, bytes.subarray(-SIGNATURE_BYTES), signed)) return true;
  }
  return false;
}
