// Keeps the files of the till, so that it opens without a connection. At the end, the gateway adds the digests of all files. If
// one changes, the browser installs this worker again, and fetches the files that differ.
//
// Invariant: a worker serves a complete copy of its own release, in which every file has its digest. During a rolling upgrade, any
// request may reach a gateway of another release. The last copy stays until the next one is complete.

/** By path: the first 8 bytes of the file's SHA-256, in hexadecimal. */
const digests = {};

/** Each request may reach another gateway. If all fail, the next installation goes on with the files that it has. */
const TRIES = 8;
const RETRY_MS = 100;
/** A page that is still loading has started by then. */
const START_MS = 3000;

/** The languages that this till has used. The page of release 1.0.0 names none, and gets all. */
const languages = new URLSearchParams(location.search).get("languages")?.split(",");

const isNeeded = (path) => !languages || !path.startsWith("/languages/") || languages.some((it) => path === `/languages/${it}.json`);

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

async function digestOf(response) {
  const digest = await crypto.subtle.digest("SHA-256", await response.clone().arrayBuffer());
  return new DataView(digest).getBigUint64(0).toString(16).padStart(16, "0");
}

const isRight = async (path, file) => Boolean(file?.ok) && (await digestOf(file)) === digests[path];

/** Each release has a cache of its own. */
let ownName;
const cacheName = () => (ownName ??= digestOf(new Response(JSON.stringify(digests))).then((digest) => `files-${digest}`));

const kept = async (path) => caches.match(path, { cacheName: await cacheName() });

/** The file, if the last version or the browser's own cache has it unchanged. */
async function unchanged(path) {
  // The headers of the page have its security policy, which can change without its text.
  if (path === "/") return null;
  for (const find of [() => caches.match(path), () => fetch(path, { cache: "only-if-cached", mode: "same-origin" })]) {
    const file = await find().catch(() => null);
    if (await isRight(path, file)) return file;
  }
  return null;
}

async function download(path) {
  for (let tries = 0; tries < TRIES; tries += 1) {
    const file = await fetch(path, { cache: "no-cache", headers: { "quorate-digest": digests[path] } });
    if (await isRight(path, file)) return file;
    await sleep(RETRY_MS * Math.random());
  }
  throw new Error(`no gateway has this release of ${path}`);
}

/** Stores what the copy lacks, and fails if it is not complete then. */
async function complete() {
  const [cache, paths] = [await caches.open(await cacheName()), Object.keys(digests).filter(isNeeded)];
  const keep = async (path) => {
    if (!(await isRight(path, await cache.match(path)))) await cache.put(path, (await unchanged(path)) ?? (await download(path)));
  };
  const failure = (await Promise.allSettled(paths.map(keep))).find(({ status }) => status === "rejected");
  if (failure) throw failure.reason;
  if (!(await caches.has(await cacheName()))) throw new Error("another worker has removed the copy");
}

/** A newer cache may belong to a worker that is being installed. */
async function removeOlderCopies() {
  const names = await caches.keys();
  for (const name of names.slice(0, Math.max(0, names.indexOf(await cacheName())))) await caches.delete(name);
}

/** The copy of an earlier release may have left the page blank. A till that runs holds its lock. */
async function reloadBlankPages() {
  const pages = await clients.matchAll({ type: "window" });
  await sleep(START_MS);
  if ((await navigator.locks.query()).held.some(({ name }) => name === "till")) return;
  for (const page of pages) {
    const { pathname, hash } = new URL(page.url);
    if (pathname === "/" && !hash) page.navigate("/").catch(() => {});
  }
}

addEventListener("install", (event) => {
  // Calls need no worker. One that wakes it while it is being replaced delays the next release, and can make a reload hang.
  event.addRoutes?.({ condition: { requestMethod: "POST" }, source: "network" })?.catch(() => {});
  event.waitUntil(complete().then(() => skipWaiting()));
});

addEventListener("activate", (event) => {
  const activated = Promise.all([removeOlderCopies(), clients.claim()]);
  event.waitUntil(activated);
  // Requests wait until the activation has ended, so this must not be a part of it.
  activated.then(reloadBlankPages);
});

// A page that cannot start asks for this.
addEventListener("message", (event) => event.data === "repair" && event.waitUntil(complete()));

addEventListener("fetch", (event) => {
  const { pathname } = new URL(event.request.url);
  if (event.request.method !== "GET" || !Object.hasOwn(digests, pathname)) return;
  // A language that this till has not used is not in the copy.
  const fetched = () => fetch(pathname, { headers: { "quorate-digest": digests[pathname] } });
  event.respondWith(kept(pathname).then(async (file) => file ?? (await unchanged(pathname)) ?? fetched()));
});
