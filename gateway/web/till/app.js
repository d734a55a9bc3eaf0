// Starts the till: joins the state machine (machine.js) to its view, its keyboard, and the work that it asks for.

import { hasUnsent, siteFrom, UNREAD } from "./books.js";
import { decimalMark, html } from "./format.js";
import { install, isInstalled } from "./install.js";
import * as journal from "./journal.js";
import { focusCounter, listen } from "./keyboard.js";
import { objectionsRecalled } from "./late.js";
import { render } from "./libraries.js";
import { isAnswering, learned, timeRecalled } from "./machine.js";
import { closeMenuOnBack } from "./menu.js";
import { isReloadDue } from "./pace.js";
import { amend, check, sell, settle, undo, writeDueSlips, writeSlip } from "./selling.js";
import { cue, prepareSound } from "./sound.js";
import { change, closeShift, count, readStatement } from "./stock.js";
import { dispatch, employ, remember, till } from "./store.js";
import { keepInStep, look, readJournal, roundNow, syncNow } from "./sync.js";
import { App, OtherWindow } from "./view.js";
import { file, words } from "./words.js";

/** The books that are read from the journal only at the start. */
const FACTS = /** @type {const} */ ([
  "isRevoked",
  "isSuspended",
  "choice",
  "rules",
  "limits",
  "clock",
  "stock",
  "counts",
  "device",
]);

const startedOn = new Date().toDateString();
const turn = Math.random();
let isRenewing = false;

/** Opens the till with what it knows, without waiting for a gateway. */
async function open() {
  const facts = Object.fromEntries(
    await Promise.all(FACTS.map(async (name) => [name, (await journal.fact(name)) ?? UNREAD[name]])),
  );
  const [site, usual] = [siteFrom(await journal.fact("site")), await journal.fact("usual")];
  // Earlier releases have kept one limit, that of their only program.
  if (site && usual && Object.keys(facts.limits).length === 0) {
    facts.limits = { [site.programs[0].id]: { ruleVersion: "", limit: usual } };
  }
  dispatch(learned, { ...facts, device: null, siteSales: [], listing: null });
  await readJournal();
  dispatch(timeRecalled, JSON.parse(sessionStorage.getItem("dating") ?? "null"));
  dispatch(objectionsRecalled);
  dispatch(learned, { device: facts.device ?? undefined });
  if (facts.device) await look();
}

/** Each night the page starts anew: with the newest version, and with nothing in memory. */
function renew() {
  const { entry, task, notes, beingSent, isBusy, isOnline } = till.value;
  const isInUse = entry.text !== "" || task !== null || notes.length + beingSent.length > 0;
  // A new page would forget the retry-after delay, and log in. In an outage, it opens only from the stored files.
  if (isInUse || isBusy || !isReloadDue(startedOn, new Date(), turn) || !(isInstalled.value || isOnline)) return;
  // The next page goes on counting an outage, so that a new week needs no confirmation. Any event reads the clocks.
  dispatch(() => ({}));
  sessionStorage.setItem("dating", JSON.stringify(till.value.time.dating));
  reload();
}

function reload() {
  isRenewing = true;
  location.reload();
}

async function run() {
  const atCounter = { check, sell, writeSlip, settle, undo, amend, focusCounter, cue, print: () => print() };
  const beside = { change, count, closeShift, readStatement, roundNow };
  employ({ ...atCounter, ...beside, keepChoice: ({ choice }) => remember("choice", choice) });
  dispatch(() => ({ decimalMark }));
  listen();
  closeMenuOnBack();
  prepareSound();
  for (const change of ["online", "offline"]) addEventListener(change, syncNow);
  // A closed till sends nothing, and its browser may delete what waits.
  addEventListener("beforeunload", (event) => !isRenewing && hasUnsent(till.value.books) && event.preventDefault());
  render(html`<${App} enrolled=${open} />`, document.body);
  await open();
  await keepInStep(() => {
    if (isAnswering(till.value)) install();
    writeDueSlips().then(renew);
  });
}

document.title = words.title;
document.documentElement.lang = file;
document.documentElement.dir = words.direction;
install();

/**
 * Two windows would show two customers of one till. The second one waits until the first is closed, or takes the till from it.
 * @param {LockOptions} how
 */
function claim(how) {
  const start = (/** @type {Lock | null} */ lock) => {
    if (lock) return run();
    render(html`<${OtherWindow} useHere=${() => claim({ steal: true })} />`, document.body);
    navigator.locks.request("till", reload);
  };
  navigator.locks.request("till", how, start).catch((error) => (error.name === "AbortError" ? reload() : Promise.reject(error)));
}

claim({ ifAvailable: true });
