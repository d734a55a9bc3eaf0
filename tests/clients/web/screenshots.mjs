// Takes the pictures of the README, from a demo that it starts and fills itself: make screenshots

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { launch } from "./browser.mjs";
import { startDemo } from "./demo.mjs";
import { cardsOf, FUEL_MORNING, PHONE, STATION } from "./forecourt.mjs";
import { enrol, sell, show } from "./till.mjs";

const [folder] = process.argv.slice(2);

/** A Tuesday of March 2020, on which people may buy whose year of birth ends with 2 or 7. A second is a minute there. */
const opening = Date.parse("2020-03-10T10:00+09:00");
const speed = 60;

/** The shop whose till is shown, the last that sells. */
const shown = "11000003";
/** Shops near the station, how many customers they have, and what they tell them. */
const trades = [["11000001", 5], ["11000004", 7, "소형도 있습니다"], ["11000010", 2], ["11000005", 3], ["11000011", 4], [shown, 6]];

/** A number with its check digit. The people are invented. */
function person(at) {
  const [year, month] = [[57, 62, 67, 72, 77, 82, 87, 92, 97][at % 9], 1 + (at % 12)];
  const digits = `${year}${String(month).padStart(2, "0")}1${at % 9}1${String(10000 + at * 37).slice(-5)}`;
  const sum = [2, 3, 4, 5, 6, 7, 8, 9, 2, 3, 4, 5].reduce((sum, weight, place) => sum + weight * Number(digits[place]), 0);
  return `${digits}${(11 - (sum % 11)) % 10}`;
}

const clock = ["--program=kr-mask-2020", `--clock=${new Date(opening).toISOString()}`, `--speed=${speed}`];
const startedAt = Date.now();
const demo = startDemo(clock);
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

try {
  const pages = await demo.ready();

  const desktop = { viewport: { width: 1280, height: 800 } };

  let customers = 0;
  for (const [site, count, notice] of trades) {
    const till = await open({ ...desktop, locale: "ko-KR" });
    // The clock of the shop is that of the demo.
    const setClock = () => till.clock.setSystemTime(opening + (Date.now() - startedAt) * speed);
    await setClock();
    await enrol(till, site, pages.till);
    if (notice) {
      await till.keyboard.press("F9");
      await till.locator("aside form input").fill(notice);
      await till.keyboard.press("F12");
    }
    for (let sold = 0; sold < count; sold += 1) {
      await setClock();
      await sell(till, person((customers += 1)));
      await sleep(500);
    }
    if (site === shown) {
      await show(till, person((customers += 1)));
      await till.locator(".answer.good .sell").waitFor();
      await picture(till, "till");
    }
    await till.context().close();
  }

  const nearby = "/?q=%EB%B3%B4%EA%B8%B0%EC%97%AD";
  const phone = { viewport: { width: 390, height: 844 }, deviceScaleFactor: 2 };
  const views = {
    "public-phone": ["", phone],
    "public-dark": ["", { ...phone, colorScheme: "dark" }],
    "public-english": ["&lang=en", phone],
    "public-desktop": ["", desktop],
  };
  for (const [name, [language, options]] of Object.entries(views)) {
    const page = await open(options);
    await page.goto(pages.public + nearby + language);
    await picture(page, name);
    await page.context().close();
  }
} catch (error) {
  await browser.close();
  throw error;
} finally {
  await demo.end();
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
