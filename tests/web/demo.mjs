// A demo in a temporary directory, for screenshots and measurements.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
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
  return {
    /** Waits until it is ready, makes it the cluster of all commands, and returns the addresses of its pages. */
    async ready() {
      for await (const line of createInterface(child.stdout)) {
        const event = JSON.parse(line);
        if (event.ready !== "demo") continue;
        process.env.QUORATE_CONTEXT = event.context;
        return event.pages;
      }
      throw new Error("the demo has not started");
    },
    async end() {
      child.kill("SIGINT");
      await ended;
      rmSync(data, { recursive: true, force: true });
    },
  };
}
