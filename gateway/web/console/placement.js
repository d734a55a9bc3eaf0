// What an operator needs to decide where shards live: the goal, the bottlenecks, the lines between the zones, and the load of each shard.

import { html, milliseconds, number } from "./format.js";
import { words } from "./words.js";

/**
 * @typedef {{ shard: number, load?: { record_bytes: number, sales_per_minute?: number | null } | null }} Shard
 * @typedef {{ zone: string, other_zone: string, round_trip_us: number }} ZoneLine
 * @typedef {{ kind: string, zone: string, servers: string[] }} Bottleneck
 * @typedef {{ replicas: number, leader_zones: string[] }} Goal
 * @typedef {{ placement?: Goal | null, bottlenecks: Bottleneck[], zone_lines: ZoneLine[], shards: Shard[] }} Status
 */

/** Stands for a figure that the shard's leader has not measured yet. */
const UNKNOWN = "–";

/** @param {Shard} shard */
function row({ shard, load }) {
  const perMinute = load?.sales_per_minute ?? null;
  return html`<tr key=${shard}><th scope="row">${shard}</th>
    <td class="number">${load ? `${number(load.record_bytes / 2 ** 20)} MiB` : UNKNOWN}</td>
    <td class="number">${perMinute === null ? UNKNOWN : number(perMinute / 60)}</td></tr>`;
}

/** @param {Bottleneck} found */
function bottleneck({ kind, zone, servers }) {
  const texts = /** @type {Record<string, (servers: string, zone: string) => string>} */ (words.bottleneck);
  return html`<p key=${kind + zone}><strong>${texts[kind]?.(servers.join(", "), zone)}</strong></p>`;
}

/**
 * Shows nothing if the gateway is of a release without a placement goal.
 * @param {{ status: Status }} properties
 */
export function Placement({ status: { placement, bottlenecks, zone_lines, shards } }) {
  if (!placement) return null;
  const lines = zone_lines.map((line) => `${line.zone} ↔ ${line.other_zone} ${milliseconds(line.round_trip_us)}`);
  const data = shards.filter(({ shard }) => shard !== 0).sort((a, b) => a.shard - b.shard);
  return html`<p class="soft">${words.goal(placement.replicas, placement.leader_zones.join(" › ") || words.allZones)}
      ${lines.length > 0 && ` ${words.roundTrips}: ${lines.join(", ")}`}</p>
    ${bottlenecks.map(bottleneck)}
    <details><summary>${words.shardLoads}</summary><table>
      <thead><tr><th scope="col">${words.shard}</th>
        <th scope="col" class="number">${words.shardRecords}</th><th scope="col" class="number">${words.shardSales}</th></tr></thead>
      <tbody>${data.map(row)}</tbody>
    </table></details>`;
}
