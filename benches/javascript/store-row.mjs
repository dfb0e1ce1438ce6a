// Rows of a table: checks in a store, beside a peer.
import assert from "node:assert";
import { shared } from "ratelimit-rs";
import { isWanted, ROUNDS, report, round } from "./rounds.mjs";

const PEER = "rate-limiter-flexible";
const FIXED = "1000000000/hour";
export const PEERS_LIMIT = { points: 1e9, duration: 3600 };
const KEYS = 5000;
const TURNS = 6;

const elapsed = () => performance.now() / 1000;

/** Returns a side that makes `calls` checks in each turn, and times them with `clock`. */
function side(check, { calls, inFlight = 64, keys = KEYS, clock = elapsed }) {
  let next = 0;
  return async () => {
    const [began, end] = [clock(), next + calls];
    await Promise.all(
      Array.from({ length: inFlight }, async () => {
        while (next < end) await check(`user:${next++ % keys}`);
      }),
    );
    return (clock() - began) / calls;
  };
}

let names = 0;

async function ourCheck(policy, store) {
  const ours = shared(policy, { name: `bench${names++}`, store });
  await ours.ready(30_000);
  return async (key) => {
    const { allowed, degraded } = await ours.check(key);
    assert(allowed && !degraded, "the store did not allow a call");
  };
}

/**
 * Measures a row for each of our `stores`, by its label. They share their turns and the peer's figure, so that their
 * ratios can be compared. `peer` takes a name for its counters, and resolves to its limiter.
 */
export async function rows(stores, { policy = FIXED, beside = PEER, peer, ...load }) {
  const labels = Object.keys(stores);
  if (!labels.some((what) => isWanted(what, beside))) return;
  const ours = await Promise.all(Object.values(stores).map((store) => ourCheck(policy, store)));
  const theirs = await peer(`bench${names++}`);
  const checks = [...ours, (key) => theirs.consume(key)];
  const keys = load.keys ?? KEYS;
  // Every key is stored before the first turn.
  for (const each of checks) await side(each, { calls: keys, keys })();
  const sides = checks.map((each) => side(each, load));
  await round(sides, TURNS);
  for (let number = 0; number < ROUNDS; number++) {
    const seconds = await round(sides, TURNS);
    for (const [index, what] of labels.entries()) report(what, beside, "s", seconds[index], seconds.at(-1));
  }
}

export const row = (what, options) => rows({ [what]: options.store }, options);
