// A language that an operator adds with a file: on the public page, in a till with and without its gateway, and in the doctor's report.

import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { launch, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";
import { enrol } from "./till.mjs";

const { QUORATE } = process.env;
const MARKUP = '<img src=x> & "Cie"';

const demo = startDemo(["--shards=1"]);
const [config, file] = ["gateway.toml", "fr.json"].map((name) => join(demo.directory, "gateway-1", name));
let [browser, gateway, address, tills] = [];

/** Saves a partly translated file as Notepad does, with three mistakes. */
function translate(title) {
  const french = JSON.parse(execFileSync(QUORATE, ["language", "fr"], { encoding: "utf8" }));
  french.name = "Français";
  Object.assign(french.public, { near_me: `Près d’ici ${MARKUP}`, search: MARKUP, not_found: "Introuvable : *{nom}*" });
  Object.assign(french.till, { title, enrolTitle: MARKUP, colour: "bleu" });
  french.public.where_are_you = undefined;
  french.till.noAnswer = undefined;
  writeFileSync(file, `\ufeff${JSON.stringify(french, null, 2).replaceAll("\n", "\r\n")}`, "utf16le");
}

const isServing = () =>
  fetch(`${address}/v1/today`).then(
    (answer) => answer.ok,
    () => false,
  );

async function startGateway() {
  await until(async () => !(await isServing()), "the last gateway has not ended");
  gateway = spawn(QUORATE, ["gateway", "--config", config], { stdio: "ignore" });
  await until(isServing, "the gateway has not started");
}

async function killGateway() {
  if (gateway?.kill("SIGKILL")) await once(gateway, "exit");
}

function doctor() {
  const { stdout } = spawnSync(QUORATE, ["--output=json", "doctor", "--config", config, "--user", userInfo().username]);
  return JSON.parse(stdout).processes[0].findings;
}

before(async () => {
  const pages = await demo.ready();
  [address, tills] = [pages.public, pages.till].map((page) => new URL(page).origin);
  translate("Caisse");
  writeFileSync(join(demo.directory, "si.json"), JSON.stringify({ language: "si", till: { title: "කවුන්ටරය" } }));
  writeFileSync(config, `languages = ["fr.json", "../si.json"]\n${readFileSync(config, "utf8")}`);
  demo.kill("gateway-1");
  await startGateway();
  browser = await launch();
});

after(async () => {
  await browser?.close();
  await killGateway();
  await demo.end();
});

test("the public page offers the language, shows its texts as text, and has English for the others", async () => {
  const page = await browser.newPage();
  await page.goto(address);
  await page.locator(".languages summary").click();
  await page.getByRole("link", { name: "Français" }).click();
  await page.locator("html[lang=fr]").waitFor();
  assert.equal(await page.locator(".here").innerText(), `Près d’ici ${MARKUP}`);
  assert.equal(await page.locator(".box button").getAttribute("aria-label"), MARKUP);
  assert.equal(await page.locator("img").count(), 0);
  assert.equal(await page.locator("h1").innerText(), "Where are you?");
  await page.goto(`${address}/?lang=fr&q=atlantis`);
  assert.equal(await page.locator("h1").innerText(), "Not found: atlantis");
  await page.close();
});

test("a till keeps only the languages that it has used, changes between them without its gateway, and follows a corrected file", async () => {
  const page = await browser.newPage({ locale: "en-GB" });
  await enrol(page, "11000003", tills);
  const keeps = async (languages) => {
    const { active } = await navigator.serviceWorker.ready;
    return active.state === "activated" && active.scriptURL.endsWith(`=${languages}`);
  };
  await until(() => page.evaluate(keeps, "en"), "the till is not stored");
  await page.getByRole("button", { name: "Français" }).click();
  await page.locator("html[lang=fr] #id").waitFor();
  await until(() => page.evaluate(keeps, "en,fr"), "French is not stored");
  await killGateway();
  await page.locator("button[lang=en]").click();
  await page.locator("html[lang=en] button[lang=ko]").click();
  await page.locator(".note", { hasText: "No answer" }).waitFor();
  const words = (name) => page.evaluate(async (name) => (await import("/words.js")).words[name], name);
  const english = await words("noAnswer");
  await page.evaluate(() => localStorage.setItem("language", "fr"));
  await page.reload();
  await page.locator("html[lang=fr] #id").waitFor();
  assert.deepEqual([await page.title(), await words("noAnswer")], ["Caisse", english]);

  translate("Guichet");
  await startGateway();
  await until(async () => {
    await page.evaluate(async () => void (await (await navigator.serviceWorker.ready).update()));
    // A reload may never end if it meets the change from one worker to the next.
    const isSettled = async () => {
      const { installing, waiting, active } = await navigator.serviceWorker.ready;
      return !installing && !waiting && active.state === "activated";
    };
    await until(() => page.evaluate(isSettled), "the new worker does not take over");
    await page.reload();
    await page.locator("#id").waitFor();
    return (await page.title()) === "Guichet";
  }, "the till keeps the old text");
  await page.close();
});

test("a new till takes the language from its browser, and shows its texts as text", async () => {
  const page = await browser.newPage({ locale: "fr-CA" });
  await page.goto(tills);
  await page.getByText(MARKUP, { exact: true }).waitFor();
  assert.equal(await page.locator("img[src=x]").count(), 0);
  await page.close();
});

test("a file corrects a shipped language, whose dates are readable even if the browser lacks its months", async () => {
  const page = await browser.newPage({ locale: "si-LK" });
  await page.goto(tills);
  const { title, enrol, month } = await page.evaluate(async () => {
    const { words, locale } = await import("/words.js");
    return { title: words.title, enrol: words.enrol, month: new Date(2026, 3, 15).toLocaleString(locale, { month: "long" }) };
  });
  assert.deepEqual([title, enrol], ["කවුන්ටරය", "ලියාපදිංචි කරන්න"]);
  assert.match(month, /^(අප්‍රේල්|April)$/);
  await page.close();
});

test("the doctor names missing texts, unknown keys and wrong placeholders, and a file that is no JSON", () => {
  const found = doctor().filter(({ check }) => check === "languages");
  assert.deepEqual(found.shift(), { check: "languages", verdict: "ok", detail: "si: no text is missing or wrong" });
  assert.ok(found.every(({ verdict }) => verdict === "warning"));
  assert.deepEqual(
    found.map(({ detail }) => detail).filter((detail) => !detail.startsWith("fr: still in English: ")),
    [
      "fr: missing, and shown in English: public.where_are_you",
      "fr: not used: public.not_found has {nom}, but needs {name}",
      "fr: missing, and shown in English: till.noAnswer",
      "fr: unknown, and ignored: till.colour",
    ],
  );
  writeFileSync(file, '{\n  "language": “fr”\n}');
  const [{ verdict, detail }] = doctor();
  assert.equal(verdict, "failed");
  assert.match(detail, /fr\.json.*\b2\b.*straight quotation mark/s);
});
