// Lets the sides of a comparison take turns, and prints each round as benches/page.py reads it.
export const ROUNDS = Number(process.env.ROUNDS ?? 9);

export const isWanted = (what, beside) => !process.env.ROWS || process.env.ROWS.split("\n").includes(`${what}\t${beside}`);

export const report = (what, beside, unit, ours, theirs) => console.log([what, beside, unit, ours, theirs].join("\t"));

/**
 * Returns the mean result of each side. A side takes one turn, and returns the seconds for one call. Short turns spread
 * other load over all of them.
 */
export async function round(sides, turns) {
  const seconds = sides.map(() => 0);
  for (let turn = 0; turn < turns; turn++) {
    for (let place = 0; place < sides.length; place++) {
      const side = (turn + place) % sides.length;
      seconds[side] += (await sides[side]()) / turns;
    }
  }
  return seconds;
}

/** Measures the two sides that `create` returns, after a round that is not counted. */
export async function compare(what, beside, turns, create) {
  if (!isWanted(what, beside)) return;
  const sides = await create();
  await round(sides, turns);
  for (let number = 0; number < ROUNDS; number++) report(what, beside, "s", ...(await round(sides, turns)));
}

/**
 * Measures what our side and theirs add to a baseline, which is the first of three warmed-up sides. The rounds take
 * turns too, so a change in the machine's speed reaches them all.
 */
export async function compareAdded(what, beside, turns, sides) {
  if (!isWanted(what, beside)) return;
  const rounds = Array.from({ length: ROUNDS }, () => [0, 0, 0]);
  for (let turn = 0; turn < turns; turn++) {
    for (const seconds of rounds) {
      for (let place = 0; place < sides.length; place++) {
        const side = (turn + place) % sides.length;
        seconds[side] += (await sides[side]()) / turns;
      }
    }
  }
  for (const [baseline, ours, theirs] of rounds) report(what, beside, "s", ours - baseline, theirs - baseline);
}

export async function cpuSeconds(run) {
  const began = process.cpuUsage();
  await run();
  const { user, system } = process.cpuUsage(began);
  return (user + system) / 1e6;
}
