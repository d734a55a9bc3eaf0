// Installs the worker that keeps the till's files for an outage.

import { signal } from "./libraries.js";
import { usedFiles } from "./words.js";

/** Whether the page opens without a connection. */
export const isInstalled = /** @type {{ value: boolean }} */ (signal(Boolean(navigator.serviceWorker?.controller)));
navigator.serviceWorker?.ready.then(() => {
  isInstalled.value = true;
});

/** The address tells the worker which languages to keep. Another address makes the browser install it again. */
const address = new URL(`/worker.js?languages=${usedFiles.join()}`, location.href).href;
const policy = /** @type {any} */ (globalThis).trustedTypes?.createPolicy("worker", { createScriptURL: () => address });
let isCurrent = false;

/** One lost file fails an installation, so call this regularly. Without a network, the worker that is installed stays. */
export async function install() {
  if (isCurrent) return;
  const registration = await navigator.serviceWorker?.register(policy?.createScriptURL("") ?? address).catch(() => null);
  isCurrent = registration?.active?.scriptURL === address;
  const worker = registration?.installing;
  worker?.addEventListener("statechange", () => {
    isCurrent ||= worker.state === "installed";
  });
}
