// A demo in a temporary directory, for screenshots, measurements, and tests that kill its processes.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

const portBase = process.env.QUORATE_PORT_BASE ?? 27400;

/** Starts `quorate demo` with these further options. */
export function startDemo(options = []) {
  const data = mkdtempSync(join(tmpdir(), "quorate-demo-"));
  const command = ["--output=json", "demo", "--dir", data, `--port-base=${portBase}`, ...options];
  const child = spawn(process.env.QUORATE, command, { stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(child, "exit");
  let processes;
  return {
    /** Has its files, such as cards.csv. */
    directory: data,
    /** Waits until it is ready, makes it the cluster of all commands, and returns the addresses of its pages. */
    async ready() {
      for await (const line of createInterface(child.stdout)) {
        const event = JSON.parse(line);
        if (event.ready !== "demo") continue;
        process.env.QUORATE_CONTEXT = event.context;
        processes = event.processes;
        return event.pages;
      }
      throw new Error("the demo has not started");
    },
    /** Kills one of its processes, such as "node-2", or sends it another signal. */
    kill: (name, signal = "SIGKILL") => process.kill(processes[name], signal),
    /** Writes a context that names only one gateway, from 1, and returns its path. */
    contextAt(gateway) {
      const path = join(data, `gateway-${gateway}.toml`);
      const context = readFileSync(join(data, "context.toml"), "utf8");
      const address = context.match(/^gateways = .*/m)[0].match(/"[^"]+"/g)[gateway - 1];
      writeFileSync(path, context.replace(/^gateways = .*/m, `gateways = [${address}]`));
      return path;
    },
    async end() {
      child.kill("SIGINT");
      await ended;
      rmSync(data, { recursive: true, force: true });
    },
  };
}
