// A filling station of the demo `lk-fuel-2026`, with a phone as its till.

import { readFileSync } from "node:fs";
import { join } from "node:path";

/** Options of a demo whose clock starts on a Tuesday with an odd date, whatever today is. */
export const FUEL_MORNING = ["--program=lk-fuel-2026", "--clock=2026-04-07T08:00+05:30", "--shards=1"];

export const STATION = "11000001";

export const PHONE = { viewport: { width: 360, height: 640 }, isMobile: true, hasTouch: true, locale: "en-US" };

/** The demo's vehicles. Each class has one whose day it is, and one whose day it is not. */
export function cardsOf(demo) {
  const lines = readFileSync(join(demo.directory, "cards.csv"), "utf8").trim().split("\n").slice(1);
  const all = lines.map((line) => line.split(",")).map(([id, holderClass, , card]) => ({ id, holderClass, card }));
  const withParity = (parity) => (name) => all.find((it) => it.holderClass === name && Number(it.id.at(-1)) % 2 === parity);
  return { today: withParity(1), tomorrow: withParity(0) };
}
