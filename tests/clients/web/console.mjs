// Shows the console a cluster other than the demo's, and reads the workbooks that it saves.

import { inflateRawSync } from "node:zlib";

/** Changes every answer about the whole cluster before the page gets it. */
export const editOverview = (page, edit) => editAnswers(page, "overview", edit);

/** The same for the answers of any method. */
export const editAnswers = (page, method, edit) =>
  page.route("**/call", async (route) => {
    if (route.request().postDataJSON().method !== method) return route.continue();
    const response = await route.fetch();
    const body = await response.json();
    edit(body.answer);
    await route.fulfill({ response, json: body });
  });

/**
 * Waits until the page shows 64 shards on 30 nodes. Each update changes something in every column.
 * @returns a function that counts the updates so far
 */
export async function showLargeCluster(page) {
  let updates = 0;
  await editOverview(page, ({ status }) => {
    const [node, shard] = [status.nodes[0], status.shards[0]];
    const replica = (at) => ({ ...shard.replicas[0], node_id: at, lag: updates });
    status.nodes = Array.from({ length: 30 }, (_, at) => ({ ...node, node_id: at + 1, zone: `zone-${at % 3}` }));
    status.shards = Array.from({ length: 64 }, (_, at) => {
      const members = [0, 1, 2].map((next) => ((at + next) % 30) + 1);
      return { ...shard, shard: at + 1, leader_node: members[updates % 3], replicas: members.map(replica) };
    });
    updates += 1;
  });
  await page.waitForFunction(() => document.querySelectorAll(".shards td.leads").length === 64);
  return () => updates;
}

/** The XML of a workbook's first sheet, which is the first file of its archive. */
export function tableOf(workbook) {
  const [header, nameLength, extraLength] = [30, workbook.readUInt16LE(26), workbook.readUInt16LE(28)];
  return inflateRawSync(workbook.subarray(header + nameLength + extraLength)).toString();
}
