// The playground in Chromium, used as people use it: by keyboard, on a phone, and with a log of their own.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { chromium } from "playwright-core";
import { Limiter } from "ratelimit-rs/wasm";
import { buildPage } from "../../playground/build.mjs";
import { servePage } from "../../playground/serve.mjs";

const browser = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"].find(existsSync);
const sample = readFileSync(new URL("../../../tests/data/sample.log", import.meta.url));
const folder = mkdtempSync(join(tmpdir(), "ratelimit-playground-"));
let chrome;
let served;

/** Opens the page, and fails the test for an error in its console or a request to anywhere else. */
async function open(context, hash = "", options = {}) {
  const tab = await chrome.newPage({ viewport: { width: 1280, height: 800 }, reducedMotion: "reduce", ...options });
  const faults = [];
  tab.on("console", (message) => message.type() !== "log" && faults.push(message.text()));
  tab.on("pageerror", (error) => faults.push(error.message));
  tab.on("request", (request) => request.url().startsWith(served.url) || faults.push(request.url()));
  context.after(async () => {
    await tab.close();
    assert.deepEqual(faults, []);
  });
  // The example stops advancing halfway, so that it cannot end before a test has looked at it.
  await tab.addInitScript(() => {
    const request = requestAnimationFrame;
    globalThis.requestAnimationFrame = (step) => request((nowMs) => step(Math.min(nowMs, 4000)));
  });
  await tab.goto(served.url + hash);
  return tab;
}

/** Waits until the result, as a screen reader says it, is this. */
async function says(tab, expected) {
  const read = () => tab.locator("#summary").textContent();
  const isSaid = (text) => document.getElementById("summary").textContent === text;
  const fail = async () => assert.equal(await read(), expected);
  await tab.waitForFunction(isSaid, expected, { timeout: 60_000 }).catch(fail);
}

const result = (...limits) =>
  limits.map(([allowed, denied], at) => `Limit ${at + 1}: ${allowed} allowed, ${denied} denied.`).join(" ");
const EXAMPLE = result([60, 60], [69, 51]);

async function drop(tab, name, text) {
  const dataTransfer = await tab.evaluateHandle(([name, text]) => {
    const transfer = new DataTransfer();
    transfer.items.add(new File([text], name));
    return transfer;
  }, [name, text]);
  await tab.dispatchEvent("body", "drop", { dataTransfer });
}

if (browser === undefined) console.error("NOT RUN: the playground in a browser, which needs chromium");
else {
  before(async () => {
    await buildPage(folder);
    served = await servePage(folder);
    const quiet = ["--disable-quic", "--no-first-run", "--disable-background-networking"];
    const args = ["--no-sandbox", "--disable-gpu", ...quiet];
    chrome = await chromium.launch({ executablePath: browser, args });
  });
  after(async () => {
    await chrome?.close();
    served?.server.close();
    rmSync(folder, { recursive: true, force: true });
  });

  test("the first screen has a finished example, and nothing scrolls sideways, also on a phone", async (context) => {
    for (const [width, height] of [[375, 667], [1280, 800]]) {
      const tab = await open(context, "", { viewport: { width, height } });
      await says(tab, EXAMPLE);
      assert.match(await tab.getByLabel("Limit 1").inputValue(), /^sliding /);
      assert.equal(await tab.locator("#at").textContent(), "1:00", "nothing moves, as is wished here");
      assert.ok((await tab.locator(".bars").first().boundingBox()).y < height - 100, "a chart is in sight");
      assert.equal(await tab.evaluate(() => document.documentElement.scrollWidth), width);
    }
  });

  test("the example plays by itself, and can be stopped", async (context) => {
    const tab = await open(context, "", { reducedMotion: "no-preference" });
    await tab.getByRole("button", { name: "Pause" }).click();
    assert.match(await tab.locator(".now").first().textContent(), /^At 0:\d\d, client 1 has \d+ requests? left/);
  });

  test("limits and sliders work by keyboard, and a link shares them", async (context) => {
    const tab = await open(context);
    await tab.getByLabel("Limit 1").fill("sliding 5/minute");
    await says(tab, result([5, 115], [69, 51]));
    await tab.getByLabel("Requests a second").press("ArrowRight");
    await says(tab, result([5, 295], [69, 231]));
    const link = new URL(tab.url());
    assert.equal(new URLSearchParams(link.hash.slice(1)).get("a"), "sliding 5/minute");
    const other = await open(context, link.hash);
    await says(other, result([5, 295], [69, 231]));
    await other.getByLabel("Time", { exact: true }).press("Home");
    assert.match(await other.locator(".now").first().textContent(), /^At 0:00, client 1 has 5 requests left/);
  });

  test("calendar and stepped windows are explained", async (context) => {
    const tab = await open(context);
    await tab.getByLabel("Limit 2").fill("70/month from day 15; sliding 80/day by hour");
    await says(tab, result([60, 60], [70, 50]));
    assert.match(await tab.locator("#meaning-2").textContent(), /each calendar month from day 15\..* 24 hours.* one hour longer/);
  });

  test("a text that is no limit shows the message of the package, and where it is wrong", async (context) => {
    const tab = await open(context);
    const text = "5/second; 10/\u{1f431}<b>fortnight</b>";
    await tab.getByLabel("Limit 2").fill(text);
    let error;
    try {
      new Limiter(text);
    } catch (thrown) {
      error = thrown;
    }
    await says(tab, `Limit 1: 60 allowed, 60 denied. Limit 2: ${error.message}`);
    const meaning = tab.locator("#meaning-2");
    assert.equal(await meaning.locator("code").textContent(), text);
    assert.equal(await meaning.locator("mark").textContent(), "\u{1f431}");
    assert.equal(await tab.getByLabel("Limit 2").getAttribute("aria-invalid"), "true");
  });

  test("a dropped log gives the figures of ratelimit replay", async (context) => {
    const tab = await open(context, "#a=10/minute&b=bucket+5+%2B+1/s", { viewport: { width: 375, height: 667 } });
    await drop(tab, "sample.log", sample.toString());
    await says(tab, result([954, 53], [960, 47]));
    const status = await tab.locator("#log-status").textContent();
    assert.match(status, /^sample\.log: 1,007 requests from 142 clients; 2024-03-04 00:00:00 to 2024-03-04 23:08:34/);
    assert.equal(await tab.evaluate(() => document.documentElement.scrollWidth), 375);
    await tab.getByRole("button", { name: "Back to synthetic traffic" }).click();
    await says(tab, result([10, 110], [64, 56]));
  });

  test("a log is decided in the order of time, whatever the order of its lines", async (context) => {
    const tab = await open(context, "#a=10/minute&b=bucket+5+%2B+1/s");
    await drop(tab, "newest-first.log", sample.toString().split("\n").reverse().join("\n"));
    await says(tab, result([954, 53], [960, 47]));
  });

  test("the bars end at their numbers on the scale", async (context) => {
    const tab = await open(context, "#a=5/second&b=10/second&rate=20");
    await says(tab, result([300, 900], [600, 600]));
    const chart = tab.locator(".bars").first();
    assert.deepEqual(await chart.locator(".scale p").allTextContents(), ["10", "0", "10", "20"]);
    const [ten, zero] = await chart.locator(".scale p").evaluateAll((all) => all.map((mark) => mark.getBoundingClientRect().y));
    const requestsAt = (y) => Math.round((10 * (zero - y)) / (zero - ten));
    const [allowed, denied] = [await chart.locator(".allowed").boundingBox(), await chart.locator(".denied").boundingBox()];
    assert.deepEqual([allowed.y, denied.y + denied.height].map(requestsAt), [5, -15]);
  });

  test("the code for the chosen limit is copied, and runs", async (context) => {
    const tab = await open(context, "#a=wrong&b=0+per+day", { permissions: ["clipboard-read", "clipboard-write"] });
    const copy = tab.getByRole("button", { name: "Copy" });
    assert.equal(await copy.isDisabled(), true);
    await tab.getByLabel("Limit to use").selectOption("Limit 2");
    for (const language of ["Python", "Rust", "Go", "Java", "C", "Command line", "JavaScript"]) {
      await tab.getByLabel("Language").selectOption(language);
      assert.match(await tab.locator("#snippet").textContent(), /"0 per day"/, language);
    }
    await copy.click();
    await tab.getByText("Copied.").waitFor();
    const options = { input: await tab.evaluate(() => navigator.clipboard.readText()), cwd: import.meta.dirname };
    assert.equal(String(execFileSync(process.execPath, ["--input-type=module"], options)), "denied\n");
  });

  test("JSON lines are read, also packed, and what is in a log stays text", async (context) => {
    const tab = await open(context, "#a=1/minute&b=2/minute");
    const name = "<img src=x onerror=alert(1)>";
    const request = { remote_ip: name };
    const lines = [1, 2, 3].map((second) => JSON.stringify({ ts: 1_700_000_000 + second, request }));
    const other = JSON.stringify({ time: "2023-11-14T23:13:24.5+01:00", ip: "2001:db8::1" });
    const buffer = gzipSync([...lines, other, ""].join("\n"));
    await tab.setInputFiles("#log", { name: "<i>access</i>.gz", mimeType: "application/gzip", buffer });
    await says(tab, result([2, 2], [3, 1]));
    const status = await tab.locator("#log-status").textContent();
    const times = "2023-11-14 22:13:21 to 2023-11-14 22:13:24 UTC";
    assert.equal(status, `<i>access</i>.gz: 4 requests from 2 clients; ${times}.`);
    const clients = await tab.locator("#client option").allTextContents();
    assert.deepEqual(clients, [`${name} (3 requests)`, "2001:db8::/64 (1 request)"]);
    assert.equal(await tab.locator("img").count(), 0);
  });

  test("a file that is no log is named, and the traffic stays", async (context) => {
    const tab = await open(context);
    await drop(tab, "notes.txt", "some words\n".repeat(2000));
    await tab.getByText(/^notes.txt is not an access log that this page can read.* ratelimit replay/).waitFor();
    await says(tab, EXAMPLE);
  });

  test("a line that is left out is counted, and the CLI is named", async (context) => {
    const tab = await open(context);
    await drop(tab, "cut.log", `${sample}192.0.2.20 - - [04/Mar`);
    await tab.getByText(/1,007 requests .*; 1 line left out, .*ratelimit replay/).waitFor();
  });
}
