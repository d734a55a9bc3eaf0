// Takes the pictures of the console: after five minutes of load on a demo, and after two of its three nodes were killed.

import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { launch } from "./browser.mjs";
import { startDemo } from "./demo.mjs";

const [folder] = process.argv.slice(2);

/** Loads that overlap: seconds until the next one starts, arrivals a second, and seconds that it lasts. */
const waves = [
  [50, 10, 600],
  [40, 8, 600],
  [40, 14, 110],
  [130, 6, 600],
  [45, 9, 600],
];

const demo = startDemo(["--gateways=2"]);
const browser = await launch();
const loads = [];

/** Two units each from a small population, so that some people come twice and are denied. */
function startLoad(rate, seconds) {
  const people = ["--seed=1", `--first-citizen=${loads.length * 100_000}`, `--citizens=${rate * 150}`, "--qty=2"];
  const options = ["load", `--rate=${rate}`, `--duration=${seconds}s`, "--timeout=3s", ...people];
  loads.push(spawn(process.env.QUORATE, options, { stdio: "ignore" }));
}

try {
  const pages = await demo.ready();
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, locale: "en-US" });
  const picture = async (name, headline) => {
    await page.getByRole("heading", { name: headline, exact: true }).waitFor();
    await page.screenshot({ path: `${folder}/${name}.png` });
    console.log(`${folder}/${name}.png`);
  };
  for (const [pause, rate, seconds] of waves) {
    startLoad(rate, seconds);
    await sleep(1000 * pause);
  }
  await page.goto(pages.console);
  await page.getByRole("button", { name: "5 min", exact: true }).click();
  await page.mouse.move(0, 0);
  await sleep(2000);
  await picture("console", "We are selling");

  demo.kill("node-3");
  await sleep(30_000);
  demo.kill("node-2");
  await sleep(60_000);
  await picture("console-outage", "We are not selling");
} finally {
  for (const load of loads) load.kill("SIGKILL");
  await browser.close();
  await demo.end();
}
