// The default options under a burst. The default deadline is the point, so these tests need an idle machine.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import * as native from "ratelimit-rs";
import * as wasm from "ratelimit-rs/wasm";

for (const [name, { shared }] of Object.entries({ native, wasm })) {
  test(`${name}: with default options a store that needs 100 ms holds the limit`, async () => {
    let count = 0;
    const limiter = shared("3/366d", { name: "far", store: () => sleep(100).then(() => ++count) });
    const all = await Promise.all(Array.from({ length: 10 }, () => limiter.check("ada")));
    assert.equal(all.filter(({ allowed }) => allowed).length, 3);
  });
}
