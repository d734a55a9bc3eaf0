// The first screen of the public page on a small phone, under every shipped program and in each of its languages.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { launch, until } from "./browser.mjs";
import { startDemo } from "./demo.mjs";

const SCREEN = { width: 360, height: 640 };
const PROGRAMS = readdirSync(join(process.env.QUORATE_REPOSITORY, "deploy/programs")).map((name) => name.replace(".yaml", ""));
/** A directory for pictures of all these screens, to be looked at. */
const { PICTURES } = process.env;

let browser;
before(async () => {
  browser = await launch();
});
after(() => browser.close());

/** Those of the elements that are not wholly on the first screen, and whether the page scrolls sideways. */
const faultsOf = (page, selectors) =>
  page.evaluate(
    ([selectors, { width, height }]) => {
      const isShown = (box) => box?.height > 0 && box.left >= 0 && box.right <= width && box.bottom + scrollY <= height;
      const hidden = selectors.filter((it) => !isShown(document.querySelector(it)?.getBoundingClientRect()));
      return document.documentElement.scrollWidth > width ? [...hidden, "scrolls sideways"] : hidden;
    },
    [selectors, SCREEN],
  );

async function firstScreens(program, address) {
  const sites = async () => (await (await fetch(`${address}/v1/sites`)).json()).sites ?? [];
  const isFirst = (site) => site.code === "11000001";
  await until(async () => (await sites()).find(isFirst)?.level, "the stock is not shown");
  const { address: street, latitude, longitude } = (await sites()).find(isFirst);
  const town = street.match(/\((.+)\)/)?.[1] ?? street.split(", ").at(-1);
  const page = await browser.newPage({ viewport: SCREEN, hasTouch: true });
  await page.goto(address);
  const others = await page.locator(".languages a").evaluateAll((links) => links.map((link) => link.lang));
  const faults = [];
  for (const lang of [await page.locator("html").getAttribute("lang"), ...others]) {
    const screens = { start: {}, town: { q: town }, near: { near: `${latitude},${longitude}` } };
    for (const [name, query] of Object.entries(screens)) {
      await page.goto(`${address}/?${new URLSearchParams({ lang, ...query })}`);
      const needed = ["[name=q]", ".here", name === "start" ? ".choices a" : ".sites strong"];
      faults.push(...(await faultsOf(page, needed)).map((fault) => `${program} ${lang} ${name}: ${fault}`));
      if (PICTURES) await page.screenshot({ path: join(PICTURES, `${program}-${lang}-${name}.png`) });
    }
  }
  await page.close();
  return faults;
}

test("a phone shows the search and the first shop's name without scrolling", async () => {
  const faults = [];
  for (const program of PROGRAMS) {
    const demo = startDemo([`--program=${program}`, "--shards=1"]);
    try {
      faults.push(...(await firstScreens(program, new URL((await demo.ready()).public).origin)));
    } finally {
      await demo.end();
    }
  }
  assert.deepEqual(faults, []);
});
