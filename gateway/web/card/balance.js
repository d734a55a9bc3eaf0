// A holder's balance in their language.

/** @typedef {{ id: string, name: string | null, unit: string, remaining: string, isEntitled: boolean }} Product */
/** @typedef {{ remaining: string, allowed: string, unit: string, countsVisits: boolean, products: string[], start: number, end: number }} Limit */
/** @typedef {"products" | "classes" | "units"} Kind */

/**
 * The gateway's answer. Times are Unix milliseconds, and quantities are exact.
 * @typedef {object} Balance
 * @property {number} reason a `quorate.v1.DenialReason`; 0: the holder may buy
 * @property {number} detail a `quorate.v1.DenialDetail`
 * @property {number | null} next when a sale can be granted
 * @property {string} class
 * @property {boolean} [hasOwnSite] the holder must buy at one site, which the page does not learn
 * @property {string} unit of the program
 * @property {string} timeZone
 * @property {Product[]} products
 * @property {Limit[]} limits
 * @property {{ day: number, isOpen?: boolean, lines: { product: string, quantity: string }[] }[]} sales the last few, newest
 *   first; an open one counts in full until the shop enters what was handed over
 * @property {({ language: string } & Record<Kind, Record<string, string>>)[]} names
 */

/** @typedef {{ words: Record<string, any>, language: string, locale: string, plurals: Intl.PluralRules }} Tongue */

/**
 * @param {string} tag
 * @param {(Node | string)[]} children
 */
function element(tag, children, className = "") {
  const made = Object.assign(document.createElement(tag), { className });
  made.append(...children);
  return made;
}

/** @param {[string, string][]} pairs each a name and its value */
const list = (pairs) =>
  element(
    "ul",
    pairs.map(([name, value]) => element("li", [element("span", [name]), " ", element("strong", [value])])),
  );

/**
 * @param {Balance} balance
 * @param {Record<string, any>} words
 * @returns {string}
 */
function headline({ reason, detail }, words) {
  const { notEntitled, cardBlocked, usedUp, notToday, noVisitLeft } = words.ration;
  return (
    [null, notEntitled, cardBlocked][detail] ??
    [words.visit.mayBuy, usedUp, notToday, noVisitLeft][reason] ??
    words.reasons[reason]
  );
}

/**
 * The verdict, what is left of each product and each limit, and the last sales.
 * @param {Balance} balance
 * @param {Tongue} tongue
 */
export function describe(balance, { words, language, locale, plurals }) {
  const names = balance.names.find((it) => it.language === language);
  /** @type {(kind: Kind, id: string) => string | undefined} */
  const named = (kind, id) => (names && Object.hasOwn(names[kind], id) ? names[kind][id] : undefined);
  /** @param {string} id */
  const productOf = (id) => balance.products.find((it) => it.id === id);
  /** @param {string} id */
  const productName = (id) => named("products", id) ?? (productOf(id)?.name || id);

  // A browser may know a language without its calendar: Chromium calls April "M04" in Sinhala.
  const hasMonths = !/^M\d\d$/.test(new Intl.DateTimeFormat(locale, { month: "long" }).format(0));
  const [style, numberingSystem, timeZone] = [hasMonths ? locale : "en-GB", "latn", balance.timeZone];
  const days = new Intl.DateTimeFormat(style, { weekday: "short", month: "long", day: "numeric", numberingSystem, timeZone });
  const times = new Intl.DateTimeFormat("en-GB", { timeStyle: "short", timeZone });
  /** @param {number} ms */
  const moment = (ms) => `${days.format(ms)} ${times.format(ms).replace("00:00", "")}`.trim();
  const decimalMark = new Intl.NumberFormat(style, { numberingSystem }).format(0.5).replace(/\d/g, "");
  /** @type {(text: string, unit?: string) => string} */
  const amount = (text, unit) => {
    const number = text.replace(".", decimalMark);
    if (!unit) return words.units(number);
    return `${number}\u00a0${named("units", `${unit}.${plurals.select(Number(text))}`) ?? named("units", unit) ?? unit}`;
  };

  const rationed = balance.products.filter((it) => it.isEntitled && balance.limits.length > 0);
  /** @param {Limit} limit */
  const productsOf = ({ countsVisits, products }) =>
    rationed.filter(({ id }) => !countsVisits && (products.length === 0 || products.includes(id)));
  // A product needs no row if that of its limit has the same figure. Two rows would look like two rations.
  const apart = rationed.filter(
    (it) =>
      !balance.limits.some(
        (limit) => productsOf(limit).includes(it) && limit.remaining === it.remaining && it.unit === limit.unit,
      ),
  );

  /** @type {(limit: Limit) => [string, string]} */
  const limitRow = (limit) => {
    const { remaining, allowed, countsVisits, start, end } = limit;
    const goods = productsOf(limit).map(({ id }) => productName(id));
    const [left, all] = [remaining, allowed].map((it) => (countsVisits ? words.ration.visits(it) : amount(it, limit.unit)));
    return [[goods.join(" + "), days.formatRange(start, end - 1)].filter(Boolean).join(" · "), words.ration.standing(left, all)];
  };
  /** @type {(sale: Balance["sales"][number]) => [string, string]} */
  const saleRow = ({ day, isOpen, lines }) => {
    const goods = lines.map(({ product, quantity }) => `${productName(product)} ${amount(quantity, productOf(product)?.unit)}`);
    return [days.format(day), (isOpen ? words.ration.reserved : words.ration.sold)(goods.join(" + "))];
  };
  const facts = [
    balance.next !== null && words.nextTime(moment(balance.next)),
    balance.hasOwnSite && words.ration.buyAtOwnSite,
    named("classes", balance.class) ?? balance.class,
  ];
  const verdict = [element("h2", [headline(balance, words)]), ...facts.filter(Boolean).map((it) => element("p", [it]))];
  return [
    element("div", verdict, balance.reason === 0 ? "verdict good" : "verdict"),
    list(apart.map(({ id, remaining, unit }) => [productName(id), words.visit.left(amount(remaining, unit))])),
    list(balance.limits.map(limitRow)),
    list(balance.sales.map(saleRow)),
  ].filter((part) => part.hasChildNodes());
}
