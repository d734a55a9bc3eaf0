// Times, goods and sales in the clerk's words, for all parts of the view.

import { lookUp, onSale } from "./books.js";
import { inZone } from "./clock.js";
import { html as untypedHtml } from "./libraries.js";
import { till } from "./store.js";
import { isKorean, words } from "./words.js";

/** @import { Goods, Product, Program, Sale } from "./types.js" */

/** The bundle has no types. */
export const html = /** @type {(strings: TemplateStringsArray, ...values: unknown[]) => unknown} */ (untypedHtml);

/** The program's, whatever this machine's is. */
export const timeZone = () => onSale(till.value.books).program.timeZone;

const days = inZone(isKorean ? "ko" : "en", { month: "long", day: "numeric", weekday: "short" });
const times = inZone("ko", { hour: "2-digit", minute: "2-digit", hour12: false });

/** @param {number} ms */
export const day = (ms) => days(ms, timeZone());

/** @param {number} ms */
export const time = (ms) => times(ms, timeZone());

/** @param {Product} product */
export const productName = ({ id, name }) => name || id;

/** @param {{ program: Program, product: Product }} goods */
export const goodsName = ({ program, product }) =>
  productName(product) === program.id ? program.id : `${productName(product)} (${program.id})`;

/** @param {Goods} goods */
export const soldName = (goods) => productName(lookUp(till.value.books, goods)?.product ?? { id: goods.product });

/** @param {Sale} sale */
export const described = (sale) => words.sale(words.customer(sale.name), sale.quantity);

/**
 * The word of a table for a key that the gateway has sent.
 * @param {object} table
 * @param {string | number | undefined} key
 */
export const wordFor = (table, key) => /** @type {Record<string, string | undefined>} */ (table)[String(key)];
