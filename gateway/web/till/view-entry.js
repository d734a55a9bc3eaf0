// The ID field, and what the clerk can choose for the sale.

import { catalogue, onSale, shelf } from "./books.js";
import { CameraButton, Viewfinder } from "./camera.js";
import * as counter from "./counter.js";
import { shown } from "./entry.js";
import { goodsName, groundName, html, named } from "./format.js";
import { hasLetters, hidden, needsEnd, whole } from "./id.js";
import { focusCounter } from "./keyboard.js";
import { pressed, TICKET_KEY } from "./machine.js";
import { basketOf, units } from "./ration.js";
import { grounds } from "./rule.js";
import { dispatch, till } from "./store.js";
import { words } from "./words.js";

/** @import { Entry as Field } from "./types.js" */

/** @typedef {{ target: HTMLInputElement }} Edit */

/** `CardUse` of the contract. */
const CARDS_REQUIRED = 2;

/** The field is written only when its state is new, and not while an input method composes a character in it. */
let written = /** @type {Field | null} */ (null);
let element = /** @type {HTMLInputElement | null} */ (null);
let isComposing = false;

const keyboard = () => (hasLetters(counter.schemesOf(till.value)) ? "text" : "numeric");

export function Entry() {
  const state = till.value;
  const [{ entry, customer }, { dropped }] = [state, state.choices];
  const warning = [
    state.isClockWrong && html`<p class="warning">${words.wrongClock}</p>`,
    dropped && html`<p class="warning" role="status">${words.groundDropped(groundName(dropped))}</p>`,
  ];
  const canBeEnded = !customer && whole(entry.text, counter.schemesOf(state)) && needsEnd(entry.text, counter.schemesOf(state));
  // The number pad of a phone may have no Enter.
  const end = canBeEnded && html`<button class="end" onClick=${() => dispatch(pressed, "Enter")}>${words.ration.check}</button>`;
  const { program } = onSale(state.books);
  // A basket lists the products of its program itself.
  const isListed = customer || counter.isScreen(state.task);
  const hasGoods = !counter.hasBasket(state) || catalogue(state.books).length > (isListed ? program.products.length : 1);
  return html`<div class="entry">
    <${IdField} />${end}${Boolean(program.cards) && html`<${CameraButton} />`}${!counter.hasBasket(state) && html`<${Units} />`}
    <${Viewfinder} />
    <div class="choices">${hasGoods && html`<${Goods} />`}<${Buyer} /><${Ticket} /></div>${warning}
  </div>`;
}

const Units = () =>
  html`<div class="quantity" role="group" aria-label=${words.quantity}>
    <button aria-label=${words.fewer} onClick=${() => dispatch(counter.quantityChanged, -1)}>−</button>
    <output>${units(till.value, basketOf(till.value)).quantity}</output>
    <button aria-label=${words.more} onClick=${() => dispatch(counter.quantityChanged, 1)}>+</button>
  </div>`;

function IdField() {
  const state = till.value;
  const { cards, idSchemes } = onSale(state.books).program;
  const { value } = shown(state.entry, counter.schemesOf(state));
  const reading = state.customer?.reading;
  // The queue can see the screen. A doubtful number stays readable.
  const isHidden = reading?.checkDigitFits && !state.entry.isRevealed;
  const isCardOnly = cards === CARDS_REQUIRED;
  // A phone's keyboard would cover the visit or its receipt. A tap on the field brings it back.
  const isCovered = counter.hasBasket(state) && !state.entry.isRevealed && Boolean(state.customer || state.sold || state.task);
  const names = idSchemes.map((scheme) => named("idSchemes", scheme) ?? words.id);
  const label = [...new Set([...(isCardOnly ? [] : names), ...(cards ? [words.ration.card] : [])])].join(" / ");
  /** @param {KeyboardEvent} event */
  const onKeyDown = ({ key }) => ["ArrowLeft", "ArrowRight", "Home", "End"].includes(key) && reveal();
  return html`<div class="number" onMouseDown=${onPress} onClick=${onClick}><label for="id">${label}</label>
    <input id="id" data-field="id" inputmode=${isCardOnly || isCovered || state.isMenuOpen ? "none" : keyboard()} autocomplete="off" spellcheck=${false}
      ref=${(/** @type {any} */ field) => write(field)}
      onInput=${onInput} oncompositionend=${onInput} onKeyDown=${onKeyDown} />
    ${isHidden && html`<span aria-hidden="true">${hidden(reading.card ? value.slice(-6) : value)}</span>`}</div>`;
}

/**
 * The first tap on the ID of a visit selects it: otherwise the next customer's ID would be added to it, which can give a third
 * valid ID. A second tap places the caret. Unlike `pointerdown`, this event does not come when a finger scrolls.
 * @param {MouseEvent} event
 */
function onPress(event) {
  const { customer, entry } = till.value;
  if (!customer || (entry.isRevealed && document.activeElement === element)) return reveal();
  event.preventDefault();
  dispatch(counter.selected);
}

/** A phone opens its keyboard only for a field that gets the focus during a tap. */
function onClick() {
  element?.focus();
  if (till.value.entry.isEnded) element?.select();
}

/** The browser moves the caret, so the field must not be written. */
function reveal() {
  dispatch(counter.revealed);
  written = till.value.entry;
}

/** @param {Edit & { isComposing?: boolean, inputType?: string }} event */
function onInput(event) {
  const { target } = event;
  const caret = target.selectionEnd ?? target.value.length;
  isComposing = event.isComposing === true;
  // An input method writes the keys of a scan although the page has refused them.
  if (till.value.reader.isTaken && !event.inputType?.match(/^(delete|insertText|insertFrom)/)) return rewrite(target);
  dispatch(counter.typed, { value: target.value, caret });
  write(target);
  // A hyphen cannot be deleted, so Delete passes it.
  const isAtHyphen = event.inputType === "deleteContentForward" && target.value[caret] === "-";
  if (isAtHyphen) target.setSelectionRange(caret + 1, caret + 1);
}

/** @param {HTMLInputElement} field */
function rewrite(field) {
  written = null;
  write(field);
}

/** @param {HTMLInputElement | null} field */
function write(field) {
  const { entry } = till.value;
  if (!field || isComposing || (entry === written && field === element)) return;
  // The fields of a visit have gone with it.
  if (field !== element || document.activeElement === document.body) field.focus({ preventScroll: true });
  element = field;
  written = entry;
  const { value, caret } = shown(entry, counter.schemesOf(till.value));
  field.value = value;
  // After Enter, the next character begins a new number.
  if (entry.isEnded) field.setSelectionRange(0, value.length);
  else field.setSelectionRange(caret, caret);
}

function Goods() {
  const { books } = till.value;
  const [all, present] = [catalogue(books), onSale(books)];
  if (all.length === 1) return html`<p class="goods">${words.product} <b>${goodsName(present)}</b></p>`;
  /** @param {Edit} event */
  const choose = ({ target }) => {
    const { program, product } = all[Number(target.value)];
    dispatch(counter.goodsChosen, { program: program.id, product: product.id });
    focusCounter();
  };
  return html`<label class="goods"><span>${words.product}</span><kbd>F2</kbd>
    <select value=${all.findIndex((it) => it.product === present.product)} onChange=${choose}>
      ${all.map((goods, at) => html`<option value=${at}>${goodsName(goods)}</option>`)}
    </select></label>`;
}

function Buyer() {
  const state = till.value;
  const { ground, buyer } = state.choices;
  const all = grounds(state);
  if (all.length === 1) return null;
  /** @param {Edit} event */
  const choose = ({ target }) => {
    dispatch(counter.chosen, { ground: target.value });
    focusCounter();
  };
  /** @param {Edit} event */
  const type = ({ target }) => dispatch(counter.buyerTyped, target.value);
  const field = html`<label>${words.buyerId}<input class=${whole(buyer, counter.schemesOf(state)) ? "hidden" : ""}
    data-field="buyer" inputmode=${keyboard()} autocomplete="off" value=${buyer} onInput=${type} /></label>`;
  return html`<label>${words.buyer}<kbd>F3</kbd>
      <select value=${ground} onChange=${choose}>
        ${all.map((id) => html`<option value=${id}>${groundName(id)}</option>`)}
      </select></label>
    ${ground && field}`;
}

function Ticket() {
  const { books, choices } = till.value;
  if (shelf(books, onSale(books).product.id).held === 0) return null;
  return html`<button class="ticket" role="switch" aria-checked=${choices.hasTicket} onClick=${() => dispatch(counter.ticketToggled)}>
    ${choices.hasTicket ? words.withTicket : words.withoutTicket}<kbd>${TICKET_KEY}</kbd></button>`;
}
