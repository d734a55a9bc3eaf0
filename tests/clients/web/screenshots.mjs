// Takes the pictures of the till and the public page, in English, from demos that it starts itself: make screenshots

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { launch } from "./browser.mjs";
import { startDemo } from "./demo.mjs";
import { cardsOf, FUEL_MORNING, PHONE, STATION } from "./forecourt.mjs";
import { enrol, show } from "./till.mjs";

const [folder] = process.argv.slice(2);

const DESKTOP = { viewport: { width: 1280, height: 800 }, locale: "en-US" };
const TALL_PHONE = { viewport: { width: 390, height: 844 }, deviceScaleFactor: 2, locale: "en-US" };

const browser = await launch();

async function open(options) {
  const context = await browser.newContext(options);
  // As for a till that is installed as an app.
  await context.addInitScript(() => (navigator.storage.persist = async () => true));
  return context.newPage();
}

async function picture(page, name) {
  await page.screenshot({ path: `${folder}/${name}.png` });
  console.log(`${folder}/${name}.png`);
}

const fuel = startDemo(FUEL_MORNING);
try {
  const pages = await fuel.ready();
  const till = await open({ ...PHONE, deviceScaleFactor: 2 });
  await enrol(till, STATION, pages.till);
  const cards = cardsOf(fuel);
  for (const holderClass of ["motorcycle", "van"]) {
    await show(till, cards.today(holderClass).card);
    await till.locator(".answer.good .sell").click();
    await till.locator(".settle .later").click();
  }
  await show(till, cards.today("car").card);
  await till.locator(".answer.good .sell").waitFor();
  await picture(till, "till-fuel");
  await till.keyboard.press("F12");
  await till.locator(".settle input").fill("12.5");
  await till.keyboard.press("F12");
  await till.locator(".receipt").waitFor();
  await till.locator(".state.good").waitFor();
  await picture(till, "till-receipt");
  await till.context().close();

  const counter = await open(DESKTOP);
  await enrol(counter, STATION, pages.till);
  await show(counter, cards.today("three-wheeler").card);
  await counter.locator(".answer.good .sell").waitFor();
  await picture(counter, "till");
  await counter.context().close();

  for (const [name, options] of Object.entries({ "public-phone": TALL_PHONE, "public-desktop": DESKTOP })) {
    const page = await open(options);
    await page.goto(`${pages.public}/?q=Colombo`);
    await picture(page, name);
    await page.context().close();
  }
} catch (error) {
  await browser.close();
  throw error;
} finally {
  await fuel.end();
}

const grain = startDemo(["--program=in-ration-card", "--shards=1"]);
try {
  const pages = await grain.ready();
  const till = await open({ ...PHONE, deviceScaleFactor: 2 });
  await enrol(till, STATION, pages.till);
  await show(till, readFileSync(join(grain.directory, "holders.csv"), "utf8").match(/^(\d+),aay/m)[1]);
  await till.keyboard.press("Enter");
  await till.locator(".answer.good .sell").waitFor();
  await till.keyboard.type("20\n12.5", { delay: 100 });
  await picture(till, "till-basket");
} finally {
  await browser.close();
  await grain.end();
}
