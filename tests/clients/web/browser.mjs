// Chromium and the addresses of the pages, for tests and screenshots.

import { execFileSync, spawn } from "node:child_process";
import { accessSync, constants, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";

/** Such as http://localhost:7450. */
export const address = process.env.QUORATE_PUBLIC ?? "http://localhost:7450";

/** How long any step may wait. It ends one that hangs, and must not measure the machine, which other tests keep busy. */
export const PATIENCE_MS = 180_000;

function isExecutable(path) {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

const inPath = (name) => process.env.PATH.split(delimiter).map((it) => join(it, name)).find(isExecutable);

/** The browser's program. */
export function executable() {
  const found = process.env.CHROMIUM ?? inPath("chromium");
  if (!found) throw new Error("chromium is not in PATH: install it, or name it in CHROMIUM");
  return found;
}

/** No connections to anywhere else. */
export const quietFlags = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-first-run"];

/** Prefers Chromium's headless shell, which has the same engine and opens a page with much less processor time. */
export const lightest = () => process.env.CHROMIUM ?? inPath("chromium-headless-shell") ?? executable();

/** Runs in each page. A script sees a screen at once, so a till need not wait until a person could have read it. */
export function readAtOnce() {
  addEventListener("DOMContentLoaded", async () => {
    if (!document.querySelector('script[src="/start.js"]')) return;
    const store = await import("/store.js").catch(() => null);
    store?.dispatch(() => ({ readMs: 0 }));
  });
}

/** With `isHuman`, tills keep the pace of a person. With `flags`, the whole browser runs instead of its headless shell. */
export async function launch({ isHuman = false, flags } = {}) {
  const browser = await chromium.launch({ executablePath: flags ? executable() : lightest(), args: [...quietFlags, ...(flags ?? [])] });
  const newContext = browser.newContext.bind(browser);
  browser.newContext = async (options) => {
    const context = await newContext(options);
    context.setDefaultTimeout(PATIENCE_MS);
    if (!isHuman) await context.addInitScript(readAtOnce);
    return context;
  };
  return browser;
}

/** What a command prints. */
export const quorate = (...options) =>
  JSON.parse(execFileSync(process.env.QUORATE, ["--output=json", ...options], { encoding: "utf8" }));

/** Starts `quorate console`. Its address works once. */
export async function startConsole(further = ["--allow-changes"]) {
  const options = ["--output=json", "console", ...further];
  const child = spawn(process.env.QUORATE, options, { stdio: ["ignore", "pipe", "inherit"] });
  for await (const line of createInterface(child.stdout)) return { child, address: JSON.parse(line).address };
  throw new Error("the console has not started");
}

/** Waits until a condition holds. `failure` is the error if it never does. */
export async function until(condition, failure, pauseMs = 100) {
  for (const deadline = performance.now() + PATIENCE_MS; !(await condition()); await sleep(pauseMs)) {
    if (performance.now() > deadline) throw new Error(failure);
  }
}

/** Every text of a page, after its name. Texts with a gap get "이름". */
export const wordsOf = (page) =>
  page.evaluate(async () => {
    const { words } = await import("/words.js");
    const list = (value, name) => {
      if (typeof value === "function") return [[name, value("이름")]];
      if (typeof value !== "object") return [[name, value]];
      return Object.entries(value).flatMap(([key, inner]) => list(inner, `${name}.${key}`));
    };
    return list(words, "words");
  });

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** What keeps people from using a page, by the rules of WCAG 2.2 AA. Runs beside the page's own policy. */
export const barriers = (page) =>
  page.evaluate(
    `${axe}; axe.run(document, { runOnly: ["wcag2a", "wcag2aa", "wcag21aa", "wcag22aa"], resultTypes: ["violations"] })
       .then(({ violations }) => violations.map((it) => it.id + ": " + it.nodes.map((node) => node.target)))`,
  );
