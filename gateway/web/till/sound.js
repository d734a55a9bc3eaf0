// Tones and vibration, so that a clerk who looks at the customer knows how a scan or a sale has ended.

import { signal } from "./libraries.js";

/** Each tone as hertz and milliseconds. A refusal is low and long. */
const TONES = {
  good: [[1320, 90]],
  done: [
    [990, 60],
    [1320, 90],
  ],
  doubt: [
    [660, 110],
    [660, 110],
  ],
  bad: [
    [220, 220],
    [185, 320],
  ],
};
const GAP_MS = 50;
const VOLUME = 0.15;

export const isMuted = /** @type {{ value: boolean }} */ (signal(localStorage.getItem("isMuted") === "true"));

export function toggleSound() {
  isMuted.value = !isMuted.value;
  localStorage.setItem("isMuted", String(isMuted.value));
}

/** @type {AudioContext | undefined} */
let audio;

/** Safari starts audio only within a tap or a key, and an answer comes later. */
export function prepareSound() {
  const start = () => {
    if (isMuted.value || !globalThis.AudioContext) return;
    audio ??= new AudioContext();
    if (audio.state !== "running") audio.resume().catch(() => {});
  };
  for (const type of ["click", "keydown"]) addEventListener(type, start, true);
}

/** @param {{ cue: keyof typeof TONES }} effect */
export function cue({ cue: name }) {
  navigator.vibrate?.(TONES[name].flatMap(([, ms]) => [ms, GAP_MS]));
  if (isMuted.value || audio?.state !== "running") return;
  let startsAt = audio.currentTime;
  for (const [frequency, ms] of TONES[name]) {
    const tone = new OscillatorNode(audio, { frequency, type: name === "bad" ? "square" : "sine" });
    tone.connect(new GainNode(audio, { gain: VOLUME })).connect(audio.destination);
    tone.start(startsAt);
    tone.stop(startsAt + ms / 1000);
    startsAt += (ms + GAP_MS) / 1000;
  }
}
