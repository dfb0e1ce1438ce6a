/** The error codes that only JavaScript has, and the members of `RateLimited`. */
import assert from "node:assert/strict";
import { Limiter, RateLimited, shared } from "ratelimit-rs";
import { Limiter as WasmLimiter } from "ratelimit-rs/wasm";

const limiter = new Limiter("5/minute");
const { name, code, number, field, offset, key, decision } = new RateLimited(limiter.check("ada", 6), "ada");
const members: ["RateLimited", "rate_limited", 0, "", null] = [name, code, number, field, offset];
assert.deepEqual([...members, key, decision.cost], ["RateLimited", "rate_limited", 0, "", null, "ada", 6]);

assert.throws(() => limiter.check(null as never), { name: "TypeError", code: "wrong_type", number: 0 });
assert.throws(() => shared("5/minute", { name: "", store: "memory://" }), { code: "malformed", number: 0 });
assert.throws(() => Limiter.open({ ...limiter.share(), ratelimit: 1 }), { code: "not_shared", number: 0 });
assert.throws(() => new WasmLimiter("5/minute").share(), { code: "unsupported", number: 0 });
limiter[Symbol.dispose]();
assert.throws(() => limiter.check("ada"), { code: "disposed", number: 0 });

const unreachable = shared("5/minute", { name: "api", store: `unix://${import.meta.dirname}/no-server` });
await assert.rejects(unreachable.ready(1), { code: "not_ready", number: 0 });
unreachable.close();
