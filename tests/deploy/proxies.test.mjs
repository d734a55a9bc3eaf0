// The files of deploy/proxies with the real HAProxy and nginx, each in front of two gateways of a demo. `make test-proxies` runs it.
//
// Only addresses and paths of the files are replaced. Everything listens on loopback, where clients differ by their /24.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";

// A copy of tests/clients/web, which has its packages.
const web = process.env.QUORATE_WEB;
const { executable, quietFlags, quorate, until } = await import(`${web}/browser.mjs`);
const { startDemo } = await import(`${web}/demo.mjs`);
const { customer, enrol, sell } = await import(`${web}/till.mjs`);
const { chromium } = await import(`${web}/node_modules/playwright-core/index.mjs`);

/** Above the ports of the demo. */
let nextPort = Number(process.env.QUORATE_PORT_BASE ?? 27400) + 300;
const freshPorts = (...names) => Object.fromEntries(names.map((name) => [name, nextPort++]));

/** From here the proxies connect to the gateways. */
const proxyAddress = "127.0.9.1";
/** Connections of a gateway's listeners for terminals and for the public, and how many of them one network may have. */
const connectionsMax = 64;
const share = 56;

const directory = mkdtempSync(join(tmpdir(), "quorate-proxies-"));
// The workers of nginx are not root.
chmodSync(directory, 0o711);
const [certificate, key, both] = ["certificate.pem", "key.pem", "both.pem"].map((name) => join(directory, name));

const proxies = {
  HAProxy: {
    file: "haproxy.cfg",
    command: (file) => [process.env.HAPROXY, "-db", "-f", file],
    paths: { "/etc/ssl/private/quorate.pem": both },
  },
  nginx: {
    file: "nginx.conf",
    command: (file) => [process.env.NGINX, "-e", "stderr", "-g", "daemon off;", "-c", file],
    paths: {
      "/etc/ssl/certs/quorate.pem": certificate,
      "/etc/ssl/private/quorate.key": key,
      "/run/nginx.pid": join(directory, "nginx.pid"),
      "/var/log/nginx/error.log": "stderr",
      "/var/lib/nginx": directory,
    },
  },
};

let demo;
let demoContext;
let customers = 0;

before(async () => {
  demo = startDemo();
  await demo.ready();
  demoContext = process.env.QUORATE_CONTEXT;
  const request = "req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=quorate -addext subjectAltName=IP:127.0.0.1".split(" ");
  execFileSync(process.env.OPENSSL, [...request, "-keyout", key, "-out", certificate], { stdio: "pipe" });
  writeFileSync(both, readFileSync(certificate, "utf8") + readFileSync(key, "utf8"));
});

after(async () => {
  await demo.end();
  rmSync(directory, { recursive: true });
});

/** A child process, and all that it has logged. */
function start([program, ...options], variables = {}) {
  const child = spawn(program, options, { stdio: ["ignore", "ignore", "pipe"], env: { ...process.env, ...variables } });
  const ended = once(child, "exit");
  const started = { log: "", stop: (signal = "SIGTERM") => child.kill(signal) && ended, hasEnded: () => child.exitCode !== null };
  child.stderr.on("data", (text) => {
    started.log += text;
  });
  return started;
}

/** The start of an answer. Its body is read on as it arrives. */
function open(url, { from = "127.0.0.1", headers = {} } = {}) {
  const options = { localAddress: from, headers, agent: false, ca: readFileSync(certificate) };
  return new Promise((resolve, reject) => {
    const request = (url.startsWith("https") ? https : http).get(url, options, (response) => {
      const answer = { status: response.statusCode, headers: response.headers, body: "", close: () => request.destroy() };
      answer.ended = new Promise((resolve) => response.on("close", resolve));
      response.on("error", () => {});
      response.on("data", (text) => {
        answer.body += text;
      });
      resolve(answer);
    });
    request.on("error", reject);
  });
}

async function get(url, options) {
  const answer = await open(url, options);
  await answer.ended;
  return answer;
}

const isServed = async (url) => (await get(url).catch(() => ({}))).status === 200;

/** A further gateway of the demo's cluster, with this section `[proxies]`. */
async function startGateway(section) {
  const ports = freshPorts("terminals", "tills", "public", "metrics");
  const own = join(dirname(demoContext), "gateway-1");
  const listeners = [ports.terminals, ports.tills, ports.public];
  const settings = readFileSync(join(own, "gateway.toml"), "utf8")
    .replace(/^metrics_listen = .*$/m, "")
    .replace(/^listen = .*$/gm, () => `listen = "127.0.0.1:${listeners.shift()}"`)
    .replace(/^connections_max = .*$/gm, `connections_max = ${connectionsMax}`);
  const file = join(own, `behind-${ports.terminals}.toml`);
  writeFileSync(file, `metrics_listen = "127.0.0.1:${ports.metrics}"\n${settings}\n${section}\n`);
  const variables = { QUORATE_LOG: "warn,quorate_link::proxies=debug", QUORATE_LOG_FORMAT: "json" };
  const gateway = start([process.env.QUORATE, "gateway", "--config", file], variables);
  await until(() => gateway.hasEnded() || isServed(`http://127.0.0.1:${ports.metrics}/ready`), "the gateway is not ready");
  assert.ok(!gateway.hasEnded(), gateway.log);
  const events = () => gateway.log.split("\n").slice(0, -1).map(JSON.parse);
  return { ports, stop: gateway.stop, events, warnings: () => events().filter(({ level, peer }) => level === "WARN" && peer) };
}

const shipped = ({ file }) => readFileSync(new URL(`../../deploy/proxies/${file}`, import.meta.url), "utf8");

/** The settings that the comment at the top of a file gives for the gateways. */
const sectionFor = (proxy) =>
  shipped(proxy)
    .match(/(?<=^# {3}).*$/gm)
    .join("\n")
    .replaceAll("10.0.0.5", proxyAddress);

async function startProxy(proxy, gateways) {
  const ports = freshPorts("terminals", "tills", "public");
  const replacements = {
    ...proxy.paths,
    "10.0.0.5": proxyAddress,
    "0.0.0.0:7400": `127.0.0.1:${ports.terminals}`,
    "0.0.0.0:8443": `127.0.0.1:${ports.tills}`,
    "0.0.0.0:443": `127.0.0.1:${ports.public}`,
  };
  for (const [index, { ports }] of gateways.entries()) {
    replacements[`10.0.1.${index + 1}:7400`] = `127.0.0.1:${ports.terminals}`;
    replacements[`10.0.1.${index + 1}:7470`] = `127.0.0.1:${ports.tills}`;
    replacements[`10.0.1.${index + 1} port 7490`] = `127.0.0.1 port ${ports.metrics}`;
    replacements[`10.0.2.${index + 1}:7480`] = `127.0.0.1:${ports.public}`;
    replacements[`10.0.2.${index + 1} port 7491`] = `127.0.0.1 port ${ports.metrics}`;
  }
  const text = Object.entries(replacements).reduce((text, [old, own]) => text.replaceAll(old, own), shipped(proxy));
  const addresses = text.match(/\b\d+(\.\d+){3}\b/g);
  assert.deepEqual(
    addresses.filter((address) => !address.startsWith("127.")),
    [],
    "replace these addresses too",
  );
  const file = join(directory, proxy.file);
  writeFileSync(file, text);
  const started = start(proxy.command(file));
  const accepts = async () => {
    const socket = connect(ports.public, "127.0.0.1");
    const isOpen = await once(socket, "connect").catch(() => false);
    socket.destroy();
    return isOpen;
  };
  await until(() => started.hasEnded() || accepts(), "the proxy does not listen");
  assert.ok(!started.hasEnded(), started.log);

  const context = join(dirname(demoContext), `behind-${ports.terminals}.toml`);
  const only = `gateways = ["127.0.0.1:${ports.terminals}"]`;
  writeFileSync(context, readFileSync(demoContext, "utf8").replace(/^gateways = \[[^\]]*\]/m, only));
  return {
    stop: started.stop,
    log: () => started.log,
    terminalsPort: ports.terminals,
    tills: `https://127.0.0.1:${ports.tills}`,
    public: `https://127.0.0.1:${ports.public}`,
    quorate: (...options) => quorate("--context", context, ...options),
  };
}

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
      const browser = await chromium.launch({
        executablePath: executable(),
        args: [...quietFlags, "--ignore-certificate-errors"],
      });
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
