// The files of deploy/proxies with the real HAProxy and nginx, each in front of two gateways of a demo. `make test-proxies` runs it.

import assert from "node:assert/strict";
import { connect } from "node:net";
import { after, before, describe, test } from "node:test";
import {
  connectionsMax,
  endCluster,
  get,
  open,
  otherAuthority,
  proxies,
  proxyAddress,
  sectionFor,
  share,
  startCluster,
  startGateway,
  startProxy,
  web,
} from "./proxied.mjs";

const { launch, quorate, until } = await import(`${web}/browser.mjs`);
const { customer, enrol, sell } = await import(`${web}/till.mjs`);

let customers = 0;

before(startCluster);
after(endCluster);

for (const [name, proxy] of Object.entries(proxies)) {
  describe(name, { timeout: 600_000 }, () => {
    const gateways = [];
    let front;

    before(async () => {
      while (gateways.length < 2) gateways.push(await startGateway(sectionFor(proxy)));
      front = await startProxy(proxy, gateways);
    });
    after(() => Promise.all([front, ...gateways].map((child) => child?.stop())));

    const sellsOnce = () => {
      const { verdict } = front.quorate("--timeout=30s", "sell", customer(customers++));
      assert.equal(verdict.decision, "DECISION_GRANTED");
    };
    const hasSeen = (gateway, address) => gateway.events().some(({ client }) => client?.split(":")[0] === address);
    const seenBy = async (address) => {
      await until(() => gateways.some((gateway) => hasSeen(gateway, address)), `no gateway has seen ${address}`);
      return gateways.find((gateway) => hasSeen(gateway, address));
    };

    test("a terminal sells, and an operator keeps the role in their certificate", async () => {
      sellsOnce();
      assert.ok(front.quorate("admin", "status").nodes.length >= 3);
      await seenBy("127.0.0.1");
    });

    test("every listener sees the client's address, and not one that the client claims", async () => {
      const headers = { "X-Forwarded-For": "192.0.2.7" };
      assert.equal((await get(`${front.public}/`, { from: "127.0.1.1", headers })).status, 200);
      assert.equal((await get(`${front.tills}/`, { from: "127.0.2.1", headers })).status, 200);
      const terminal = connect({ host: "127.0.0.1", port: front.terminalsPort, localAddress: "127.0.3.1" });
      terminal.on("error", () => {}).write("the start of a handshake");
      for (const address of ["127.0.1.1", "127.0.2.1", "127.0.3.1"]) await seenBy(address);
      terminal.destroy();
      assert.ok(!gateways.some((gateway) => hasSeen(gateway, "192.0.2.7")));
    });

    test("changes are streamed as they happen", async () => {
      const stream = await open(`${front.public}/v1/deltas`);
      await until(() => stream.body.includes("event: status"), "the first event has not arrived");
      front.quorate("stock", "receive", "1");
      await until(() => stream.body.includes("event: site"), "the change has not arrived");
      assert.ok(stream.body.length < 4096, "it has arrived only with a full buffer");
      stream.close();
    });

    test("each client gets the format that it has asked for", async () => {
      const types = ["text/csv", "application/json", "application/geo+json"];
      const hits = new Set();
      const askForAll = async () => {
        for (const type of types.flatMap((type) => [type, type])) {
          const { headers } = await get(`${front.public}/v1/sites?per_page=1`, { headers: { Accept: type } });
          assert.equal(headers["content-type"].split(";")[0], type);
          if (headers["x-cache"] === "HIT") hits.add(type);
        }
        // Only the file of nginx has a cache.
        return name !== "nginx" || hits.size === types.length;
      };
      await until(askForAll, "nothing comes from the cache");
    });

    test("a till in a browser is enrolled, sells, and uploads a slip", async () => {
      const browser = await launch({ flags: ["--ignore-certificate-errors"] });
      try {
        const page = await browser.newPage({ serviceWorkers: "block" });
        const [online, onPaper] = [customer(customers++), customer(customers++)];
        await enrol(page, "11000004", front.tills);
        await sell(page, online);
        await page.route("**/quorate.v1.*/*", (route) => route.abort());
        await sell(page, onPaper, "paper");
        await page.unroute("**/quorate.v1.*/*");
        await page.evaluate(() => dispatchEvent(new Event("online")));
        await page.locator(".state.good").waitFor();
        for (const number of [online, onPaper]) assert.equal(quorate("history", number).purchases.length, 1);
      } finally {
        await browser.close();
      }
    });

    test("neither the proxy's traffic nor its health checks cause a warning", () => {
      const aboutProxy = gateways.flatMap((gateway) => gateway.warnings()).filter(({ peer }) => peer === proxyAddress);
      assert.deepEqual(aboutProxy, []);
      assert.doesNotMatch(front.log(), /is DOWN|\[error\]/);
    });

    test("no request of a till goes to a gateway whose certificate the proxy cannot verify", async (context) => {
      const doubting = await startProxy(proxy, gateways, otherAuthority);
      context.after(() => doubting.stop());
      assert.ok([502, 503].includes((await get(`${doubting.tills}/`)).status));
    });

    test("when a gateway is killed, the other one serves everybody", async () => {
      await get(`${front.public}/`, { from: "127.0.4.1" });
      const killed = await seenBy("127.0.4.1");
      await killed.stop("SIGKILL");
      for (let round = 0; round < 4; round++) {
        sellsOnce();
        assert.equal((await get(`${front.tills}/`)).status, 200);
        assert.equal((await get(`${front.public}/`, { from: "127.0.4.1" })).status, 200);
      }
    });

    // One gateway is left, so both clients reach the same.
    test("one client cannot use up the connections of another", async () => {
      const streams = [];
      do streams.push(await open(`${front.public}/v1/deltas`, { from: "127.0.5.1" }));
      while (streams.at(-1).status === 200 && streams.length <= connectionsMax);
      const served = streams.length - 1;
      assert.ok(served > share / 2 && served <= share, `${served} streams`);
      streams.push(await open(`${front.public}/v1/deltas`, { from: "127.0.6.1" }));
      assert.equal(streams.at(-1).status, 200);
      for (const stream of streams) stream.close();
    });
  });
}

test("a gateway that does not list its proxy says so once for each listener", { timeout: 600_000 }, async (context) => {
  const gateway = await startGateway("");
  context.after(() => gateway.stop());
  const front = await startProxy(proxies.nginx, [gateway, gateway]);
  context.after(() => front.stop());
  for (let round = 0; round < 3; round++) {
    assert.throws(() => front.quorate("--timeout=1s", "check", customer(0)), { status: 5 });
    for (const page of [front.tills, front.public]) assert.equal((await get(page)).status, 200);
  }
  const keys = () => gateway.warnings().map(({ peer, message }) => `${peer} ${message.split(" ").at(-1)}`);
  await until(() => keys().length >= 3, "a warning is missing");
  const expected = ["public.forwarded_for", "terminals.proxy_protocol", "tills.forwarded_for"];
  assert.deepEqual(
    keys().sort(),
    expected.map((key) => `${proxyAddress} proxies.${key}`),
  );
});
