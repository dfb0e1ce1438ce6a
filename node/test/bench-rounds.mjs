// Lets the sides of a comparison take turns, and prints each round as benches/page.py reads it.
export const ROUNDS = Number(process.env.ROUNDS ?? 9);

export const report = (what, beside, unit, ours, theirs) => console.log([what, beside, unit, ours, theirs].join("\t"));

/** Yields the results of all sides for each round, after two that are not counted. */
export async function* alternate(sides) {
  for (let round = -2; round < ROUNDS; round++) {
    const [order, results] = [[...sides.keys()], []];
    for (const side of round % 2 === 0 ? order : order.reverse()) results[side] = await sides[side]();
    if (round >= 0) yield results;
  }
}

/** Each side measures once, and returns the seconds for one call. */
export async function compare(what, beside, ours, theirs) {
  for await (const results of alternate([ours, theirs])) report(what, beside, "s", ...results);
}

export async function processorSeconds(run) {
  const began = process.cpuUsage();
  await run();
  const { user, system } = process.cpuUsage(began);
  return (user + system) / 1e6;
}
