// What sales depend on: gateways, disks, tills and the archive.

import { activity, activityProblem, call, hasRole, overview, QUIET_TIMES, quietAfter, refreshActivity, tryTo } from "./calls.js";
import { ago, clock, duration, gibibytes, html, number, perSecond, textOf, time, Wide } from "./format.js";
import { signal } from "./libraries.js";
import { words } from "./words.js";

/**
 * A `quorate.admin.v1.GatewayStatus`.
 * @typedef {object} Gateway
 * @property {string} name
 * @property {string} state
 * @property {boolean} public
 * @property {number} gone_ms
 * @property {string} release
 * @property {string} [started_at]
 * @property {{ sales: number }} [recent]
 */

/**
 * A `quorate.admin.v1.NodeStatus`.
 * @typedef {{ node_id: number, disk_free_bytes: number, disk_capacity_bytes: number }} ClusterNode
 */

/**
 * A `quorate.admin.v1.QuietTill`.
 * @typedef {{ site_code: string, site_name: string, device_id: string, quiet_seconds: number, sold_out: boolean }} Till
 */

/**
 * A `quorate.admin.v1.ArchiveStatus`.
 * @typedef {object} Archive
 * @property {{ place: string, restorable_from?: string, restorable_until?: string, proven_at?: string, notes: string[] }} report
 * @property {boolean} silent
 */

/** A fuller disk is marked, percent. */
const DISK_USED_MAX = 85;

const HEALTH_OF_GATEWAY = { GATEWAY_STATE_READY: "HEALTH_OK", GATEWAY_STATE_CONNECTED: "", other: "HEALTH_BAD" };

/** @param {Gateway} gateway */
function gatewayRow({ name, state, public: isPublic, gone_ms: goneMs, release, started_at: startedAt, recent }) {
  const started = startedAt && `${release} · ${words.started} ${ago((Date.now() - Date.parse(startedAt)) / 1000)}`;
  return html`<tr>
    <th scope="row">${name}<small title=${startedAt && time(startedAt)}>${started ?? (isPublic ? words.publicOnly : words.noReport)}</small></th>
    <td><span class=${textOf(HEALTH_OF_GATEWAY, state)}>${textOf(words.gatewayState, state)}</span>
      ${state === "GATEWAY_STATE_GONE" && html`<small>${ago(goneMs / 1000)}</small>`}</td>
    <td class="number">${recent ? number(60 * perSecond(recent.sales)) : "–"}</td>
  </tr>`;
}

export function Gateways() {
  const { gateways, other_gateways_unknown: areOthersUnknown } = overview.value.status;
  return html`<section aria-labelledby="gateways"><h2 id="gateways">${words.gateways}</h2>
    ${areOthersUnknown && html`<p>${words.onlyOwn}</p>`}
    <${Wide} of="gateways"><table>
      <thead><tr><th scope="col">${words.name}</th><th scope="col">${words.condition}</th>
        <th scope="col" class="number">${words.salesNow}</th></tr></thead>
      <tbody>${gateways.map(gatewayRow)}</tbody>
    </table><//>
  </section>`;
}

/** @param {ClusterNode} node */
const usedPercent = ({ disk_free_bytes: free, disk_capacity_bytes: capacity }) => (capacity ? 100 - (100 * free) / capacity : -1);

/** @param {ClusterNode} node */
function diskRow(node) {
  const used = usedPercent(node);
  const bar = html`<svg class="use ${used > DISK_USED_MAX ? "low" : ""}" viewBox="0 0 100 8" preserveAspectRatio="none" aria-hidden="true">
    <rect width="100" height="8" /><rect class="used" width=${used} height="8" /></svg>`;
  const free = node.disk_free_bytes || used >= 0 ? words.free(gibibytes(node.disk_free_bytes)) : words.notKnown;
  return html`<tr key=${node.node_id}><th scope="row">${words.node} ${node.node_id}</th><td>${used >= 0 && bar}</td>
    <td class="number">${free}<small>${used >= 0 && words.ofDisk(gibibytes(node.disk_capacity_bytes))}</small></td></tr>`;
}

/** The fullest first. */
export function Disks() {
  /** @type {ClusterNode[]} */
  const nodes = overview.value.status.nodes;
  const sorted = nodes.toSorted((a, b) => Math.round(usedPercent(b)) - Math.round(usedPercent(a)));
  return html`<section aria-labelledby="disks"><h2 id="disks">${words.disks}</h2>
    <${Wide} of="disks"><table class="disks"><tbody>${sorted.map(diskRow)}</tbody></table><//>
  </section>`;
}

/** The quiet tills as they were `at` the time of listing; null before that. */
const listed = signal(null);
const listProblem = signal("");

/** @param {Event} event */
function list(event) {
  event.preventDefault();
  tryTo(async () => {
    listed.value = null;
    const answer = await call("ListQuietTills", { quiet_after_seconds: quietAfter.value });
    listed.value = { ...answer, at: Date.now() };
  }, listProblem);
}

/** @param {{ target: HTMLSelectElement }} event */
function chooseQuietTime({ target }) {
  quietAfter.value = Number(target.value);
  listed.value = null;
  refreshActivity();
}

/** @param {{ tills: Till[], counts?: { quiet: number }, at: number }} answer */
function quietTills({ tills, counts, at }) {
  if (tills.length === 0) return html`<p role="status">${counts ? words.noQuietTills : words.notKnown}</p>`;
  /** @param {Till} till */
  const row = (till) => html`<tr>
    <th scope="row">${till.site_name}<small>${till.site_code}${till.sold_out && ` · ${words.isSoldOut}`}</small></th>
    <td>${till.device_id}</td><td>${clock(at - 1000 * till.quiet_seconds)}<small>${ago(till.quiet_seconds)}</small></td></tr>`;
  return html`<p role="status">${number(tills.length)} / ${number(counts?.quiet ?? 0)}, ${words.updated(clock(at, true))}</p>
    <${Wide} of="tills"><table>
      <thead><tr>${[words.site, words.device, words.lastCall].map((name) => html`<th scope="col">${name}</th>`)}</tr></thead>
      <tbody>${tills.map(row)}</tbody></table><//>`;
}

export function Tills() {
  const counts = activityProblem.value ? undefined : activity.value?.tills;
  return html`<section aria-labelledby="tills"><h2 id="tills">${words.tills}</h2>
    <dl class="tills"><div><dt>${words.activeTills}</dt><dd>${counts ? number(counts.active) : "–"}</dd></div>
      <div><dt>${words.quietTills}</dt><dd>${counts ? number(counts.quiet) : "–"}</dd></div></dl>
    <form onSubmit=${list}><label>${words.quietAfter}<select value=${quietAfter.value} onChange=${chooseQuietTime}>
      ${QUIET_TIMES.map((seconds) => html`<option value=${seconds}>${duration(seconds)}</option>`)}</select></label>
      ${hasRole("auditor", "registrar") && html`<button>${words.listQuiet}</button>`}</form>
    <p>${words.tillsHint}</p>
    <p role="alert">${listProblem.value}</p>
    ${listed.value && quietTills(listed.value)}
  </section>`;
}

/** @param {Archive} archive */
function archiveFacts({ report, silent }) {
  const { restorable_from: from, restorable_until: until, proven_at: provenAt } = report;
  const span = from && until && !silent && words.restorable(time(from), time(until));
  return html`<p>${report.place}</p>
    <p class=${span ? "HEALTH_OK" : "HEALTH_BAD"}>${span || (silent ? words.archiverSilent : words.notRestorable)}</p>
    ${provenAt && html`<p>${words.lastProven(time(provenAt))}</p>`}
    ${report.notes.map((note) => html`<p lang="en">${note}</p>`)}`;
}

/** Nothing, if no archiver has reported. That one is missing is among the problems. */
export function Archives() {
  /** @type {Archive[]} */
  const archives = overview.value.status.archives ?? [];
  if (archives.length === 0) return null;
  return html`<section aria-labelledby="archive"><h2 id="archive">${words.archive}</h2>${archives.map(archiveFacts)}</section>`;
}
