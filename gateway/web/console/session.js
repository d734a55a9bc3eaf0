// The session of a person who signs in: who it is, signing out, and the page without one.

import { isStaff, overview, STAFF, signedOut } from "./calls.js";
import { html, textOf } from "./format.js";
import { signal } from "./libraries.js";
import { words } from "./words.js";

/** @type {import("./fields.js").Signal<string>} */
const problem = signal("");

async function signOut() {
  const request = { method: "POST", headers: { "content-type": "application/json" } };
  const response = await fetch("/sign-out", request).catch(() => null);
  // A new page remembers nothing of this person.
  if (response?.ok) location.replace("/");
  else problem.value = words.session.stillSignedIn;
}

export function Person() {
  if (!isStaff()) return null;
  /** @type {{ name: string, roles: string[] }} */
  const { name, roles } = overview.value.operator;
  return html`<span class="person"><strong><bdi>${name.slice(STAFF.length)}</bdi></strong>
    <span class="soft" lang="en">${roles.join(", ")}</span>
    <button onClick=${signOut}>${words.session.signOut}</button><span role="alert">${problem.value}</span></span>`;
}

export function SignIn() {
  /** @type {string} */
  const why = Object.hasOwn(words.session.why, signedOut.value) ? signedOut.value : "first";
  return html`<main class="sign-in"><section aria-labelledby="sign-in">
    <img src="/icon.svg" alt="" width="48" height="48" /><h1 id="sign-in">${words.session.title}</h1>
    <p role=${why === "first" ? "status" : "alert"}>${textOf(words.session.why, why)}</p>
    <a href="/sign-in">${words.session.signIn}</a>
  </section></main>`;
}
