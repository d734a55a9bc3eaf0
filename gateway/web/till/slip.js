// Slips: sales without a connection, encrypted and signed as docs/terminals/offline-sales.md describes.

import { CARD, readCard } from "./card.js";
import { Chacha20Poly1305, CipherSuite, DhkemX25519HkdfSha256, HkdfSha256 } from "./libraries.js";

const suite = new CipherSuite({
  kem: new DhkemX25519HkdfSha256(),
  kdf: new HkdfSha256(),
  aead: new Chacha20Poly1305(),
});
const text = new TextEncoder();
const uuid = (id) => Uint8Array.from(id.replaceAll("-", "").match(/../g), (byte) => Number.parseInt(byte, 16));

function join(parts) {
  const joined = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    joined.set(part, at);
    at += part.length;
  }
  return joined;
}

/**
 * Encrypts an ID or a card for the gateways. It can only be read together with the request id of its sale.
 * @param {{ id: string, publicKey: Uint8Array }} sealingKey
 * @param {{ scheme: string, number: string }} citizen
 * @param {string} requestId
 */
export async function seal(sealingKey, citizen, requestId) {
  const card = citizen.scheme === CARD && readCard(citizen.number);
  const id = new Uint8Array(card ? 224 : 96);
  const parts = [text.encode(citizen.scheme), card ? card.bytes : text.encode(citizen.number)];
  id.set(join(parts.flatMap((part) => [Uint8Array.of(part.length), part])));
  const sealed = await suite.seal(
    {
      recipientPublicKey: await suite.kem.deserializePublicKey(sealingKey.publicKey),
      info: join([text.encode("quorate-slip-citizen-v1"), uuid(requestId)]),
    },
    id,
  );
  id.fill(0);
  return { sealingKeyId: sealingKey.id, sealed: join([new Uint8Array(sealed.enc), new Uint8Array(sealed.ct)]) };
}

function number(bytes, write) {
  const view = new DataView(new ArrayBuffer(bytes));
  write(view);
  return new Uint8Array(view.buffer);
}

/** A time of the contract. */
export const timestamp = (ms) => ({ seconds: Math.floor(ms / 1000), nanos: (ms % 1000) * 1e6 });

export const unixMs = ({ seconds, nanos }) => seconds * 1000 + nanos / 1e6;

const instant = ({ seconds, nanos }) =>
  number(12, (view) => {
    view.setBigInt64(0, BigInt(seconds));
    view.setInt32(8, nanos);
  });

/** The bytes that the device signs: for each field its number, its length and its value. */
export function signedBytes(slip) {
  const fields = [
    text.encode(slip.siteCode),
    text.encode(slip.deviceId),
    number(8, (view) => view.setBigUint64(0, BigInt(slip.sequence))),
    text.encode(slip.requestId),
    text.encode(slip.program),
    text.encode(slip.product),
    number(4, (view) => view.setUint32(0, slip.quantity)),
    instant(slip.soldAt),
    text.encode(slip.proxyGround),
    text.encode(slip.sealingKeyId),
    slip.sealedCitizen,
  ];
  const numbered = fields.map((value, at) => [at + 1, value]);
  if (slip.answeredAt) numbered.push([13, instant(slip.answeredAt)]);
  for (const { product, quantity } of slip.lines ?? []) numbered.push([14, text.encode(`${product}\0${quantity}`)]);
  if (slip.exception) numbered.push([15, text.encode(slip.exception)]);
  const framed = numbered.flatMap(([id, value]) => {
    const head = number(5, (view) => {
      view.setUint8(0, id);
      view.setUint32(1, value.length);
    });
    return [head, value];
  });
  return join([text.encode("quorate-slip-v1"), ...framed]);
}

/**
 * Two bytes of a keyed hash of an ID: enough to know today's customers again in an outage, and too few to find an ID.
 * @param {{ scheme: string, number: string }} citizen
 */
export async function mark(key, { scheme, number }) {
  const hash = await crypto.subtle.sign("HMAC", key, text.encode(scheme + number));
  return new DataView(hash).getUint16(0);
}

/**
 * Names a customer's memory. A card has too many possible texts to try them all. A typed ID has not, so it gets three bytes,
 * which many IDs share.
 */
export async function tag(key, program, { scheme, number }) {
  const hash = await crypto.subtle.sign("HMAC", key, text.encode(`memory\0${program}\0${scheme}\0${number}`));
  const bytes = new Uint8Array(hash, 0, scheme === CARD ? 16 : 3);
  return `${program} ${Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
}

/** Signs with a key that never leaves the browser. */
export async function sign(privateKey, bytes) {
  return new Uint8Array(await crypto.subtle.sign("Ed25519", privateKey, bytes));
}

/** What the device signs to log in. */
export const loginBytes = (challenge) => join([text.encode("quorate-session-v1"), challenge]);
