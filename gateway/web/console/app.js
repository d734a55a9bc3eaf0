// The operator's page: the cluster as it is now, and what an operator can change.

import { html, render, signal } from "./libraries.js";
import { Charts, Figures } from "./activity.js";
import { call, follow, hasRole, isStaff, overview, signedOut, tryTo, verdict, waits } from "./calls.js";
import { Button, Dialog } from "./change.js";
import { Archives, Disks, Gateways, Tills } from "./fleet.js";
import { clock, gibibytes, number, perSecond, time, Wide } from "./format.js";
import { Headline, Problems } from "./headline.js";
import { PendingChanges } from "./pending.js";
import { Placement } from "./placement.js";
import { Person, SignIn } from "./session.js";
import { OtherView, Tabs, view } from "./views.js";
import { language, words } from "./words.js";

/** Log entries by which a replica may lag before it is shown as behind. */
const LAG_MAX = 1000;
/** Operations that are listed. */
const OPERATIONS_SHOWN = 8;
/** With more columns, they are narrow, and only every eighth has its number. */
const WIDE_COLUMNS_MAX = 24;
/** With more data shards, a column stands for several. */
const SINGLE_SHARDS_MAX = 64;
const SHARDS_PER_COLUMN = 8;

const symbols = { leads: "●", follows: "○", behind: "◐", copying: "+", bad: "!", unheard: "?" };

function replicaState(replica, shard) {
  if (replica.health === "HEALTH_BAD") return "bad";
  if (replica.health !== "HEALTH_OK") return "unheard";
  if (!replica.voter) return "copying";
  if (shard.leader_node === replica.node_id) return "leads";
  return replica.lag > LAG_MAX ? "behind" : "follows";
}

const worstFirst = ["bad", "unheard", "behind", "copying", "leads", "follows"];

/** The worst state of each node's replicas of these shards, by the id of the node. */
function worstStates(shards) {
  const worst = new Map();
  for (const shard of shards) {
    for (const replica of shard.replicas) {
      const states = [worst.get(replica.node_id), replicaState(replica, shard)];
      worst.set(replica.node_id, worstFirst.find((state) => states.includes(state)));
    }
  }
  return worst;
}

/** The columns of the table, by number. The system shard has its own. */
function columnsOf(all) {
  const rest = [...all].sort((a, b) => a.shard - b.shard);
  const size = countDataShards(all) > SINGLE_SHARDS_MAX ? SHARDS_PER_COLUMN : 1;
  const columns = [];
  while (rest.length > 0) {
    const shards = rest.splice(0, rest[0].shard === 0 ? 1 : size);
    const [first, last] = [shards[0].shard, shards.at(-1).shard];
    columns.push({ states: worstStates(shards), first, name: `${words.shard} ${first === last ? first : `${first}–${last}`}` });
  }
  return columns;
}

/** A node's cells. In a large cluster most columns are empty, so empty neighbours share a cell. */
function cellsOf(node, columns) {
  const cells = [];
  for (const { states, name } of columns) {
    const [state, last] = [states.get(node.node_id), cells.at(-1)];
    if (!state && last && !last.state) last.span += 1;
    else cells.push({ state, name, span: 1 });
  }
  return cells.map(({ state, name, span }) =>
    state
      ? html`<td class=${state} aria-label=${words.replica[state]} title=${name}>${symbols[state]}</td>`
      : html`<td class="none" colspan=${span}></td>`,
  );
}

const countDataShards = (shards) => shards.filter(({ shard }) => shard !== 0).length;

/** An operation, whose plan the cluster makes. */
const operation = (name, kind) => {
  const [[type, value]] = Object.entries(kind);
  return {
    title: words.operation[type](value),
    name,
    async plan() {
      const { moves, splits } = await call("plan", { kind });
      const steps = [...moves.map(words.move), ...splits.map(words.operation.split_shard)];
      if (splits.length > 0) return [words.splitCosts, ...steps];
      return steps.length > 0 ? steps : [words.noMoves];
    },
    method: "StartOperation",
    request: () => ({ kind }),
  };
};

function NodeButtons({ node }) {
  const name = `node-${node.node_id}`;
  const button = (text, kind) => html`<${Button} text=${text} change=${operation(name, { [kind]: node.node_id })} />`;
  if (!node.drained) return button(words.drain, "drain_node");
  return html`${button(words.giveBack, "return_node")}${node.replicas === 0 && button(words.remove, "remove_node")}`;
}

function Shards() {
  const { status } = overview.value;
  const allowsChanges = overview.value.allows_changes && hasRole("cluster");
  const nodes = [...status.nodes].sort((a, b) => a.zone.localeCompare(b.zone) || a.node_id - b.node_id);
  const columns = columnsOf(status.shards);
  const hint = columns.length < status.shards.length ? words.groupsHint(SHARDS_PER_COLUMN) : words.shardsHint;
  const row = (node, at) => html`<tr key=${node.node_id} class=${at > 0 && nodes[at - 1].zone !== node.zone ? "zone" : ""}>
    <th scope="row">${node.node_id}</th><td>${node.zone}</td><td class=${node.health}>${words.health[node.health]}</td>
    ${cellsOf(node, columns)}
    <td class="number">${node.leaders}</td><td class="number">${gibibytes(node.memory_bytes)}</td>
    ${allowsChanges && html`<td><${NodeButtons} node=${node} /></td>`}
  </tr>`;
  const toStock = status.shards.reduce((all, shard) => all + shard.outbox_pending, 0);
  const isDense = columns.length > WIDE_COLUMNS_MAX;
  const heading = ({ first, name }, at) =>
    html`<th scope="col" class="shard" aria-label=${name}>${(!isDense || at % 8 === 0) && first}</th>`;
  const faults = [...status.nodes, ...status.shards].filter((one) => one.detail);
  const named = (one) => (one.address ? `${words.node} ${one.node_id}` : `${words.shard} ${one.shard}`);
  return html`<section class="wide" aria-labelledby="shards">
    <div class="title"><h2 id="shards">${words.shards}</h2><p class="soft">${hint} ${words.toStock}: ${number(toStock)}</p>
      <${Button} text=${words.double} change=${operation(status.cluster_id, { split_until: 2 * countDataShards(status.shards) })} />
      <${Button} text=${words.balance} change=${operation(status.cluster_id, { balance: {} })} /></div>
    <${Wide} of="shards"><table class="shards ${isDense ? "dense" : ""}">
      <thead><tr><th scope="col">${words.node}</th><th scope="col">${words.zone}</th><td></td>
        ${columns.map(heading)}
        <th scope="col" class="number">${words.leads}</th><th scope="col" class="number">${words.memory}</th>
        ${allowsChanges && html`<th scope="col">${words.change}</th>`}
      </tr></thead>
      <tbody>${nodes.map(row)}</tbody>
    </table><//>
    <ul class="legend">${Object.entries(symbols).map(
      ([state, symbol]) => html`<li><i class=${state} aria-hidden="true">${symbol}</i> ${words.replica[state]}</li>`,
    )}</ul>
    <${Placement} status=${status} />
    <ul>${faults.map((one) => html`<li>${named(one)}: <span lang="en">${one.detail}</span></li>`)}</ul>
  </section>`;
}

function Operations() {
  const newest = overview.value.operations.slice(-OPERATIONS_SHOWN).reverse();
  const row = (one) => {
    const [[type, value]] = Object.entries(one.kind);
    const title = words.operation[type]?.(value) ?? type;
    const steps = words.steps(one.steps_done, one.steps_done + one.steps_left);
    const isUnderWay = one.state === "OPERATION_STATE_UNDER_WAY";
    const waited = waits.value.get(one.number)?.seconds;
    const end = {
      title: `${words.end}: ${title}`,
      name: `operation-${one.number}`,
      plan: () => [steps, words.staysMoved],
      method: "CancelOperation",
      request: () => ({ number: one.number }),
    };
    return html`<li key=${one.number}>
      <strong>${title}</strong> <span class="soft">${words.state[one.state]} · ${one.started_by}</span>
      ${isUnderWay && html`<progress aria-label=${title} max=${one.steps_done + one.steps_left || 1} value=${one.steps_done}></progress>
        <p>${steps}</p>`}
      ${one.detail && html`<p>${one.shard !== undefined && `${words.shard} ${one.shard}: `}<span lang="en">${one.detail}</span></p>`}
      ${isUnderWay && waited > 0 && html`<p class="soft">${words.waited(waited)}</p>`}
      ${isUnderWay && html`<${Button} text=${words.end} change=${end} />`}
    </li>`;
  };
  return html`<section aria-labelledby="operations"><h2 id="operations">${words.operations}</h2>
    ${newest.length === 0 && html`<p>${words.noOperations}</p>`}<ul class="rows">${newest.map(row)}</ul>
  </section>`;
}

const counts = ["serving", "waiting", "guaranteed", "served_recently", "rejected_recently"];

/** Adds up what the gateways report, by type of site. The last type is empty, for logins. */
function total(gateways) {
  const byType = new Map();
  for (const one of gateways.flatMap((gateway) => gateway.site_types)) {
    const sum = byType.get(one.site_type) ?? { type: one.site_type, ...Object.fromEntries(counts.map((name) => [name, 0])) };
    for (const name of counts) sum[name] += one[name];
    byType.set(one.site_type, sum);
  }
  return [...byType.values()].sort((a, b) => Number(!a.type) - Number(!b.type) || a.type.localeCompare(b.type));
}

/** The console's own names are Korea's. An extended default program names the types itself. */
function siteTypeName(type) {
  const { languages } = overview.value;
  if (!languages || !type) return words.siteType[type] ?? type;
  const names = languages.find((one) => one.language.split("-")[0] === language) ?? languages[0];
  return names?.site_types[type] ?? type;
}

function Admission() {
  const reported = overview.value.status.gateways.flatMap((gateway) => gateway.admission ?? []);
  const [places, siteTypes] = [reported.reduce((sum, gateway) => sum + gateway.places, 0), total(reported)];
  const share = (value) => (100 * Math.min(value, places)) / Math.max(places, 1);
  const row = (one) => html`<tr key=${one.type}>
    <th scope="row">${siteTypeName(one.type)}</th>
    <td class="number">${number(perSecond(one.served_recently))}</td>
    <td class="number">${number(perSecond(one.rejected_recently))}</td>
    <td class="number">${one.waiting}</td>
    <td><svg class="use" viewBox="0 0 100 8" preserveAspectRatio="none" role="img" aria-label=${words.use(one.serving, places, one.guaranteed)}>
      <rect width="100" height="8" /><rect class="used" width=${share(one.serving)} height="8" /><rect class="mark" x=${share(one.guaranteed) - 1} width="1" height="8" />
    </svg></td>
  </tr>`;
  return html`<section aria-labelledby="admission"><h2 id="admission">${words.admission}</h2><p>${words.admissionHint}</p>
    <${Wide} of="admission"><table>
      <thead><tr><td></td><th scope="col" class="number">${words.served} <small>${words.perSecond}</small></th>
        <th scope="col" class="number">${words.rejected} <small>${words.perSecond}</small></th><th scope="col" class="number">${words.waiting}</th><td></td></tr></thead>
      <tbody>${siteTypes.map(row)}</tbody>
    </table><//>
  </section>`;
}

function Programs() {
  const { status, rules, default_program: defaultProgram } = overview.value;
  const rule = ({ name, facts }) => html`<details lang="en"><summary>${name}</summary>
    <dl>${facts.map(([fact, value]) => value && html`<dt>${fact}</dt><dd>${value}</dd>`)}</dl></details>`;
  return html`<section aria-labelledby="programs"><h2 id="programs">${words.programs}</h2>
    <${Wide} of="programs"><table><thead><tr><th scope="col">${words.program}</th><th scope="col">${words.version}</th><th scope="col">${words.inForce}</th></tr></thead>
      <tbody>${status.programs.map(
        (one) => html`<tr><th scope="row">${one.program === defaultProgram ? words.defaultProgram(one.program) : one.program}</th>
          <td>${one.version}</td><td>${one.shards_current} / ${one.shards_total}</td></tr>`,
      )}</tbody></table><//>
    ${rules.map(rule)}
    <${PendingChanges} />
  </section>`;
}

const query = signal("");
/** What was searched for, and the sites that were found. */
const found = signal({ text: "", sites: [] });
/** The site whose devices are shown, and these. */
const devices = signal(null);
const siteProblem = signal("");

async function search() {
  const text = query.value.trim();
  let sites = [];
  devices.value = null;
  await tryTo(async () => {
    sites = await call("sites", text);
  }, siteProblem);
  found.value = { text, sites };
}

/** Whether the search can only mean this site. Its neighbours are found, too. */
function isMeant(site) {
  const { text, sites } = found.value;
  const isNamed = (one) => one.code === text || one.name === text;
  return sites.length === 1 || (isNamed(site) && sites.filter(isNamed).length === 1);
}

function choose(site) {
  query.value = site.code;
  search();
}

const showDevices = (site) =>
  tryTo(async () => {
    devices.value = null;
    const answer = await call("ListDevices", { site_code: site.code });
    devices.value = { site, list: answer.devices };
  }, siteProblem);

function Devices() {
  if (!devices.value) return null;
  const { site, list } = devices.value;
  const again = () => void showDevices(site);
  const revoke = (device) => ({
    title: `${words.revoke}: ${site.name ?? site.code}, ${device.device_id}`,
    name: device.device_id,
    needsReason: true,
    plan: () => [words.willRevoke],
    method: "RevokeDevice",
    request: (reason) => ({ site_code: site.code, device_id: device.device_id, reason }),
    done: again,
  });
  const issue = {
    title: `${words.newTill}: ${site.name ?? site.code}`,
    name: site.code,
    plan: () => [words.willIssue],
    method: "IssueEnrollmentCodes",
    request: () => ({ sites: [{ site_code: site.code }] }),
    done: ({ sites: [{ codes, error }] }) => error || words.code(codes[0].code, codes[0].device_id),
  };
  const row = (device) => html`<tr>
    <th scope="row">${device.device_id}</th><td>${time(device.enrolled_at)}</td>
    <td>${device.revocation ? `${time(device.revocation.revoked_at)}, ${device.revocation.operator}: ${device.revocation.reason}` : ""}</td>
    <td>${!device.revocation && html`<${Button} text=${words.revoke} change=${revoke(device)} />`}</td>
  </tr>`;
  return html`<h3>${site.name ?? site.code}</h3>
    ${list.length === 0
      ? html`<p>${words.noDevices}</p>`
      : html`<${Wide} of="sites"><table><thead><tr><th scope="col">${words.device}</th><th scope="col">${words.enrolled}</th><th scope="col">${words.revokedAt}</th><td></td></tr></thead>
          <tbody>${list.map(row)}</tbody></table><//>`}
    <${Button} text=${words.newTill} change=${issue} />`;
}

function Sites() {
  const change = (site, text, plan, state) => {
    const asked = {
      title: `${text}: ${site.name ?? site.code}`,
      name: site.code,
      plan: async () => [plan, ...(state.closed ? await call("stranding-programs", site.code) : []).map(words.willStrand)],
      method: "SuspendSite",
      request: () => ({ site_code: site.code, ...state }),
      // The public listeners know it a moment later.
      done: () => void setTimeout(search, 1000),
    };
    return html`<${Button} text=${text} change=${asked} />`;
  };
  const row = (site) => {
    const state = !site.name ? words.notPublic : site.suspended ? words.suspended : words.selling;
    return html`<li key=${site.code}><strong>${site.name ?? site.code}</strong> <span class="soft">${[site.code, site.address, state].filter(Boolean).join(" · ")}</span>
      ${isMeant(site) ? buttons(site) : html`<button aria-label=${`${words.choose}: ${site.code}`} onClick=${() => choose(site)}>${words.choose}</button>`}</li>`;
  };
  const buttons = (site) => {
    const isOpen = site.name && !site.suspended;
    return html`<div class="buttons">${hasRole("auditor", "registrar") && html`<button aria-label=${`${words.showDevices}: ${site.code}`} onClick=${() => showDevices(site)}>${words.showDevices}</button>`}
      ${isOpen && change(site, words.suspend, words.willSuspend, { suspended: true })}
      ${site.name && change(site, words.closeSite, words.willClose, { suspended: true, closed: true })}
      ${!isOpen && change(site, words.resume, words.willResume, { suspended: false })}</div>`;
  };
  const submit = (event) => {
    event.preventDefault();
    search();
  };
  return html`<section aria-labelledby="sites"><h2 id="sites">${words.sites}</h2>
    <form role="search" onSubmit=${submit}><label>${words.findSite}
      <input type="search" autocomplete="off" required value=${query.value} onInput=${(event) => (query.value = event.target.value)} /></label><button>${words.find}</button></form>
    <p role="alert">${siteProblem.value}</p>
    <ul class="rows">${found.value.sites.map(row)}</ul><${Devices} />
  </section>`;
}

const audit = signal(null);
const auditProblem = signal("");

const verify = () =>
  tryTo(async () => {
    audit.value = await call("audit");
  }, auditProblem);

function Audit() {
  const log = audit.value;
  const row = (entry) => html`<tr key=${entry.number}>
    <td>${time(entry.at_ms)}</td><td>${entry.operator}</td><td>${entry.action}</td><td>${entry.subject}</td></tr>`;
  return html`<section class="wide" aria-labelledby="audit"><h2 id="audit">${words.audit}</h2><p>${words.auditHint}</p>
    <button onClick=${verify}>${words.verify}</button>
    <p role="alert">${auditProblem.value || log?.fault}</p>
    <p role="status">${log && !log.fault && html`<strong class="HEALTH_OK">${words.intact(log.total)}</strong>`}</p>
    ${log && html`<p class="soft known">${words.lastEntry(log.last)}</p>
      <${Wide} of="audit"><table>
        <thead><tr>${[words.time, words.operator, words.action, words.subject].map((name) => html`<th scope="col">${name}</th>`)}</tr></thead>
        <tbody>${log.entries.map(row)}</tbody></table><//>`}
  </section>`;
}

const Cluster = () => html`<main class=${verdict.value.isCurrent ? "" : "stale"}><${Headline} /><${Problems} />
  ${overview.value && html`<${Figures} /><${Charts} /><div class="fleet"><${Gateways} /><${Disks} /><${Tills} /><${Archives} /></div>
    <${Shards} /><${Operations} /><${Admission} /><${Programs} /><${Sites} />${hasRole("auditor") && html`<${Audit} />`}`}</main>`;

function App() {
  if (signedOut.value) return html`<${SignIn} />`;
  const state = overview.value;
  return html`<header><img src="/icon.svg" alt="" width="26" height="26" /><h1>${state?.status.cluster_id ?? "Quorate"}</h1><${Tabs} />
      ${state && !state.allows_changes && html`<span class="soft">${words.onlyShows}</span>`}
      ${state && html`<span class="soft updated">${words.updated(clock(state.receivedAt, true))}</span>`}<${Person} /></header>
    ${state?.expiries.map((one) => html`<p class="notice expiry" role="status">${(isStaff() ? words.session.expiry : words.expiry[one.kind])(time(one.at_ms))}</p>`)}
    ${view.value === "cluster" ? html`<${Cluster} />` : html`<${OtherView} />`}
    <${Dialog} />`;
}

document.documentElement.lang = language;
render(html`<${App} />`, document.body);
follow();
