// Runs programs that forward a download, each with and without a limit, and compares what they lose and leak.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after } from "node:test";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { gc } from "./garbage.mjs";

/**
 * @typedef {(status?: number) => Promise<Response>} Download
 * @typedef {(download: Download, errors: Error[]) => Promise<string>} Program Returns the text that has arrived.
 * @typedef {{ id: number, lostBytes: number, errors: number, openSockets?: number }} Outcome
 *
 * @typedef {object} Cell
 * @property {string} name
 * @property {Program} limited
 * @property {Program} control The same program without the limit. Cells can share one.
 * @property {boolean} [isEndless] Nobody is meant to read the download, so it never ends, and has to be closed.
 */

export const FILE = "x".repeat(1000);

let lastCollection = Promise.resolve();
let nextCollection;

/** Resolves after a collection that starts later, and its finalizers. The cells of a table run together, and share it. */
export function collection() {
  nextCollection ??= lastCollection.then(async () => {
    await sleep(20);
    lastCollection = nextCollection;
    nextCollection = undefined;
    for (let round = 0; round < 2; round++) {
      gc();
      for (let turn = 0; turn < 5; turn++) await nextTurn();
    }
  });
  return nextCollection;
}

/** The IDs of the programs whose download is still open. */
const open = new Set();
let lastId = 0;

const upstream = createServer(async (request, response) => {
  if (request.method === "PUT") return response.end(await text(request).catch(() => ""));
  const { id, status, isEndless } = JSON.parse(request.headers.cell);
  open.add(id);
  response.once("close", () => open.delete(id));
  response.writeHead(status).write(FILE);
  if (!isEndless) response.end();
});
// Collections delay timers, so the server could close an idle connection just as the next table reuses it.
upstream.keepAliveTimeout = 0;
await once(upstream.listen({ port: 0, host: "127.0.0.1", backlog: 4096 }), "listening");
after(() => upstream.close().closeAllConnections());

/** Serves the downloads, and echoes the body of a PUT. */
export const url = `http://127.0.0.1:${upstream.address().port}`;

/** @type {(program: Program, isEndless?: boolean) => Promise<Outcome>} */
async function run(program, isEndless) {
  const id = ++lastId;
  const errors = [];
  const download = (status = 200) => fetch(url, { headers: { cell: JSON.stringify({ id, status, isEndless }) } });
  const arrived = await program(download, errors).catch(() => "");
  return { id, lostBytes: isEndless ? 0 : FILE.length - arrived.length, errors: errors.length };
}

/** A dropped stream can take several collections to close, so this collects until two in a row close nothing. */
async function closeDroppedDownloads() {
  let idleRounds = 0;
  while (idleRounds < 2) {
    const before = open.size;
    await collection();
    idleRounds = open.size === before ? idleRounds + 1 : 0;
  }
}

/**
 * Runs the cells, and fails for each that does worse than its control. Returns the outcomes of the controls.
 *
 * @type {(cells: Cell[]) => Promise<Outcome[]>}
 */
export async function compare(cells) {
  const runs = new Map();
  for (const { limited, control, isEndless } of cells) {
    runs.set(limited, run(limited, isEndless));
    if (!runs.has(control)) runs.set(control, run(control, isEndless));
  }
  const outcomes = new Map();
  for (const [program, outcome] of runs) outcomes.set(program, await outcome);
  await closeDroppedDownloads();
  for (const outcome of outcomes.values()) outcome.openSockets = Number(open.has(outcome.id));

  const failures = [];
  for (const { name, limited, control } of cells) {
    const isWorse = (count) => outcomes.get(limited)[count] > outcomes.get(control)[count];
    const worse = ["lostBytes", "openSockets", "errors"].filter(isWorse);
    if (worse.length > 0) failures.push(`${worse.join(", ")}: ${name}`);
  }
  assert.equal(failures.length, 0, `${failures.length} of ${cells.length} cells fail:\n${failures.join("\n")}`);
  return cells.map(({ control }) => outcomes.get(control));
}
