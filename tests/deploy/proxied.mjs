// A demo with further gateways, behind the files of deploy/proxies with the real HAProxy and nginx.
//
// Only addresses and paths of the files are replaced. Everything connects over loopback, where clients differ by their /24.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

// A copy of tests/clients/web, which has its packages.
export const web = process.env.QUORATE_WEB;
const { quorate, until } = await import(`${web}/browser.mjs`);
const { startDemo } = await import(`${web}/demo.mjs`);

/** Above the ports of the demo. */
let nextPort = Number(process.env.QUORATE_PORT_BASE ?? 27400) + 300;
const freshPorts = (...names) => Object.fromEntries(names.map((name) => [name, nextPort++]));

/** The last release has no TLS for tills, so an upgrade from it is tested as with a proxy on the gateway's machine. */
const tillsHaveTls = !process.env.UPGRADED;

/** From here the proxies connect to the gateways. */
export const proxyAddress = "127.0.9.1";
/** Connections of a gateway's listeners for terminals and for the public, and how many of them one network may have. */
export const connectionsMax = 64;
export const share = 56;

const directory = mkdtempSync(join(tmpdir(), "quorate-proxies-"));
// The workers of nginx are not root.
chmodSync(directory, 0o711);
const [certificate, key, both] = ["certificate.pem", "key.pem", "both.pem"].map((name) => join(directory, name));
/** An authority that has not signed the gateways' certificates. */
export const otherAuthority = certificate;

export const proxies = {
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

export async function startCluster() {
  demo = startDemo();
  await demo.ready();
  demoContext = process.env.QUORATE_CONTEXT;
  const request = "req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=quorate -addext subjectAltName=IP:127.0.0.1".split(" ");
  execFileSync(process.env.OPENSSL, [...request, "-keyout", key, "-out", certificate], { stdio: "pipe" });
  writeFileSync(both, readFileSync(certificate, "utf8") + readFileSync(key, "utf8"));
}

export async function endCluster() {
  await demo.end();
  rmSync(directory, { recursive: true });
}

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
export function open(url, { from = "127.0.0.1", headers = {} } = {}) {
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

export async function get(url, options) {
  const answer = await open(url, options);
  await answer.ended;
  return answer;
}

const isServed = async (url) => (await get(url).catch(() => ({}))).status === 200;

/** A further gateway of the demo's cluster, with this section `[proxies]`. */
export async function startGateway(
  section,
  binary = process.env.QUORATE,
  ports = freshPorts("terminals", "tills", "public", "metrics"),
) {
  const own = join(dirname(demoContext), "gateway-1");
  const hosts = ["127.0.0.1", tillsHaveTls ? "0.0.0.0" : "127.0.0.1", "127.0.0.1"];
  const listeners = [ports.terminals, ports.tills, ports.public];
  const settings = readFileSync(join(own, "gateway.toml"), "utf8")
    .replace(/^metrics_listen = .*$/m, "")
    .replace(/^listen = .*$/gm, () => `listen = "${hosts.shift()}:${listeners.shift()}"`)
    .replace(/^connections_max = .*$/gm, `connections_max = ${connectionsMax}`);
  const file = join(own, `behind-${ports.terminals}.toml`);
  writeFileSync(file, `metrics_listen = "127.0.0.1:${ports.metrics}"\n${settings}\n${section}\n`);
  const variables = { QUORATE_LOG: "warn,quorate_link::proxies=debug", QUORATE_LOG_FORMAT: "json" };
  const gateway = start([binary, "gateway", "--config", file], variables);
  await until(() => gateway.hasEnded() || isServed(`http://127.0.0.1:${ports.metrics}/ready`), "the gateway is not ready");
  assert.ok(!gateway.hasEnded(), gateway.log);
  const events = () => gateway.log.split("\n").slice(0, -1).map(JSON.parse);
  return { ports, stop: gateway.stop, events, warnings: () => events().filter(({ level, peer }) => level === "WARN" && peer) };
}

const shipped = ({ file }) => readFileSync(new URL(`../../deploy/proxies/${file}`, import.meta.url), "utf8");

/** The settings that the comment at the top of a file gives for the gateways. */
export const sectionFor = (proxy) =>
  shipped(proxy)
    .match(/(?<=^# {3}).*$/gm)
    .join("\n")
    .replaceAll("10.0.0.5", proxyAddress);

/** The `ca` of the demo's context. */
const ownAuthority = () => join(dirname(demoContext), readFileSync(demoContext, "utf8").match(/^ca = "(.*)"/m)[1]);

export async function startProxy(proxy, gateways, authority = ownAuthority()) {
  const ports = freshPorts("terminals", "tills", "public");
  const replacements = {
    ...proxy.paths,
    ...(!tillsHaveTls && { "https://tills": "http://tills", "default-server ssl": "#" }),
    "/etc/ssl/quorate-ca.pem": authority,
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
  // The files name two gateways. Further ones serve only tills.
  const withAll = shipped(proxy).replace(/^.*10\.0\.1\.2:7470.*$/m, (line) =>
    gateways
      .slice(1)
      .map((_, at) => line.replaceAll("10.0.1.2", `10.0.1.${at + 2}`).replace("gateway-2", `gateway-${at + 2}`))
      .join("\n"),
  );
  const text = Object.entries(replacements).reduce((text, [old, own]) => text.replaceAll(old, own), withAll);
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
