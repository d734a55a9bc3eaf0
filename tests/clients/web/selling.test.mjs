// "Are we selling?": the console's headline and history, while the processes of a demo of its own are killed one by one.
// As behind a load balancer, the console reaches only the first gateway, and the sales go to the second.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { barriers, launch, quorate, startConsole, until } from "./browser.mjs";
import { editOverview } from "./console.mjs";
import { startDemo } from "./demo.mjs";

const SALES = 7;

const demo = startDemo(["--gateways=2", "--shards=2"]);
let browser;
let started;
let page;

before(async () => {
  [browser] = await Promise.all([launch(), demo.ready()]);
  process.env.QUORATE_CONTEXT = demo.contextAt(1);
  page = await browser.newPage({ locale: "en-US" });
  page.on("pageerror", (error) => assert.fail(error.message));
  await openConsole();
});
after(async () => {
  started?.child.kill();
  await Promise.all([browser?.close(), demo.end()]);
});

async function openConsole() {
  started = await startConsole();
  await page.goto(started.address);
}

/** Waits until the page shows a text, and has it look at the cluster more often than it would. */
async function shows(selector, text) {
  const found = page.locator(selector, { hasText: text });
  const look = async () => {
    await page.evaluate(async () => {
      const { refresh, refreshActivity } = await import("/calls.js");
      await Promise.all([refresh(), refreshActivity()]);
    });
    return (await found.count()) > 0;
  };
  await until(look, `${selector} does not show ${text}`, 200);
}

const says = (level, headline) => shows(`.verdict[data-level=${level}] h2`, new RegExp(`^${headline}$`));
const sell = (count) => quorate("--context", demo.contextAt(2), "load", `--count=${count}`);

/** The sales in the answer from which the charts are drawn. */
const chartedSales = () =>
  page.evaluate(async () => {
    const { activity, refreshActivity } = await import("/calls.js");
    await refreshActivity();
    return activity.value?.steps.reduce((sum, step) => sum + step.calls.sales, 0);
  });

async function opensRunbook(title, name) {
  const problem = page.locator(".problems > ul > li", { hasText: title }).first();
  await problem.locator("summary").click();
  await problem.locator(".runbook", { hasText: name }).waitFor();
}

test("it is green only after a sale", async () => {
  await says("idle", "Ready to sell");
  sell(SALES);
  await says("good", "We are selling");
  await shows(".figures > div", new RegExp(`^Sales today${SALES} `));
  await shows(".verdict small", "Health of the cluster: ok");
  await shows(".figures > div", "Gateways2 / 2");
  await shows(".disks tr", /Node 3.*GiB free/s);
});

test("a quiet till is listed with its site", async () => {
  await page.route("**/call", (route) => {
    const { method, request } = route.request().postDataJSON();
    if (request.quiet_after_seconds) request.quiet_after_seconds = 1;
    return route.continue({ postData: { method, request } });
  });
  await shows(".tills", /Active0\s*Quiet[1-9]/);
  await page.getByRole("button", { name: "List quiet tills" }).click();
  await page.locator("#tills ~ .scrolls th", { hasText: "11000001" }).first().waitFor();
  await page.unrouteAll({ behavior: "wait" });
});

test("a problem that stops sales is red", async () => {
  const reported = (kind, selling) => (status) => {
    status.selling = selling;
    status.problems = [{ kind: `PROBLEM_KIND_${kind}`, selling, detail: "<b>text</b>", remedy: "", runbook: "" }];
  };
  const cutOff = (status) => {
    reported("GATEWAY_CUT_OFF", "SELLING_UNKNOWN")(status);
    status.gateway_cut_off = true;
  };
  const cases = [
    [reported("RESTORING", "SELLING_NO"), "stopped", "We are not selling", "A backup is being restored"],
    [reported("NO_PROGRAM_IN_FORCE", "SELLING_NO"), "stopped", "We are not selling", "No program is in force"],
    [reported("CALLS_FAILING", "SELLING_NO"), "stopped", "We are not selling", "Calls are failing"],
    [reported("SHARD_WITHOUT_LEADER", "SELLING_PARTLY"), "stopped", "Some people cannot buy", "Shards have no leader"],
    [reported("OF_A_LATER_RELEASE", "SELLING_UNKNOWN"), "stopped", "Probably not selling", "Another problem · <b>text</b>"],
    [cutOff, "stopped", "Cannot tell whether we are selling", "This gateway is cut off"],
    [reported("CALLS_FAILING", "SELLING_UNKNOWN"), "warning", "Cannot tell whether we are selling", "Calls are failing"],
  ];
  let edit = () => {};
  await editOverview(page, ({ status }) => edit(status));
  for (const [change, level, headline, problem] of cases) {
    edit = change;
    await shows(".problems", problem);
    await says(level, headline);
  }
  await page.unrouteAll({ behavior: "wait" });
});

test("the headline does not outlast its data", async () => {
  const frozen = await browser.newPage({ locale: "en-US", storageState: await page.context().storageState() });
  await frozen.clock.install();
  await frozen.goto(page.url());
  await frozen.locator(".figures", { hasText: "3 / 3" }).waitFor();
  await frozen.route("**/call", () => {});
  const isUnknown = async () => {
    await frozen.clock.fastForward(10_000);
    return (await frozen.locator(".verdict[data-level=unknown]", { hasText: "out of date" }).count()) === 1;
  };
  await until(isUnknown, "the headline stays although no answer arrives");
  assert.doesNotMatch(await frozen.locator(".figures").textContent(), /3 \/ 3/);
  await frozen.close();
});

test("without the console's process it cannot tell, and a new one shows the same history", async () => {
  started.child.kill("SIGKILL");
  await says("unknown", "Cannot tell whether we are selling");
  await openConsole();
  await until(async () => (await chartedSales()) === SALES, "the sales are not in the history");
  await page
    .locator(".plot text.x", { hasText: /^\d\d:\d\d$/ })
    .first()
    .waitFor();
  await page.locator(".plot text.y").first().waitFor();
});

test("with one dead node we sell, with a warning and its runbook", async () => {
  demo.kill("node-3");
  sell(1);
  await says("warning", "We are selling, with a warning");
  await opensRunbook("A node is down", "QuorateNodeDown");
  assert.deepEqual(await barriers(page), []);
});

test("a gateway that is gone stays listed, and its sales stay in the history", async () => {
  await until(async () => (await chartedSales()) >= SALES + 1, "the last sale is not in the history");
  demo.kill("gateway-2", "SIGSTOP");
  try {
    await shows("#gateways ~ .scrolls tr", /gone/);
    await shows(".problems", "A gateway is gone");
    assert.ok((await chartedSales()) >= SALES + 1);
  } finally {
    demo.kill("gateway-2", "SIGCONT");
  }
});

test("with two dead nodes we do not sell", async () => {
  demo.kill("node-2");
  await says("stopped", "We are not selling");
  await opensRunbook("Shards have no leader", "QuorateShardWithoutLeader");
  await shows(".figures > div", new RegExp(`^Sales today${SALES + 1} `));
  await page.emulateMedia({ colorScheme: "dark" });
  assert.deepEqual(await barriers(page), []);
});

test("once a gateway is gone too, it may be selling with those nodes", async () => {
  demo.kill("gateway-2");
  await says("stopped", "Cannot tell whether we are selling");
  await opensRunbook("This gateway is cut off", "GatewayCutOff");
});

test("without a gateway nothing is green, and the runbook is still there", async () => {
  demo.kill("gateway-1");
  await page.locator(".verdict[data-level=stopped]", { hasText: "No gateway answers" }).waitFor();
  assert.doesNotMatch(await page.locator(".figures").textContent(), /\d \/ \d/);
  await opensRunbook("No gateway answers", "QuorateGatewayDown");
});
