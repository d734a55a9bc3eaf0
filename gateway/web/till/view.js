// The page of the till: it draws the state, and turns clicks into events.

import { hasUnsent, isUnreported, onSale, takesLines, undecided } from "./books.js";
import { Enrol } from "./enrol.js";
import { handInFile, saveFile } from "./files.js";
import { described, html } from "./format.js";
import { CONFIRM_KEY, menuToggled, noted } from "./machine.js";
import { isMuted, toggleSound } from "./sound.js";
import { dispatch, till } from "./store.js";
import { lastSale } from "./tasks.js";
import { Answer } from "./view-answer.js";
import { Entry } from "./view-entry.js";
import { Notes, Problems } from "./view-problems.js";
import { Sales } from "./view-sales.js";
import { Grants } from "./view-settle.js";
import { Stock, Tasks } from "./view-stock.js";
import { explain, language, offered, ownName, switchLanguage, words } from "./words.js";

/** @param {{ enrolled: () => void }} props */
export function App({ enrolled }) {
  const { books, isOnline, isBusy, refused, isMenuOpen } = till.value;
  if (books.device === null) return null;
  if (!books.device || (!books.site && books.isRevoked))
    return html`<main class="enrol"><${Enrol} enrolled=${enrolled} /></main>`;
  const waiting = isBusy ? words.busy : words.checking;
  if (!books.site) return html`<main class="enrol"><p>${isOnline && refused === null ? waiting : explain(refused)}</p></main>`;
  return html`<${Header} />
    <main class=${takesLines(onSale(books).program) ? "with-basket" : undefined}>
      <${Notes} /><${Entry} /><${Grants} /><${Answer} />
      ${books.isRevoked && html`<section class="enrol again"><${Enrol} enrolled=${enrolled} /></section>`}</main>
    <div class="menu ${isMenuOpen ? "open" : ""}">
      <aside><${Stock} /><${Tasks} /><${Problems} /><${Sales} /></aside><${Footer} /></div>`;
}

/** @param {{ useHere: () => void }} props */
export const OtherWindow = ({ useHere }) =>
  html`<main class="enrol"><form><img src="/icon.svg" alt="" width="44" height="44" /><h1>${words.title}</h1>
    <p>${words.otherWindow}</p><button type="button" onClick=${useHere}>${words.useHere}</button></form></main>`;

function Header() {
  const { books, isOnline, isBusy, isMenuOpen } = till.value;
  const connection = isBusy ? words.busy : isOnline ? words.connected : words.disconnected;
  const unreported = books.sales.filter(isUnreported).length + undecided(till.value).filter((it) => it.isUnsure).length;
  const { icon } = onSale(books).program;
  const image = icon
    ? html`<span class="icon" aria-hidden="true">${icon}</span>`
    : html`<img src="/icon.svg" alt="" width="26" height="26" />`;
  const state = [
    books.isRevoked ? words.revoked : books.isSuspended ? words.suspended : connection,
    books.slips.length > 0 && words.slips(books.slips.length),
    unreported > 0 && words.ration.unsent(unreported),
    books.changes.length > 0 && words.changes(books.changes.length),
  ];
  const colour = isOnline && !isBusy && !hasUnsent(books) ? "good" : "paper";
  return html`<header>${image}<strong dir="auto">${books.site?.name}</strong>
    <small>${books.device?.deviceId}</small>
    <span class="state ${books.isRevoked || books.isSuspended ? "bad" : colour}">${state.filter(Boolean).join(" · ")}</span>
    <button class="opens-menu" aria-label=${words.menu} aria-expanded=${isMenuOpen} onClick=${() => dispatch(menuToggled)}>
      <svg viewBox="0 0 24 24" aria-hidden="true"><path d=${isMenuOpen ? "M5 5l14 14M19 5L5 19" : "M3 6h18M3 12h18M3 18h18"} /></svg>
    </button></header>`;
}

function Footer() {
  const { slips, sales } = till.value.books;
  const [last, { program }] = [lastSale(till.value), onSale(till.value.books)];
  const canSave = slips.length > 0 || sales.some((sale) => sale.undoId || sale.settleId);
  /** @param {{ target: HTMLInputElement }} event */
  const handIn = ({ target }) => {
    target.files?.[0]?.text().then(handInFile, () => handInFile(""));
    target.value = "";
  };
  return html`<footer>
    <span><kbd>${CONFIRM_KEY}</kbd> ${words.confirm}</span><span><kbd>Esc</kbd> ${words.next}</span>
    <span><kbd>+</kbd> <kbd>−</kbd> ${words.quantity}</span>
    ${takesLines(program) && program.products.length > 1 && html`<span><kbd>↓</kbd> ${words.ration.addLine}</span>`}
    ${last && html`<span><kbd>F4</kbd> ${words.undo}: ${described(last)}</span>`}
    <p class="sound"><button onClick=${toggleSound}>${isMuted.value ? words.soundOn : words.soundOff}</button></p>
    <div class="files">
      ${canSave && html`<button onClick=${saveFile}>${words.saveSlips}</button>`}
      <label>${words.handInFile}<input type="file" accept=".json" onChange=${handIn} /></label>
    </div>
    <${Languages} />
  </footer>`;
}

function Languages() {
  const others = offered.filter((tag) => tag !== language);
  /** @param {string} tag */
  const choose = (tag) => switchLanguage(tag).catch(() => dispatch(noted, words.noAnswer));
  return others.map((tag) => html`<button lang=${tag} onClick=${() => choose(tag)}>${ownName(tag)}</button>`);
}
