// Takes the pictures of the console: after five minutes of load on a demo, and after two of its three nodes were killed.

import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { launch } from "./browser.mjs";
import { startDemo } from "./demo.mjs";

const [folder] = process.argv.slice(2);

/** Loads that overlap. Each starts `pause` seconds before the next. Where there are few people, they come again and are denied. */
const waves = [
  { pause: 40, rate: 5, seconds: 600, people: 10_000 },
  { pause: 30, rate: 2, seconds: 600, people: 60 },
  { pause: 40, rate: 3, seconds: 600, people: 10_000 },
  { pause: 110, rate: 4, seconds: 70, people: 10_000 },
  { pause: 85, rate: 2, seconds: 600, people: 10_000 },
];

const demo = startDemo(["--gateways=2"]);
const browser = await launch();
const loads = [];

function startLoad({ rate, seconds, people }) {
  const who = ["--seed=1", `--first-citizen=${loads.length * 10_000}`, `--citizens=${people}`, "--qty=2"];
  const options = ["load", `--rate=${rate}`, `--duration=${seconds}s`, "--timeout=3s", ...who];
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
  for (const wave of waves) {
    startLoad(wave);
    await sleep(1000 * wave.pause);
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
