// Keeps the files of the till, so that it opens without a connection. At the end, the gateway adds the digests of all files. If
// one changes, the browser installs this worker again, and fetches the files that differ.

/** By path: the first 8 bytes of the file's SHA-256, in hexadecimal. */
const digests = {};

/** The languages that this till has used. The page of release 1.0.0 names none, and gets all. */
const languages = new URLSearchParams(location.search).get("languages")?.split(",");

const isNeeded = (path) => !languages || !path.startsWith("/languages/") || languages.some((it) => path === `/languages/${it}.json`);

async function digestOf(response) {
  const digest = await crypto.subtle.digest("SHA-256", await response.clone().arrayBuffer());
  return new DataView(digest).getBigUint64(0).toString(16).padStart(16, "0");
}

/** The file, if the last version or the browser's own cache has it unchanged. */
async function unchanged(path) {
  for (const find of [() => caches.match(path), () => fetch(path, { cache: "only-if-cached", mode: "same-origin" })]) {
    try {
      const file = await find();
      if (file?.ok && (await digestOf(file)) === digests[path]) return file;
    } catch {}
  }
  return null;
}

/** `caches.match` prefers the oldest cache, so the old version serves until the new one is complete. */
async function update() {
  const name = `files-${crypto.randomUUID()}`;
  const cache = await caches.open(name);
  const keep = async (path) => {
    // The headers of the page have its security policy, which can change without its text.
    const file = path !== "/" && (await unchanged(path));
    await (file ? cache.put(path, file) : cache.add(new Request(path, { cache: "no-cache" })));
  };
  try {
    await Promise.all(Object.keys(digests).filter(isNeeded).map(keep));
  } catch (error) {
    await caches.delete(name);
    throw error;
  }
  // Newest first, so that what an interrupted update has left is never the oldest cache.
  for (const other of (await caches.keys()).reverse()) if (other !== name) await caches.delete(other);
}

addEventListener("install", (event) => event.waitUntil(update().then(() => skipWaiting())));
addEventListener("activate", (event) => event.waitUntil(clients.claim()));

addEventListener("fetch", (event) => {
  const { pathname } = new URL(event.request.url);
  if (event.request.method !== "GET" || !Object.hasOwn(digests, pathname)) return;
  event.respondWith(caches.match(pathname).then((file) => file ?? fetch(event.request)));
});
