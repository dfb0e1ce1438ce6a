// Sends the same requests to both versions of an application. Each must get the same status, and run the same code.
// So a valid client that the peer serves is served by us, unless a difference in accepted.mjs applies.
//
// A peer's file exports `generate(random)`, which describes an application as JSON in which every property is optional,
// and `start(description, isOurs, trace)`, which returns `{ send, close }`. The application adds what it runs to `trace`.
// It also exports its `ACCEPTED` differences, and `limitsOn(description, route)`, which returns their first argument.
import { ManualClock, onWarning } from "ratelimit-rs";
import { setClock } from "ratelimit-rs/testing";
import { afterPause } from "./accepted.mjs";
import { Random } from "./random.mjs";
import { generateRequests, messageOf, VALID_CLIENT, withDefaults } from "./requests.mjs";

const clock = new ManualClock(Date.UTC(2030, 0));
let nowMs = Date.UTC(2030, 0);
setClock(clock);
Date.now = () => nowMs;
// A warning excuses no difference.
onWarning(() => {});

/** Moves the clocks of both libraries. */
export function pause(length) {
  const laterMs = afterPause(nowMs, length);
  clock.advance(laterMs - nowMs);
  nowMs = laterMs;
}

export function scenarioOf(peer, seed) {
  const random = new Random(seed);
  return JSON.parse(JSON.stringify({ app: peer.generate(random), requests: generateRequests(random) }));
}

async function start(peer, app, isOurs) {
  const trace = [];
  const { send, close } = await peer.start(app, isOurs, trace);
  return { close, outcomeOf: async (request) => [await send(messageOf(request)), ...trace.splice(0)].join(" ") };
}

function describe({ request, theirs, ours }) {
  const isLockout = request.user === VALID_CLIENT.user && /^(200|304)/.test(theirs) && ours.startsWith("429");
  return `${isLockout ? "a valid client is denied: " : ""}the peer has "${theirs}", we have "${ours}"`;
}

/** Returns the first difference that is not accepted, if any, and the numbers of accepted ones and of the peer's denials. */
export async function compare(peer, { app = {}, requests = [] }) {
  const counts = { denials: 0, accepted: 0 };
  const earlier = [];

  function expireCounters() {
    pause("long");
    earlier.length = 0;
  }

  expireCounters();
  const original = await start(peer, app, false);
  let migrated;
  try {
    migrated = await start(peer, app, true);
    for (const [index, request] of requests.map(withDefaults).entries()) {
      if (request.pause === "long") expireCounters();
      if (request.pause === "short") pause("short");
      const theirs = await original.outcomeOf(request);
      const ours = await migrated.outcomeOf(request);
      const exchange = { request, theirs, ours, atMs: nowMs };
      if (theirs.startsWith("429")) counts.denials += 1;
      if (theirs === ours) {
        earlier.push(exchange);
      } else if (peer.ACCEPTED.some((applies) => applies(peer.limitsOn(app, request.route), exchange, earlier))) {
        counts.accepted += 1;
        expireCounters();
      } else {
        return { ...counts, difference: `request ${index + 1}: ${describe(exchange)}` };
      }
    }
    return counts;
  } catch (error) {
    return { ...counts, difference: String(error) };
  } finally {
    await original.close();
    await migrated?.close();
  }
}

/** Returns the scenario without the requests and properties that its difference does not need. */
export async function shrink(peer, scenario) {
  const smallest = structuredClone(scenario);
  const agrees = async () => (await compare(peer, smallest)).difference === undefined;

  async function removeProperties(object) {
    for (const [name, value] of Object.entries(object)) {
      delete object[name];
      if (!(await agrees())) continue;
      object[name] = value;
      if (typeof value === "object") await removeProperties(value);
    }
  }

  const { app, requests } = smallest;
  for (let index = requests.length - 1; index >= 0; index--) {
    const [request] = requests.splice(index, 1);
    if (await agrees()) requests.splice(index, 0, request);
  }
  for (const object of [app, ...requests]) await removeProperties(object);
  return smallest;
}
