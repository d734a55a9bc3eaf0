// Reads the QR code of a card with the camera. No picture is kept or sent, and the camera is on only while the clerk scans.

import { html } from "./format.js";
import { signal } from "./libraries.js";
import { noted } from "./machine.js";
import { reader } from "./qr-reader.js";
import { inserted } from "./scanner.js";
import { dispatch } from "./store.js";
import { words } from "./words.js";

/** Between two pictures, so that a slow phone still takes taps. */
const PAUSE_MS = 100;
/** The camera goes off by itself after this time. */
const SCAN_MS_MAX = 60_000;

/** The scan that is under way. Each has an object of its own. */
const scan = /** @type {{ value: object | null }} */ (signal(null));

async function start() {
  const own = {};
  scan.value = own;
  /** @type {MediaStream | undefined} */
  let stream;
  try {
    stream = await navigator.mediaDevices.getUserMedia({ video: { facingMode: "environment", width: { ideal: 1280 } } });
    const read = await reader();
    const video = document.querySelector("video");
    if (!video || scan.value !== own) return;
    video.srcObject = stream;
    await video.play();
    for (const endsAt = performance.now() + SCAN_MS_MAX; scan.value === own && !document.hidden && performance.now() < endsAt;) {
      // A picture without a code is an error to the library.
      const text = await read(video).catch(() => undefined);
      if (text && scan.value === own) return dispatch(inserted, { text, field: "camera" });
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  } catch {
    if (scan.value === own) dispatch(noted, words.ration.noCamera);
  } finally {
    for (const track of stream?.getTracks() ?? []) track.stop();
    if (scan.value === own) stop();
  }
}

function stop() {
  scan.value = null;
}

export const CameraButton = () =>
  html`<button class="scan" onClick=${scan.value ? stop : start}>${scan.value ? words.close : words.ration.scan}</button>`;

export const Viewfinder = () =>
  scan.value && html`<div class="viewfinder"><video muted playsinline aria-hidden="true" /><p>${words.ration.aim}</p></div>`;
