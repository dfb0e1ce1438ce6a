// The console has one line for the outage of a store, however many limiters use it. A handler gets those of all.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { builds } from "../../support/builds.mjs";
import { stopwatch } from "../../support/time.mjs";

const NOTE = " (this line also stands for the store's other limits)";

for (const [build, { onWarning, redisThrough, shared }] of builds) {
  test(`${build}: the console gets an outage per store, and a handler per limiter`, async (context) => {
    const lines = [];
    context.mock.method(console, "warn", (line) => lines.push(line));
    let isDown = true;
    const counter = async () => (isDown ? Promise.reject(new Error("connection refused")) : 1);
    const open = (prefix, store) =>
      Array.from({ length: 50 }, (_, number) => shared("9/day", { name: prefix + number, store }));
    const checkAll = async (limiters) => {
      lines.length = 0;
      for (const limiter of limiters) await limiter.check("ada");
      await nextTurn();
    };

    const [ofClient, ofFunction] = [open("a", redisThrough(counter)), open("b", counter)];
    for (const limiters of [ofClient, ofFunction]) {
      const seconds = stopwatch();
      await checkAll(limiters);
      assert.ok(lines.length <= 1 + seconds(), lines.join("\n"));
      assert.ok(lines[0].endsWith(`connection refused${NOTE}`), lines[0]);
    }
    isDown = false;
    await checkAll(ofFunction);
    assert.deepEqual(lines, [`the store of the limit "b0" (a function) works again${NOTE}`]);

    onWarning(({ message }) => lines.push(message));
    isDown = true;
    await checkAll(open("c", counter));
    assert.equal(lines.filter((line) => line.endsWith("connection refused")).length, 50);
  });
}
