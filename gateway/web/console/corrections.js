// What the help desk can correct: sales, large paper sales, grants, rows of the register, holds, and cards.

import { download } from "./fields.js";
import { html, textOf } from "./format.js";
import { className, classOptions, day, linesText, productOf, productsOf } from "./programs.js";
import { millionths, quantity, readQuantity } from "./quantity.js";
import { words } from "./words.js";

/** @typedef {import("./case.js").Correction} Correction */
/** @typedef {import("./case.js").Values} Values */
/** @typedef {import("./programs.js").Program} Program */
/** @typedef {{ class: string, members: number, first_day: string, until: string, then: string }} Entitlement */

/**
 * What a correction is about. `names` has the fields of the request that name the holder or the site.
 * @typedef {{ program: Program, names: { citizen?: { number: string } }, reload: () => unknown }} Subject
 */

/**
 * A sale, and where and when it was made.
 * @typedef {{ id: string, lines: import("./programs.js").Line[], place: string }} Sale
 */

/** The ledger counts bytes, and a letter of most scripts has two or three. */
const REASON_BYTES_MAX = 200;

/**
 * @param {Subject} subject
 * @param {Omit<Correction, "reload" | "fields"> & Partial<Correction>} correction
 * @returns {Correction}
 */
function about({ names, reload }, correction) {
  return {
    fields: [],
    ...correction,
    reload,
    request(values, requestId) {
      /** @type {{ reason?: string }} */
      const request = correction.request(values, requestId);
      if (new TextEncoder().encode(request.reason?.normalize()).length > REASON_BYTES_MAX) throw new Error(words.task.tooLong);
      return { ...names, ...request };
    },
  };
}

/** @param {Values} values */
const grounds = (values) => ({ reason: values.reason, case_number: values.case });

/**
 * For the calls that have no field for the case number. The audit log has the same form for all.
 * @param {Values} values
 */
const groundsInOne = (values) => ({ reason: `case ${values.case}: ${values.reason}` });

/** @param {string} refusal of a void, a settlement or a grant */
const refusalText = (refusal) => textOf(words.refusal, refusal.replace(/^[A-Z]+_REFUSAL_/, ""));

/** @type {(subject: Subject, sale: Sale) => Correction} */
export const undo = (subject, sale) =>
  about(subject, {
    title: `${words.task.undo}: ${sale.place}`,
    plan: () => [words.task.willUndo(linesText(subject.program, sale.lines))],
    method: "CorrectSale",
    request: (values, requestId) => ({ request_id: requestId, sale_request_id: sale.id, ...grounds(values) }),
    refusal: ({ result }) => (result.voided ? "" : refusalText(result.refusal)),
  });

/** @type {(subject: Subject, sale: Sale) => Correction} */
export function lower(subject, sale) {
  const { program } = subject;
  /** @param {Values} values */
  const kept = (values) =>
    sale.lines.map((line, at) => {
      const { name, unit, decimals } = productOf(program, line.product);
      const read = readQuantity(values[`line-${at}`], decimals);
      if (read !== null && millionths(read) <= millionths(line.quantity)) return { product: line.product, quantity: read };
      throw new Error(words.task.wrongQuantity(name, quantity(line.quantity, unit), decimals));
    });
  return about(subject, {
    title: `${words.task.lower}: ${sale.place}`,
    fields: sale.lines.map((line, at) => ({
      name: `line-${at}`,
      label: words.task.handedOver(linesText(program, [line])),
      value: line.quantity,
      input: { required: true, inputmode: "decimal", dir: "ltr" },
    })),
    plan(values) {
      const [before, after] = [sale.lines, kept(values)].map((lines) => linesText(program, lines));
      // A sale can be lowered only once.
      if (before === after) throw new Error(words.task.notLower);
      return [words.task.willLower(before, after)];
    },
    method: "SettleSale",
    request: (values, requestId) => ({
      request_id: requestId,
      sale_request_id: sale.id,
      lines: kept(values),
      ...grounds(values),
    }),
    refusal: ({ result }) => (result.settled ? "" : refusalText(result.refusal)),
  });
}

/**
 * Gives the holder more of these products, once. No shop's stock changes.
 * @type {(subject: Subject, ids: string[], earlier: import("./holder.js").Balance["grants"]) => Correction}
 */
export function grant(subject, ids, earlier) {
  const { program } = subject;
  const products = productsOf(program).filter(({ id }) => ids.includes(id));
  /** @param {Values} values */
  const given = (values) => {
    const lines = products.map(({ id, name, decimals }) => {
      const read = readQuantity(values[`line-${id}`] || "0", decimals);
      if (read === null) throw new Error(words.task.noQuantity(name, decimals));
      return { product: id, quantity: read };
    });
    return lines.filter((line) => millionths(line.quantity) > 0n);
  };
  return about(subject, {
    title: words.task.grant,
    fields: products.map(({ id, name, unit }) => ({
      name: `line-${id}`,
      label: unit ? `${name} (${unit})` : name,
      value: "",
      input: { inputmode: "decimal", dir: "ltr" },
    })),
    plan(values) {
      if (given(values).length === 0) throw new Error(words.task.needsQuantity);
      return [words.task.willGrant(linesText(program, given(values))), words.task.grantLasts];
    },
    warning(values) {
      const same = earlier.find((one) => one.case_number === values.case);
      return same ? words.task.secondGrant(day(same.date), linesText(program, same.lines)) : "";
    },
    method: "Grant",
    request: (values, requestId) => ({ request_id: requestId, lines: given(values), ...grounds(values) }),
    refusal: (answer) => (answer.granted ? "" : refusalText(answer.refusal)),
  });
}

/** @type {(subject: Subject, sale: Sale, confirmed: boolean) => Correction} */
export const review = (subject, sale, confirmed) =>
  about(subject, {
    title: `${confirmed ? words.task.accept : words.task.reject}: ${sale.place}`,
    plan: () => [(confirmed ? words.task.willAccept : words.task.willReject)(linesText(subject.program, sale.lines))],
    method: "ReviewLargeSale",
    request: (values) => ({ request_id: sale.id, confirmed, ...grounds(values) }),
    refusal: ({ result }) => ((result.outcome === "SLIP_OUTCOME_REJECTED") === confirmed ? words.refusal.reviewed : ""),
  });

/**
 * @param {Program} program
 * @param {Entitlement} row
 */
function rowText(program, row) {
  const end = row.until && words.desk.untilThen(day(row.until), className(program, row.then || "other"));
  const start = row.first_day && `${words.desk.firstDay}: ${day(row.first_day)}`;
  return [className(program, row.class), `${words.desk.members}: ${row.members}`, start, end].filter(Boolean).join(" · ");
}

/**
 * The time of a change: when the holder was looked up, by the ledger's clock. What somebody has changed since then stays.
 * @param {string} readAt
 * @param {string} [changedAt] the stored time, which the change must follow
 */
export const decidedAt = (readAt, changedAt) =>
  new Date(Math.max(Date.parse(readAt), changedAt ? Date.parse(changedAt) + 1 : 0)).toISOString();

/** @param {{ is_outdated: boolean }} answer */
const outdated = (answer) => (answer.is_outdated ? words.refusal.outdated : "");

/** @type {(subject: Subject, present: Entitlement | undefined, at: string) => Correction} */
export function setRow(subject, present, at) {
  const { program } = subject;
  const options = classOptions(program);
  /** @type {(values: Values) => Entitlement} */
  const wanted = ({ class: id, members, first_day, until, then }) =>
    // biome-ignore lint/suspicious/noThenProperty: the contract's name, and no function
    ({ class: id, members: Number(members), first_day, until, then: until && then !== "other" ? then : "" });
  return about(subject, {
    title: words.task.setRow,
    fields: [
      { name: "class", label: words.desk.class, options, value: present?.class ?? "other" },
      {
        name: "members",
        label: words.desk.members,
        value: String(present?.members ?? 1),
        input: { type: "number", min: 1, max: 999, required: true },
      },
      {
        name: "first_day",
        label: words.task.firstDay,
        value: present?.first_day ?? "",
        input: { type: "date", max: "9999-12-31" },
      },
      { name: "until", label: words.task.until, value: present?.until ?? "", input: { type: "date", max: "9999-12-31" } },
      { name: "then", label: words.task.classAfter, options, value: present?.then || "other" },
    ],
    plan(values) {
      if (!values.until && values.then !== "other") throw new Error(words.task.needsUntil);
      const before = present ? rowText(program, present) : words.desk.noRow;
      return [words.task.before(before), words.task.after(rowText(program, wanted(values))), words.task.staysUntilImport];
    },
    method: "CorrectRegisterRow",
    request: (values) => ({ values: wanted(values), decided_at: at, ...groundsInOne(values) }),
    refusal: outdated,
  });
}

/**
 * A hold without a time follows every earlier order.
 * @type {(subject: Subject, isHeld: boolean, at?: string) => Correction}
 */
export const setHold = (subject, isHeld, at) =>
  about(subject, {
    title: isHeld ? words.task.hold : words.task.release,
    plan: () => [isHeld ? words.task.willHold : words.task.willRelease],
    method: "SetHold",
    request: (values) => ({ is_held: isHeld, decided_at: at, ...groundsInOne(values) }),
    refusal: outdated,
  });

/**
 * The request names the serial, so that sending it again does not block a replacement. Without one, it blocks all cards issued so far.
 * @type {(subject: Subject, serial?: number) => Correction}
 */
export const blockCards = (subject, serial) =>
  about(subject, {
    title: words.task.block,
    plan: () => [words.task.willBlock],
    method: "BlockCards",
    request: (values) => ({ below_serial: serial === undefined ? 0 : serial + 1, ...groundsInOne(values) }),
  });

/**
 * The page with the new card is kept only while the dialog is open.
 * @type {(subject: Subject, serial: number) => Correction}
 */
export const replaceCard = (subject, serial) =>
  about(subject, {
    title: words.task.replace,
    plan: () => [words.task.checkDocument, words.task.willBlock],
    method: "ReplaceCard",
    request: (values) => ({ below_serial: serial + 1, ...groundsInOne(values) }),
    result: ({ page }) => html`<p>${words.task.printCard}</p>
      <button class="make" onClick=${() => download("card.html", "text/html", page)}>${words.task.saveCard}</button>`,
  });
