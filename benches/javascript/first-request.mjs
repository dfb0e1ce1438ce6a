// Prints the CPU seconds to import a middleware and serve its first request: `first-request.mjs FRAMEWORK SIDE`.
import { setTimeout as sleep } from "node:timers/promises";
import { clientOf } from "./in-process.mjs";
import { frameworks } from "./minimal-apps.mjs";
import { cpuSeconds } from "./rounds.mjs";

const [framework, side] = process.argv.slice(2);

async function serveOnce(side) {
  const send = clientOf(await frameworks[framework](side, 5), 1, 1);
  await send(200, side !== "no limit");
}

// Loads the framework, with whatever it imports only for a request.
await serveOnce("no limit");
// V8's threads may still be compiling the framework.
await sleep(50);
console.log(String(await cpuSeconds(() => serveOnce(side))));
