// One holder at the help desk: whether they may buy now, their row of the register, what is left, their sales, and their denials.

import { hasRole, overview } from "./calls.js";
import { begin } from "./case.js";
import { blockCards, decidedAt, grant, lower, replaceCard, review, setHold, setRow, undo } from "./corrections.js";
import { denialFacts, leftText, limitText, reasonText, windowText } from "./denials.js";
import { html, textOf } from "./format.js";
import { className, day, linesText, listsLimits, moment, nameOf, productOf } from "./programs.js";
import { millionths, quantity } from "./quantity.js";
import { words } from "./words.js";

/** @typedef {import("./programs.js").Line} Line */
/** @typedef {import("./programs.js").Program} Program */
/** @typedef {import("./corrections.js").Subject} Subject */

/**
 * A `quorate.v1.Purchase`.
 * @typedef {Record<"request_id" | "sold_at" | "site_code" | "region" | "kind" | "product" | "proxy_ground" | "exception"
 *   | "irregularity" | "irregularity_detail" | "decimal_over_by" | "void_case_number" | "settlement_case_number"
 *   | "confirmation_case_number", string> & { quantity: number, over_by: number, lines: Line[], granted_lines: Line[],
 *   voided_at?: string, settled_at?: string, awaits_confirmation: boolean, or_less: boolean }} Purchase
 */

/** @typedef {{ decision: string, reason: string, detail: string, next_eligible_time?: string }} Decided */

/**
 * A `quorate.v1.HolderBalance`.
 * @typedef {Decided & { is_held: boolean, own_site_code?: string, own_site_name?: string,
 *   products: (Decided & { product: string, remaining: string })[],
 *   grants: { date: string, lines: Line[], case_number: string }[] }} Balance
 */

/** @typedef {{ class: string, members: number, first_day: string, until: string, own_site: string }} NextPermit */

/**
 * A `quorate.admin.v1.GetHolderResponse`.
 * @typedef {object} Holder
 * @property {{ entitlement: Omit<import("./corrections.js").Entitlement, "first_day">, first_day: string, dated_at?: string,
 *   card_serial: number, is_held: boolean, hold_changed_at?: string, own_site?: string, next_permit?: NextPermit }} [row]
 * @property {string} read_at
 * @property {Balance} [balance] absent for a mistyped ID
 * @property {string} holder_class
 * @property {string} rule_version
 * @property {import("./denials.js").Standing[]} standings
 * @property {{ site_code: string, lines: Line[], verdict: import("./denials.js").Verdict }[]} denials
 */

/**
 * @typedef {object} Found
 * @property {string} program
 * @property {string} scheme "CARD" if a card was scanned
 * @property {number | null} card_serial of that card
 * @property {Holder} holder
 * @property {Purchase[] | null} sales null without the role for them
 * @property {Record<string, string>} sites their names, by code
 * @property {"closed" | "suspended" | "unknown" | null} own_site_status of the site at which they must buy; null if it is open
 */

/** @typedef {{ found: Found, subject: Subject }} Props */

/**
 * A button that begins a correction, if this console makes any.
 * @param {string} text
 * @param {() => import("./case.js").Correction} correction
 */
export const correcting = (text, correction, place = "") =>
  overview.value.allows_changes &&
  html`<button aria-label=${place ? `${text}: ${place}` : undefined} onClick=${() => begin(correction())}>${text}</button>`;

/** @type {(found: Found, code: string) => string} */
const siteName = ({ sites }, code) => (Object.hasOwn(sites, code) ? `${sites[code]} (${code})` : code);

/**
 * What the holder's own app says: whether they may buy now, and otherwise why not and from when.
 * @param {{ subject: Subject, balance: Balance, siteStatus: Found["own_site_status"] }} props
 */
function MayBuy({ subject, balance, siteStatus }) {
  const { program } = subject;
  /** @param {Decided} decided */
  const answer = ({ decision, next_eligible_time: next }) => {
    if (decision === "DECISION_GRANTED") return words.desk.yes;
    return next ? words.desk.noUntil(moment(program, next)) : words.desk.no;
  };
  const isGranted = balance.decision === "DECISION_GRANTED";
  const cause = [balance.is_held && "held", balance.detail, balance.reason].find((it) => it && Object.hasOwn(words.whyNot, it));
  const rationed = balance.products.filter(
    ({ reason, detail }) => detail === "DENIAL_DETAIL_UNSPECIFIED" && reason !== "DENIAL_REASON_PROGRAM_CLOSED",
  );
  const products = rationed.map((one) => {
    const { name, unit } = productOf(program, one.product);
    return html`<dt>${name}</dt><dd>${answer(one)} · ${words.desk.remaining(quantity(one.remaining, unit))}</dd>`;
  });
  const grants = balance.grants.map(({ date, lines, case_number: number }) => {
    const parts = [linesText(program, lines), day(date), number && words.desk.inCase(number)];
    return html`<dt>${words.desk.grant}</dt><dd>${parts.filter(Boolean).join(" · ")}</dd>`;
  });
  const site = [balance.own_site_name, balance.own_site_code].filter(Boolean).join(" · ");
  const ids = rationed.map(({ product }) => product);
  return html`<section class="wide" aria-labelledby="may-buy">
    <h2 id="may-buy">${words.desk.mayBuy} <span class=${isGranted ? "HEALTH_OK" : "HEALTH_BAD"}>${answer(balance)}</span></h2>
    ${!isGranted && html`<p>${textOf(words.whyNot, cause || "other")}</p>`}
    ${siteStatus && html`<p class="HEALTH_BAD"><strong>${words.desk.ownSiteIs[siteStatus]}</strong></p>`}
    <dl class="facts">${site && html`<dt>${words.desk.mustBuyAt}</dt><dd>${site}</dd>`}${products}${grants}</dl>
    ${hasRole("support") && ids.length > 0 && correcting(words.task.grant, () => grant(subject, ids, balance.grants))}
  </section>`;
}

/** @param {Props & { holder: Holder }} props */
function Register({ found, subject, holder }) {
  const { program } = subject;
  const { entitlement, dated_at: datedAt, card_serial: serial = 0 } = holder.row ?? {};
  const { first_day: firstDay = "", is_held: isHeld = false, hold_changed_at: heldAt } = holder.row ?? {};
  const row = datedAt && entitlement ? { ...entitlement, first_day: firstDay } : undefined;
  const { own_site: ownSite, next_permit: next } = holder.row ?? {};
  const nextPermit = next && [
    className(program, next.class),
    `${words.desk.members}: ${next.members}`,
    `${words.desk.firstDay}: ${day(next.first_day)}`,
    next.until && `${words.desk.validity}: ${day(next.until)}`,
    next.own_site && `${words.desk.ownSite}: ${siteName(found, next.own_site)}`,
  ];
  const hasCards = program.cards !== "CARD_USE_UNSPECIFIED";
  const isBlocked = found.card_serial !== null && found.card_serial < serial;
  const scanned = isBlocked ? ["HEALTH_BAD", words.desk.cardBlocked] : ["HEALTH_OK", words.desk.cardValid];
  const facts = [
    [words.desk.class, html`<strong>${className(program, holder.holder_class)}</strong>`],
    [words.desk.members, row?.members ?? 1],
    [words.desk.firstDay, firstDay && day(firstDay)],
    [
      words.desk.validity,
      row?.until &&
        `${className(program, row.class)} · ${words.desk.untilThen(day(row.until), className(program, row.then || "other"))}`,
    ],
    [words.desk.ownSite, ownSite && siteName(found, ownSite)],
    [words.desk.nextPermit, nextPermit?.filter(Boolean).join(" · ")],
    [words.desk.dated, datedAt && moment(program, datedAt)],
    [words.desk.validFrom, hasCards && String(serial)],
    [words.desk.scannedCard, found.card_serial !== null && html`<span class=${scanned[0]}>${scanned[1]}</span>`],
  ];
  return html`<section aria-labelledby="register"><h2 id="register">${words.desk.register}</h2>
    ${isHeld && heldAt && html`<p class="notice HEALTH_BAD">${words.desk.held(moment(program, heldAt))}</p>`}
    ${!row && html`<p class="notice">${words.desk.noRow}</p>`}
    <dl class="facts">${facts.map(([name, value]) => value && html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>
    ${correcting(words.task.setRow, () => setRow(subject, row, decidedAt(holder.read_at, datedAt)))}
    ${correcting(isHeld ? words.task.release : words.task.hold, () => setHold(subject, !isHeld, decidedAt(holder.read_at, heldAt)))}
    ${hasCards && correcting(words.task.block, () => blockCards(subject, serial))}
    ${hasCards && found.card_serial === null && correcting(words.task.replace, () => replaceCard(subject, serial))}
  </section>`;
}

/** @param {{ program: Program, holder: Holder, isWide: boolean }} props */
function Limits({ program, holder, isWide }) {
  /** @param {import("./denials.js").Standing} standing */
  const row = (standing) => {
    const [left, allowed] = [millionths(standing.remaining), millionths(standing.allowed)];
    const percent = allowed > 0n ? String((100n * left) / allowed) : "0";
    return html`<li><p class="soft">${limitText(program, standing)} · ${windowText(program, standing)}</p>
      <strong class=${left === 0n ? "spent" : ""}>${leftText(program, standing)}</strong>
      <svg class="meter" aria-hidden="true"><rect width="100%" height="100%" /><rect class="used" width="${percent}%" height="100%" /></svg>
    </li>`;
  };
  const none = holder.rule_version ? words.desk.noLimits : words.denial.DENIAL_REASON_PROGRAM_CLOSED;
  return html`<section class=${isWide ? "wide" : ""} aria-labelledby="limits">
    <h2 id="limits">${words.desk.limits} ${holder.rule_version && html`<small>${words.desk.rule(holder.rule_version)}</small>`}</h2>
    ${holder.standings.length === 0 && html`<p class="notice">${none}</p>`}
    <ul class="limits">${holder.standings.map(row)}</ul>
  </section>`;
}

/**
 * What is unusual about a sale: pairs of a look and a text.
 * @param {Program} program
 * @param {Purchase} sale
 */
function remarks(program, sale) {
  /** @type {(text: string, number: string) => string} */
  const inCase = (text, number) => (number ? `${text} · ${words.desk.inCase(number)}` : text);
  const excess = quantity(sale.decimal_over_by || sale.over_by, productOf(program, sale.product).unit);
  const irregularity = { reason: sale.irregularity, detail: sale.irregularity_detail };
  const all = [
    sale.kind === "SALE_KIND_PAPER" && ["plain", words.desk.paper],
    sale.proxy_ground && ["plain", words.desk.proxy(nameOf(program, "grounds", sale.proxy_ground))],
    sale.exception && ["warn", words.desk.exception(nameOf(program, "grounds", sale.exception))],
    sale.over_by > 0 && ["alarm", words.desk.overBy(excess)],
    sale.irregularity !== "DENIAL_REASON_UNSPECIFIED" && ["warn", reasonText(irregularity)],
    sale.awaits_confirmation && ["warn", words.desk.awaitsReview],
    sale.confirmation_case_number && ["plain", inCase(words.desk.accepted, sale.confirmation_case_number)],
    sale.or_less && !sale.settled_at && !sale.voided_at && ["warn", words.desk.notSettled],
    sale.settled_at && ["plain", inCase(words.desk.settled(linesText(program, sale.granted_lines)), sale.settlement_case_number)],
    sale.voided_at && ["plain", inCase(words.desk.undone(moment(program, sale.voided_at)), sale.void_case_number)],
  ];
  return all.filter((remark) => Array.isArray(remark));
}

/** @param {Props & { sales: Purchase[] }} props */
function Sales({ found, subject, sales }) {
  const { program } = subject;
  /** @param {Purchase} purchase */
  const row = (purchase) => {
    // Only sales with lines can be lowered.
    const hasLines = purchase.lines.length > 0;
    const lines = hasLines ? purchase.lines : [{ product: purchase.product, quantity: String(purchase.quantity) }];
    const place = `${moment(program, purchase.sold_at)} · ${siteName(found, purchase.site_code) || purchase.region}`;
    const sale = { id: purchase.request_id, lines, place };
    // As on the receipt of a till.
    const reference = purchase.request_id.slice(0, 8).toUpperCase();
    const buttons = purchase.awaits_confirmation
      ? [
          correcting(words.task.accept, () => review(subject, sale, true), place),
          correcting(words.task.reject, () => review(subject, sale, false), place),
        ]
      : [
          hasLines && !purchase.settled_at && correcting(words.task.lower, () => lower(subject, sale), place),
          correcting(words.task.undo, () => undo(subject, sale), place),
        ];
    return html`<li key=${sale.id} class=${purchase.voided_at ? "undone" : ""}>
      <div><strong>${linesText(program, lines)}</strong><p class="soft">${place} · ${reference}</p>
        <ul class="tags">${remarks(program, purchase).map(([look, text]) => html`<li class=${look}>${text}</li>`)}</ul></div>
      <div>${!purchase.voided_at && buttons}</div>
    </li>`;
  };
  return html`<section aria-labelledby="sales"><h2 id="sales">${words.desk.sales}</h2>
    ${sales.length === 0 && html`<p>${words.desk.noSales}</p>`}<ul class="rows entries">${sales.map(row)}</ul>
  </section>`;
}

/** @param {Props & { holder: Holder }} props */
function Denials({ found, subject: { program }, holder }) {
  const rows = holder.denials.map(
    ({ site_code: site, lines, verdict }) => html`<li><strong class="HEALTH_BAD">${reasonText(verdict)}</strong>
      <p class="soft">${moment(program, verdict.decided_at)} · ${siteName(found, site)}</p>
      ${[words.desk.askedFor(linesText(program, lines)), ...denialFacts(program, lines, verdict)].map((fact) => html`<p>${fact}</p>`)}
    </li>`,
  );
  return html`<section class=${found.sales ? "" : "wide"} aria-labelledby="denials"><h2 id="denials">${words.desk.denials}</h2>
    <p>${rows.length === 0 && words.desk.noDenials} ${words.desk.checksNotListed}</p><ul class="rows">${rows}</ul>
  </section>`;
}

/** @param {Props} props */
export function HolderSections(props) {
  const { holder, sales } = props.found;
  const { program } = props.subject;
  const hasRegister = listsLimits(program);
  return html`${holder.balance && html`<${MayBuy} subject=${props.subject} balance=${holder.balance} siteStatus=${props.found.own_site_status} />`}
    ${hasRegister && html`<${Register} ...${props} holder=${holder} />`}
    <${Limits} program=${program} holder=${holder} isWide=${!hasRegister} />
    ${sales && html`<${Sales} ...${props} sales=${sales} />`}
    <${Denials} ...${props} holder=${holder} />`;
}
