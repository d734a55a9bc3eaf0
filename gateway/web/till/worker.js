// Keeps the files of the till, so that it opens without a connection. At the end, the gateway adds the files of its languages
// and the version of all files. If that changes, the browser installs this worker again, and all files are replaced at once.

const files = [
  "/",
  "/till.css",
  "/icon.svg",
  "/till.webmanifest",
  "/program.json",
  "/app.js",
  "/basket.js",
  "/books.js",
  "/camera.js",
  "/card.js",
  "/clock.js",
  "/closing.js",
  "/connection.js",
  "/counter.js",
  "/enrol.js",
  "/entry.js",
  "/files.js",
  "/format.js",
  "/gateway.js",
  "/id.js",
  "/journal.js",
  "/kept.js",
  "/keyboard.js",
  "/language.js",
  "/late.js",
  "/licence.js",
  "/machine.js",
  "/memory.js",
  "/offer.js",
  "/outbox.js",
  "/quantity.js",
  "/qr-reader.js",
  "/ration.js",
  "/receipt.js",
  "/resend.js",
  "/saved.js",
  "/scanner.js",
  "/scheme.js",
  "/selling.js",
  "/settling.js",
  "/slip.js",
  "/sound.js",
  "/statement.js",
  "/stock.js",
  "/store.js",
  "/sync.js",
  "/tasks.js",
  "/text.js",
  "/types.js",
  "/view-answer.js",
  "/view-basket.js",
  "/view-entry.js",
  "/view-problems.js",
  "/view-ration.js",
  "/view-sales.js",
  "/view-settle.js",
  "/view-sheet.js",
  "/view-statement.js",
  "/view-stock.js",
  "/view.js",
  "/words.js",
  "/libraries.js",
  "/qr.js",
  "/contract.bin",
];

/** A cache gets all its files at once or none, so the old version serves until the new one is complete. */
async function update() {
  const name = `files-${crypto.randomUUID()}`;
  const cache = await caches.open(name);
  try {
    await cache.addAll(files.map((path) => new Request(path, { cache: "no-cache" })));
  } catch (error) {
    await caches.delete(name);
    throw error;
  }
  const older = (await caches.keys()).filter((other) => other !== name);
  await Promise.all(older.map((other) => caches.delete(other)));
}

addEventListener("install", (event) => event.waitUntil(update().then(() => skipWaiting())));
addEventListener("activate", (event) => event.waitUntil(clients.claim()));

addEventListener("fetch", (event) => {
  const { pathname } = new URL(event.request.url);
  if (event.request.method !== "GET" || !files.includes(pathname)) return;
  event.respondWith(caches.match(pathname).then((file) => file ?? fetch(event.request)));
});
