// The line to the gateway: how long its round trip is, and how a request gets past connections that a break has left dead.

/** The round trip is the least of so many samples, because each also has the gateway's own time and any handshake. */
const SAMPLES = 5;
/** A connection with TLS takes two round trips, a login two, and the call one. One is spare. */
const ROUND_TRIPS_PER_CALL = 6;
/** A slower line makes no time limit longer. */
const ROUND_TRIP_MAX_MS = 2500;

/** After this time without an answer, a break may have gone unnoticed. */
const SILENCE_MS = 20_000;
/** A request has stalled after this time and so many round trips. A second one then still fits into a customer's time. */
const STALL_MS = 1000;
const STALL_ROUND_TRIPS = 2.5;
/** Browsers keep six connections to a host, and the stalled request has one of them. */
const IDLE_CONNECTIONS_MAX = 5;
/** Long enough for the browser to give each request a connection. */
const CLOSING_MS = 300;

/** The last page's round trip counts until this one has a sample: it may be opened during an outage. */
const storedMs = Number(localStorage.getItem("roundTripMs")) || 0;
/** @type {number[]} */
let samples = [];
/** By `performance.now()`. */
let answeredAt = -Infinity;

export const roundTripMs = () => Math.min(ROUND_TRIP_MAX_MS, ...(samples.length > 0 ? samples : [storedMs]));

/**
 * A time limit on this line.
 * @param {number} baseMs the limit on a line without delay
 */
export const limitMs = (baseMs) => baseMs + ROUND_TRIPS_PER_CALL * roundTripMs();

/**
 * Sends an idempotent request. If it stalls after a silence, a copy goes out on a new connection, and the first answer counts.
 * @param {string} url
 * @param {RequestInit} request
 * @param {boolean} mayRepeat
 * @returns {Promise<Response>}
 */
export function send(url, request, mayRepeat) {
  if (!mayRepeat || performance.now() - answeredAt < SILENCE_MS) return timed(url, request);
  const [first, second] = [new AbortController(), new AbortController()];
  for (const copy of [first, second]) request.signal?.addEventListener("abort", () => copy.abort(request.signal?.reason));
  return new Promise((resolve, reject) => {
    const repeat = async () => {
      await closeIdleConnections();
      const response = await timed(url, { ...request, signal: second.signal }).catch(() => null);
      if (!response) return;
      resolve(response);
      first.abort();
    };
    const timer = setTimeout(repeat, STALL_MS + STALL_ROUND_TRIPS * roundTripMs());
    const end = () => {
      clearTimeout(timer);
      if (!first.signal.aborted) second.abort();
    };
    timed(url, { ...request, signal: first.signal })
      .finally(end)
      .then(resolve, reject);
  });
}

/** @type {(url: string, request: RequestInit) => Promise<Response>} */
async function timed(url, request) {
  const sentAt = performance.now();
  const response = await fetch(url, request);
  // An error may come from a proxy at this end of the line.
  if (!response.ok) return response;
  answeredAt = performance.now();
  samples = [...samples, answeredAt - sentAt].slice(-SAMPLES);
  try {
    localStorage.setItem("roundTripMs", roundTripMs().toFixed());
  } catch {
    // A full disk must not lose the answer.
  }
  return response;
}

/** A page cannot close connections. But the browser closes one of HTTP/1.1 whose request is cancelled, and so does a gateway that cannot sell. */
export function closeIdleConnections() {
  const cancelled = () => fetch("/icon.svg", { method: "HEAD", cache: "no-store", signal: AbortSignal.timeout(CLOSING_MS) });
  return Promise.allSettled(Array.from({ length: IDLE_CONNECTIONS_MAX }, cancelled));
}
