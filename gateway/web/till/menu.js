// Lets a phone's Back button close the menu, where it would otherwise leave the till.

import { menuToggled } from "./machine.js";
import { dispatch, till } from "./store.js";

/** The menu has one entry in the browser's history. That stays if the menu is closed in another way, and serves the next time. */
export function closeMenuOnBack() {
  /** @type {any} */ (till).subscribe(() => {
    if (till.value.isMenuOpen && history.state !== "menu") history.pushState("menu", "");
  });
  addEventListener("popstate", () => till.value.isMenuOpen && dispatch(menuToggled));
}
