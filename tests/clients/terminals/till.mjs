// The browser till as an adapter for the scenarios; see README.md. It plays the clerk with keys and buttons, in a real Chromium.
// The argument is the folder that `.ci/need browser` prints.

import { spawn } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";

const web = process.argv[2];
const { chromium } = createRequire(join(web, "browser.mjs"))("playwright-core");
const { lightest, quietFlags, until } = await import(pathToFileURL(join(web, "browser.mjs")).href);

let child, page, clockAheadMs, skippedMs, ownProduct;

/** Starts a browser in this process group, so that a power cut kills it, too. */
async function startBrowser(profile) {
  const portFile = join(profile, "DevToolsActivePort");
  mkdirSync(profile, { recursive: true });
  rmSync(portFile, { force: true });
  const root = process.getuid?.() === 0 ? ["--no-sandbox"] : [];
  const options = ["--headless", "--disable-gpu", "--accept-lang=en-US", "--window-size=1280,800", "--remote-debugging-port=0"];
  child = spawn(lightest(), [...options, ...root, ...quietFlags, `--user-data-dir=${profile}`], { stdio: "ignore" });
  let browser;
  const connect = async () => {
    const [port] = readFileSync(portFile, "utf8").split("\n");
    browser = await chromium.connectOverCDP(`http://127.0.0.1:${port}`, { timeout: 10_000 });
  };
  await until(
    () =>
      connect().then(
        () => true,
        () => false,
      ),
    "the browser has not started",
  );
  page = await browser.contexts()[0].newPage();
  page.setDefaultTimeout(60_000);
  page.on("pageerror", (error) => console.error(error));
  page.on("dialog", (dialog) => dialog.accept());
}

/** Runs in the page. */
function setClock(aheadMs) {
  globalThis.realNow ??= Date.now;
  Date.now = () => globalThis.realNow() + aheadMs;
  // A dialog for printing would stop the page.
  globalThis.print = () => {};
}

/** Runs in the page. Lets the till's steady clock count a skipped time, unless an answer has come since the cluster skipped it. */
function skip({ books }, { store }, { ms, nowMs }) {
  if (books.clock.answeredAtMs > nowMs - ms / 2) return;
  store.dispatch(({ time }) => ({ time: { ...time, answeredAtSteadyMs: time.answeredAtSteadyMs - ms } }));
}

/** Calls a function in the page with the till's state, its modules by their names, and an argument. */
const inTill = (read, argument) =>
  page.evaluate(`(async () => {
    const names = ["store", "books", "sync", "files", "format", "counter", "ration", "sight", "clock"];
    const modules = Object.fromEntries(await Promise.all(names.map(async (name) => [name, await import(\`/\${name}.js\`)])));
    return (${read})(modules.store.till.value, modules, ${JSON.stringify(argument)});
  })()`);

/** Whether `read` becomes true in time. The page does the waiting, which takes much less processor time than asking it. */
const becomes = (read, argument, withinMs) =>
  inTill(
    `async (_, modules, argument) => {
      for (const deadline = performance.now() + ${withinMs}; !(${read})(modules.store.till.value, modules, argument); ) {
        if (performance.now() >= deadline) return false;
        await new Promise((resolve) => setTimeout(resolve, 25));
      }
      return true;
    }`,
    argument,
  );

async function waitUntil(read, argument) {
  if (!(await becomes(read, argument, 60_000))) throw new Error(`never: ${read}`);
}

/** Waits until the clerk has read the screen. */
const read = () => waitUntil(({ sight }) => performance.now() >= Math.max(sight.deafUntilMs, sight.permit?.seenAtMs ?? 0));

async function press(key) {
  await read();
  await page.keyboard.press(key);
}

const screen = () => page.locator(".answer").innerText();

/** Confirms a form. A note that appears at the same moment makes the till drop the key, so the clerk presses it again. */
async function confirm(key) {
  do await press(key);
  while (await inTill(({ task, sight, time }) => task !== null && !task.problem && time.steadyMs < sight.deafUntilMs));
}

/** Leaves whatever is on the screen. */
async function clear() {
  while (await inTill(({ task, entry, sold }) => Boolean(task || entry.text || sold))) await page.keyboard.press("Escape");
}

/** The till gives an attempt up after this time. */
const CALL_MS = 15_000;
const TRIES = 3;
/** The till's rounds are at most a minute apart. */
const OWN_ROUNDS_MS = 90_000;

/** The driver's timeout is short during a fault. Null: the clerk waits only as long as the till does. */
const isInFault = (timeoutMs) => timeoutMs !== null && timeoutMs < CALL_MS / 3;
const isPatient = (timeoutMs) => timeoutMs !== null && !isInFault(timeoutMs);

/** If the button has changed meanwhile, the till drops the tap. */
const goOn = () => page.evaluate(() => document.querySelector(".go-on")?.click());

/**
 * Waits for the end of a call. The till may offer a slip earlier, but the clerk waits as long as the driver says. Returns whether
 * there is an answer.
 */
async function lastWord(timeoutMs) {
  const isPast = ({ customer }, _, kinds) => !kinds.includes(customer?.answer.kind);
  const underWay = ["checking", "asking", "selling"];
  const isAnswered = (withinMs) => becomes(isPast, [...underWay, "unanswered"], withinMs);
  if (await isAnswered(Math.min(timeoutMs ?? 0, CALL_MS))) return true;
  // In a fault, the clerk goes on without an answer, which saves the rest of the till's wait.
  if (isInFault(timeoutMs)) await waitUntil(isPast, ["checking"]).then(read).then(goOn);
  await waitUntil(isPast, underWay);
  return isAnswered(0);
}

/** Enters an ID, and waits for the till's last word. On a busy machine a login can time out, so the clerk tries again. */
async function present(customer, timeoutMs) {
  for (let tries = 0; tries < TRIES; tries += 1) {
    await clear();
    await page.locator("#id").focus();
    await page.keyboard.insertText(customer);
    if (!(await inTill((state) => state.customer !== null))) await press("Enter");
    if ((await lastWord(timeoutMs)) || !isPatient(timeoutMs)) return;
  }
}

async function enterHandedOver(quantity, timeoutMs) {
  const sale = await inTill(({ task }) => task.sale.requestId);
  await page.locator(".settle input").fill(quantity);
  await confirm("F12");
  if (await page.locator(".settle .overrules").isVisible()) await confirm("Shift+F12");
  if (await page.locator(".settle").isVisible()) return { refused: await screen() };
  await waitUntil(
    ({ books }, { books: { isAuthorised } }, id) =>
      books.sales.some((it) => it.requestId === id && (it.problem || !isAuthorised(it))),
    sale,
  );
  if (isPatient(timeoutMs)) await sendNow();
  return {};
}

/** Clicks a button in the row of a sale. Returns whether there is one. */
async function clickInRow(sale, name) {
  await clear();
  const at = await inTill((state, { books }, id) => books.listed(state).findIndex((it) => it.requestId === id), sale);
  const button = page.locator("aside li").nth(at).getByRole("button", { name, exact: true });
  if (at < 0 || (await button.count()) === 0) return false;
  await button.click();
  return true;
}

/** As the button "Update" does. The till also sends by itself, within a minute. */
const sendNow = () => inTill((_, { sync }) => sync.roundNow());

/** Runs in the page. Notes the sales whose goods the screen permits for long enough. */
function watchPermits(store) {
  // A little less than the till allows for, because the two do not read the clock at the same instant.
  const COLOUR_MS = 230;
  let [shown, sinceMs] = [undefined, 0];
  const permitted = new Set();
  const look = () => {
    if (shown && performance.now() - sinceMs >= COLOUR_MS) permitted.add(shown);
    const id = document.querySelector(".answer:is(.good, .paper):not(.offer, .doubt)") && store.till.value.sold?.requestId;
    if (id !== shown) [shown, sinceMs] = [id, performance.now()];
    return permitted;
  };
  new MutationObserver(look).observe(document.body, { subtree: true, childList: true, attributes: true });
  globalThis.permitted = look;
}

/**
 * Confirms the offer without waiting for the screen, and goes on at once. Afterwards the clerk hands over what the screen has
 * permitted, and truthfully answers what the till asks.
 */
async function hurry(seed, customer, timeoutMs) {
  const pick = (choices) => {
    const choice = choices[seed % choices.length];
    seed = Math.floor(seed / choices.length);
    return choice;
  };
  await inTill(`(_, { store }) => globalThis.permitted || (${watchPermits})(store)`);
  const earlier = await inTill(({ books }) => books.sales.map((it) => it.requestId));
  await read();
  const { x, y, width, height } = await page.locator(".answer .sell").boundingBox();
  const tap = () => page.mouse.click(x + width / 2, y + height / 2);
  const key = (name) => () => page.keyboard.press(name);
  const scan = () =>
    page
      .locator("#id")
      .fill("")
      .then(() => page.keyboard.insertText(customer));
  await pick([tap, key("F12")])();
  await sleep(pick([0, 0, 30, 120, 400]));
  await pick([tap, key("F12"), key("Shift+F12"), key("Escape"), key("Escape"), key("F10"), scan, scan])();
  await waitUntil(({ beingSent, customer }) => beingSent.length === 0 && customer?.answer.kind !== "selling");
  // A slip is on the disk by then, and a screen that stays has been read.
  await sleep(600);
  if (await inTill(({ customer }) => Boolean(customer?.unsure))) return null;
  const made = await inTill(
    ({ books }, _, earlier) =>
      books.sales
        .filter((it) => !earlier.includes(it.requestId) && it.dating)
        .map((it) => ({ ...it, sealed: undefined, lateAnswer: undefined })),
    earlier,
  );
  const sale = made.at(-1);
  if (sale && (await page.evaluate((id) => globalThis.permitted().has(id), sale.requestId))) {
    await inTill((_, { counter, store }, it) => it.isUnseen && store.dispatch(counter.handedOver, it), sale);
    return { sale: sale.requestId, granted: sale.lines?.[0].quantity ?? String(sale.quantity), on_paper: sale.isPaper };
  }
  // A sale about which the till does not ask stays, and the driver finds it in the ledger.
  const isAsked = await inTill(
    (state, { books }, id) => books.undecided(state).some((it) => it.requestId === id),
    sale?.requestId,
  );
  if (isAsked) await commands.undo({ sale: sale.requestId, timeout_ms: timeoutMs });
  return { refused: "the clerk has not waited", given_up: true };
}

async function serve({ customer, quantity, or_less: orLess, timeout_ms: timeoutMs, haste }) {
  await present(customer, timeoutMs);
  if (await page.locator(".settle").isVisible()) {
    await press("Escape");
    await lastWord(timeoutMs);
  }
  if (await page.locator(".quantity").isVisible()) {
    const shown = async () => Number(await page.locator(".quantity output").innerText());
    for (let more = (await shown()) - Number(quantity); more > 0; more -= 1) await press("-");
    if ((await shown()) < Number(quantity)) return { refused: await screen() };
  } else if (await page.locator("#amount").isVisible()) {
    // The till turns to another product if the customer has nothing left of its own.
    const active = await inTill((state, { ration }) => ration.rowsOf(state).find((row) => row.isActive).product.id);
    if (active !== ownProduct) return { refused: await screen() };
    if (!orLess) await page.locator("#amount").fill(quantity);
  }
  const isHasty = haste && !orLess && (await page.locator(".answer:not(.doubt) .sell").isVisible());
  const hurried = isHasty && (await hurry(haste, customer, timeoutMs));
  if (hurried) return hurried;
  // After a lost answer, the till asks once more.
  while (!(await inTill(({ sold }) => sold !== null))) {
    if (!(await page.locator(".answer:not(.doubt) .sell").isVisible())) return { refused: await screen() };
    await press("F12");
    await lastWord(timeoutMs);
  }
  await read();
  return inTill(({ sold }, { books }) => ({
    sale: sold.requestId,
    granted: books.linesOf(sold)[0].quantity,
    on_paper: sold.isPaper,
  }));
}

const commands = {
  async open({ directory, page: address, code, program, product }) {
    await startBrowser(join(directory, "profile"));
    await page.addInitScript(setClock, clockAheadMs);
    await page.addInitScript(() => localStorage.setItem("language", "en"));
    await page.goto(code ? `${address}/#${code}` : address);
    if (code) await page.locator(".enrol form button").click();
    await page.locator("#id").waitFor();
    ownProduct = product;
    if (!code) return {};
    await page.evaluate(() => navigator.serviceWorker.ready.then(() => true));
    await waitUntil(({ books }, _, id) => books.isSuspended || books.rules[id] !== undefined, program);
    const at = await inTill(
      (state, { books }, id) => books.catalogue(state.books).findIndex((it) => it.product.id === id),
      product,
    );
    if (at > 0) await page.locator(".goods select").selectOption(String(at));
    // A power cut may follow at once, and the journal reads only after it has written.
    await page.evaluate(async () => void (await (await import("/journal.js")).fact("choice")));
    return {};
  },

  async order(request) {
    await clear();
    await inTill((_, { store }) => {
      globalThis.isChecked = false;
      globalThis.watching ??= store.till.subscribe(({ customer }) => {
        globalThis.isChecked ||= Boolean(customer?.answer.verdict);
      });
    });
    const answer = await serve(request);
    const [checked, isSuspended] = await inTill(({ books }) => [globalThis.isChecked, books.isSuspended]);
    return { ...answer, checked, barred: isSuspended && "refused" in answer };
  },

  async settle({ sale, quantity, timeout_ms: timeoutMs }) {
    // The till asks this of a sale without an answer that the ledger does not list.
    // It shows one question at a time, so this does what "They were" does.
    await inTill((state, { books, counter, store }, id) => {
      const asked = books.undecided(state).find((it) => it.requestId === id);
      if (asked) store.dispatch(counter.handedOver, asked);
    }, sale);
    await waitUntil(({ beingSent }) => beingSent.length === 0);
    return (await clickInRow(sale, "Finish")) ? enterHandedOver(quantity, timeoutMs) : { refused: "the sale is not open" };
  },

  async finish({ customer, quantity, timeout_ms: timeoutMs }) {
    await present(customer, timeoutMs);
    if (!(await page.locator(".settle").isVisible())) return { refused: await screen() };
    return enterHandedOver(quantity, timeoutMs);
  },

  async undo({ sale, timeout_ms: timeoutMs }) {
    if (!(await clickInRow(sale, "Undo"))) return { refused: "the sale cannot be undone" };
    await confirm("F12");
    await waitUntil(
      ({ books }, { books: { isSold } }, id) => books.sales.some((it) => it.requestId === id && (it.problem || !isSold(it))),
      sale,
    );
    if (isPatient(timeoutMs)) await sendNow();
    return {};
  },

  async hand_in({ timeout_ms: timeoutMs }) {
    if (timeoutMs === null) {
      const deadline = performance.now() + OWN_ROUNDS_MS;
      while ((await commands.look()).waiting > 0 && performance.now() < deadline) await sleep(200);
      return {};
    }
    if (isInFault(timeoutMs)) return inTill((_, { sync }) => sync.syncNow()).then(() => ({}));
    // The first round may learn of another history, or still wait for a call that a fault has swallowed.
    for (let round = 0; round < 2; round += 1) await sendNow();
    return {};
  },

  async save({ file }) {
    writeFileSync(file, await inTill((_, { files }) => files.fileText()));
    return {};
  },

  async hand_in_file({ file }) {
    await page
      .locator(".files input")
      .setInputFiles({ name: "slips.json", mimeType: "application/json", buffer: readFileSync(file) });
    const note = await page.locator(".note p").last().innerText();
    await page.locator(".note button").last().click();
    return note === "All slips are handed in." ? {} : { refused: note };
  },

  look: () =>
    inTill(({ books }, { books: { isAuthorised, isInQuestion: isAsked, isUnreported }, clock, format }) => {
      const isMisdated = (sale) => books.slips.some((it) => it.requestId === sale.requestId && clock.hasWrongTime(it));
      const question = (sale) => (isAsked(sale) ? "Were the goods handed over?" : "When was it sold?");
      const textOf = (sale) => (sale.problem ? format.problemText(sale, sale.problem) : question(sale));
      const unsent = books.sales.filter((sale) => sale.undoId || (isUnreported(sale) && !isAuthorised(sale)));
      return {
        open: books.sales.filter((sale) => isAuthorised(sale) || (isAsked(sale) && sale.orLess)).map((sale) => sale.requestId),
        waiting: books.slips.length + books.resending.length + books.correctionsInDoubt + books.changes.length + unsent.length,
        problems: books.sales
          .filter((sale) => sale.problem || isAsked(sale) || isMisdated(sale))
          .map((sale) => ({ sale: sale.requestId, text: textOf(sale) })),
      };
    }),
};

for await (const line of createInterface(process.stdin)) {
  const request = JSON.parse(line);
  try {
    const isClockNew = request.clock_ahead_ms !== clockAheadMs;
    clockAheadMs = request.clock_ahead_ms;
    if (page && isClockNew)
      await Promise.all([page.addInitScript(setClock, clockAheadMs), page.evaluate(setClock, clockAheadMs)]);
    const ms = request.skipped_ms - skippedMs;
    skippedMs = request.skipped_ms;
    if (page && ms > 0) await inTill(skip, { ms, nowMs: Date.now() + skippedMs });
    console.log(JSON.stringify(await commands[request.do](request)));
  } catch (error) {
    console.log(JSON.stringify({ error: `${error.stack}\n${await screen().catch(() => "")}` }));
  }
}
child?.kill();
process.exit();
