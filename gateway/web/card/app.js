// The page on which a holder scans their card and sees their balance. It has the texts of the till.
//
// Invariant: the text of a card is only in the body of one request. The page stores nothing.

import { describe } from "./balance.js";
import { choose, compile, nameOf } from "./language.js";
import { reader } from "./qr-reader.js";

/** Between two pictures, so that a slow phone still takes taps. */
const PAUSE_MS = 100;
/** The camera goes off by itself after this time. */
const SCAN_MS_MAX = 60_000;
/** The answer goes away after this time, because the device may be shared. */
const SHOWN_MS_MAX = 120_000;
const ANSWER_MS_MAX = 15_000;

/** @type {(path: string) => Promise<any>} */
const fetchJson = async (path) => (await fetch(path)).json();
/** @type {(selector: string) => any} */
const find = (selector) => document.querySelector(selector);

const [program, known] = await Promise.all([fetchJson("/program.json"), fetchJson("/languages.json")]);
const wanted = [new URLSearchParams(location.search).get("lang") ?? "", ...navigator.languages].filter(Boolean);
const { language, file, locale, offered } = choose(program, known, wanted);
const plurals = new Intl.PluralRules(file);
const words = compile(await fetchJson(`/languages/${file}.json`), plurals);

/** Counts the questions, so that only the newest is answered. */
let asked = 0;
let clearTimer = 0;
/** @type {object | null} the scan that is under way */
let scan = null;

/**
 * Replaces what the page says, and drops any answer that is under way.
 * @param {Node[]} answer
 */
function show(answer = [], problem = "") {
  asked += 1;
  find("#answer").replaceChildren(...answer);
  find("#problem").textContent = problem;
  window.clearTimeout(clearTimer);
  clearTimer = window.setTimeout(() => show(), SHOWN_MS_MAX);
}

/** @param {string} refusal */
function refusalText(refusal) {
  if (refusal === "NOT_A_CARD") return `${words.ration.notACard} ${words.refusals.CARD_REQUIRED}`;
  return refusal === "CARD_NOT_GENUINE" ? words.refusals.CARD_NOT_GENUINE : words.refused(refusal);
}

/** @param {string} card */
async function ask(card) {
  show([document.createTextNode(words.checking)]);
  const own = asked;
  const sent = fetch("/balance", { method: "POST", body: card, signal: AbortSignal.timeout(ANSWER_MS_MAX) });
  const answer = await sent.then((response) => response.json()).catch(() => null);
  if (own !== asked) return;
  if (!answer || answer.refusal) show([], answer ? refusalText(answer.refusal) : words.noAnswer);
  else show(describe(answer, { words, language, locale, plurals }));
}

/** @param {object | null} next */
function setScan(next) {
  scan = next;
  find("video").hidden = !next;
  find("#scan").textContent = next ? words.close : words.ration.scan;
}

async function startScan() {
  const own = {};
  setScan(own);
  show([document.createTextNode(words.ration.aim)]);
  /** @type {MediaStream | undefined} */
  let stream;
  let [card, problem] = ["", ""];
  try {
    stream = await navigator.mediaDevices.getUserMedia({ video: { facingMode: "environment", width: { ideal: 1280 } } });
    const [read, video] = [await reader(), find("video")];
    video.srcObject = stream;
    await video.play();
    for (const endsAt = performance.now() + SCAN_MS_MAX; !card && scan === own && performance.now() < endsAt;) {
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
      // A picture without a code is an error to the library.
      card = (await read(video).catch(() => "")) ?? "";
    }
  } catch {
    problem = words.ration.noCamera;
  }
  for (const track of stream?.getTracks() ?? []) track.stop();
  if (scan !== own) return;
  setScan(null);
  if (card) ask(card);
  else show([], problem);
}

function reset() {
  setScan(null);
  show();
}

Object.assign(document.documentElement, { lang: language, dir: words.direction });
document.title = words.ration.balance;
for (const [selector, text] of [
  ["h1", words.ration.balance],
  ["#hint", words.ration.howToScan],
  ["#check", words.ration.check],
]) {
  find(selector).textContent = text;
}
const languages = find("#language");
languages.ariaLabel = words.ration.language;
languages.append(...offered.map((tag) => new Option(nameOf(known, tag), tag, false, tag === language)));
languages.addEventListener("change", () => location.replace(`?lang=${encodeURIComponent(languages.value)}`));
find("#scan").addEventListener("click", () => (scan ? reset() : startScan()));
// A hand scanner types the card, and presses Enter.
find("form").addEventListener("submit", (/** @type {Event} */ event) => {
  event.preventDefault();
  setScan(null);
  ask(find("input").value.trim());
  find("input").value = "";
});
// The browser may keep the page for its button "Back".
window.addEventListener("pagehide", reset);
reset();
find("main").hidden = false;
