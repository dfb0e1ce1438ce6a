// Runs the functions of knex_store.mjs for a test. Each input line is `[function, ...arguments]` in JSON.
import { createInterface } from "node:readline";
import { shared } from "ratelimit-rs";
import * as example from "./knex_store.mjs";

const functions = {
  ...example,
  async check(policy, name, calls) {
    const limiter = shared(policy, { name, store: example.store, deadlineMs: 120_000 });
    const decisions = [];
    while (decisions.length < calls) decisions.push(await limiter.check("hot"));
    return ["allowed", "degraded"].map((field) => decisions.filter((decision) => decision[field]).length);
  },
  async renewDuringCleanup(key, expiresAtMs) {
    const client = Object.getPrototypeOf(example.db.client);
    const { runner } = client;
    client.runner = function (builder) {
      const real = runner.call(this, builder);
      if (builder.toSQL().method !== "del") return real;
      client.runner = runner;
      return { run: () => example.swap(key, "00", "01", expiresAtMs).then(() => real.run()) };
    };
    await example.deleteExpired();
  },
};

process.stdout.write("ready\n");
for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...values] = JSON.parse(line);
  process.stdout.write(`${JSON.stringify((await functions[name](...values)) ?? null)}\n`);
}
