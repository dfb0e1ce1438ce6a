// Sends the same requests to both versions of an application. Each must get the same status, and run the same code.
//
// A peer's file exports `generate(random)`, which describes an application as JSON in which every property is optional,
// and `start(description, isOurs, trace)`, which returns `{ send, close }`. The application adds what it runs to `trace`.
import { ManualClock, onWarning } from "ratelimit-rs";
import { setClock } from "ratelimit-rs/testing";
import { afterPause } from "./accepted.mjs";
import { Random } from "./random.mjs";
import { generateRequests, messageOf } from "./requests.mjs";

const clock = new ManualClock(Date.UTC(2030, 0));
let nowMs = Date.UTC(2030, 0);
setClock(clock);
Date.now = () => nowMs;
// A warning excuses no difference.
onWarning(() => {});

function pause(length) {
  const laterMs = afterPause(nowMs, length);
  clock.advance(laterMs - nowMs);
  nowMs = laterMs;
}

export function scenarioOf(peer, seed) {
  const random = new Random(seed);
  return JSON.parse(JSON.stringify({ app: peer.generate(random), requests: generateRequests(random) }));
}

async function outcomesOf(peer, { app = {}, requests = [] }, isOurs) {
  pause("long");
  const trace = [];
  const { send, close } = await peer.start(app, isOurs, trace);
  const outcomes = [];
  for (const request of requests) {
    if (request.pause) pause(request.pause);
    const status = await send(messageOf(request));
    outcomes.push([status, ...trace.splice(0)].join(" "));
  }
  await close();
  return outcomes;
}

/** Returns the first difference, if any, and the number of requests that the peer denied. */
export async function compare(peer, scenario) {
  const theirs = await outcomesOf(peer, scenario, false);
  const ours = await outcomesOf(peer, scenario, true).catch((error) => [String(error)]);
  const denials = theirs.filter((outcome) => outcome.startsWith("429")).length;
  const index = theirs.findIndex((outcome, index) => outcome !== ours[index]);
  if (index < 0) return { denials };
  return { denials, difference: `request ${index + 1}: the peer has "${theirs[index]}", we have "${ours[index]}"` };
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
