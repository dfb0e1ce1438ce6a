// Late charges in a store of records, such as a Durable Object, in both builds.
import assert from "node:assert/strict";
import { test } from "node:test";
import { amendCases, builds } from "../support/builds.mjs";

/** Keeps records as a Durable Object does. `receive` can change a message, or throw. */
function inRecords({ applyToRecord, recordStore }, receive) {
  const records = new Map();
  return recordStore("a map", async ({ limit, key, message }) => {
    const { reply, record, isChanged } = applyToRecord(receive(message), records.get(limit + key), Date.now());
    if (isChanged) records.set(limit + key, record);
    return reply;
  });
}

const usageOf = ({ used, remaining, resetAfterMs, reset_after_ms = resetAfterMs }) => [used, remaining, reset_after_ms];

for (const [build, { internal, onWarning, shared }] of builds) {
  test(`${build}: records take late charges as the vectors say`, async () => {
    let amendments = 0;
    for (const { name, limiters, steps } of amendCases) {
      if (limiters.some((it) => it.lockout_ms) || steps.some(({ op }) => op === "check_all")) continue;
      // A message starts with its call, numbers and time. Only the driver sends an amendment, so that replaces a charge.
      let [amendment, nowMs] = [false, 0];
      const store = inRecords(internal, (message) => message.replace(/^(.*\n.*)\n.*/, `${amendment || "$1"}\n${nowMs}`));
      const decisions = [];
      const all = limiters.map(({ limits }, index) =>
        shared(limits, { name: `${name}-${index}`, store, refusalMemoryMs: 0 }),
      );
      for (const [at, step] of steps.entries()) {
        const {
          op,
          key: { text: key },
          cost,
          permits,
          expect,
        } = step;
        const limiter = step.view === undefined ? all[step.limiter] : all[step.limiter].withLimits(step.view);
        nowMs = step.now_ms ?? nowMs;
        amendment =
          op === "amend" && `amend\n${Math.max(0, permits)} ${Math.max(0, -permits)} ${step.at_ms} ${step.age_ms}`;
        if (op === "usage")
          assert.deepEqual((await limiter.usage(key)).map(usageOf), expect.usage.map(usageOf), `${name}, step ${at}`);
        else if (op === "amend")
          assert.equal((await limiter.charge(key, 1)).remaining, expect.remaining, `${name}, step ${at}`);
        else if (op === "settle" || op === "refund") await limiter[op](key, decisions[step.of], cost);
        else decisions[at] = await limiter[op](key, op === "block" ? { ms: step.ms } : cost);
        amendments += op === "amend" ? 1 : 0;
      }
    }
    assert.ok(amendments > 30, `${amendments} amendments`);
  });

  test(`${build}: a late charge waits for an object that knows its message, and ready sends it`, async () => {
    onWarning(() => {});
    let state = "full";
    const store = inRecords(internal, (message) => {
      if (state === "full") throw new Error("SQLITE_FULL");
      return state === "old" ? message.replace("amend", "unknown") : message;
    });
    const tokens = shared("sliding 100/day", { name: "late", store });
    assert.equal((await tokens.charge("ada", 7)).degraded, true);
    for (const [next, used] of [
      ["old", 0],
      ["new", 7],
    ]) {
      state = next;
      await tokens.ready(60_000);
      assert.equal((await tokens.usage("ada"))[0].used, used);
    }
  });
}
