import { test } from "node:test";
import { builds } from "./builds.mjs";

/** Runs a test with each build. */
export function each(title, run) {
  for (const [name, api] of builds) test(`${name}: ${title}`, () => run(api));
}
