// Keys, in single checks and in batches.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { builds } from "../../support/builds.mjs";
import { each } from "../../support/each-build.mjs";
import { assertParts } from "../../support/instances.mjs";

const [, [, wasm]] = builds;

/** Returns those of `others` that are the same key as `key`. */
function same({ Limiter }, key, ...others) {
  const limiter = new Limiter("1/366d");
  limiter.check(key);
  return others.filter((other) => !limiter.allow(other));
}

each("text, bytes and lists are the keys that the vectors define", (api) => {
  const bytes = (text) => new TextEncoder().encode(text);
  assert.deepEqual(same(api, "añ€😀", bytes("añ€😀"), Buffer.from("añ€😀"), "añ€"), [
    bytes("añ€😀"),
    Buffer.from("añ€😀"),
  ]);
  assert.deepEqual(same(api, ["a", "bc"], ["ab", "c"], "1:a2:bc", [bytes("a"), "bc"]), [[bytes("a"), "bc"]]);
  assert.deepEqual(same(api, [], "", [""]), []);
  assert.deepEqual(same(api, "", new Uint8Array()), [new Uint8Array()]);
  assert.deepEqual(same(api, ["é", "x"], ["Ã©", "x"], ["é", bytes("x")]), [["é", bytes("x")]]);
});

each("a lone surrogate counts as U+FFFD, in text, in parts and in batches", (api) => {
  const [lone, replaced] = ["a\ud800b", "a\ufffdb"];
  assert.deepEqual(same(api, lone, replaced), [replaced]);
  assert.deepEqual(same(api, ["x", lone], ["x", replaced]), [["x", replaced]]);
  const limiter = new api.Limiter("1/366d");
  assert.deepEqual(
    limiter.checkMany([lone, replaced]).map(({ allowed }) => allowed),
    [true, false],
  );
});

each("keys of every length around the size of each buffer are different", ({ Limiter }) => {
  const limiter = new Limiter("1/366d");
  const lengths = [0, 1, 15, 16, 17, 40, 41, 63, 64, 65, 85, 251, 252, 253, 254, 255, 256, 257, 1365, 4095, 4096, 4097];
  lengths.push(70_000);
  // The low byte of the last two is that of "x", but they are other keys.
  for (const sign of ["x", "é", "€", "😀", "\u0178", "\u0278"]) {
    for (const length of lengths.filter((length) => length > 0 || sign === "x")) {
      const key = sign.repeat(length);
      const bytes = new TextEncoder().encode(key);
      assert.ok(limiter.allow(key), `${sign} ${length} is new`);
      assert.ok(!limiter.allow(bytes), `${sign} ${length} is its bytes`);
      assert.ok(
        limiter.checkMany([key, bytes, key]).every(({ allowed }) => !allowed),
        `${sign} ${length} in a batch`,
      );
    }
  }
});

test("wasm: a key that needs too much memory causes an error, and other keys still work", () => {
  const limiter = new wasm.Limiter("1/366d");
  const refused = { name: "RangeError", code: "unsupported", field: "key" };
  assert.throws(() => limiter.check(new Uint8Array(2 ** 31)), refused);
  assert.equal(limiter.size, 0);
  for (const allowed of [true, false]) {
    for (const key of ["ada", "bob", "x".repeat(100), "y".repeat(5000)]) assert.equal(limiter.allow(key), allowed, key);
  }
});

each("a subclass does not change what a batch does", (ours) => {
  class Counting extends ours.Limiter {
    checks = 0;
    check(...given) {
      this.checks += 1;
      return super.check(...given);
    }
    checkAt(...given) {
      this.checks += 1;
      return super.checkAt(...given);
    }
  }
  const limiter = new Counting("9/day");
  for (const keys of [["ada"], [["ada", "x"]], ["ada", new Uint8Array(1)]]) limiter.checkMany(keys);
  assert.equal(limiter.checks, 0);
});

each("keys of a batch are different, whatever their length and type", ({ Limiter }) => {
  const text = (length, index) => String(index).padStart(length, "x");
  for (const length of [2, 40, 62, 63, 64, 65, 300]) {
    for (const last of ["", "last", "lést", "\u0178", "\ud83d", new Uint8Array([1, 200])]) {
      for (const count of [1, 2, 63, 64, 65, 130]) {
        const keys = [...Array.from({ length: count - 1 }, (_, index) => text(length, index)), last];
        const [limiter, alone] = [new Limiter("2/366d"), new Limiter("2/366d")];
        for (const key of keys) alone.check(key);
        assert.ok(
          limiter.checkMany(keys).every(({ remaining }) => remaining === 1),
          `${count} of ${length}, ${last}`,
        );
        assert.equal(limiter.size, alone.size);
        assert.ok(
          keys.every((key) => limiter.check(key).remaining === 0),
          `${count} of ${length}, ${last}, are these`,
        );
      }
    }
  }
  const halves = new Limiter("9/366d");
  halves.checkMany(["a\ud83d", "\ude00b"]);
  assert.deepEqual(
    ["a\ufffd", "\ufffdb", "a😀b"].map((key) => halves.remaining(key)),
    [8, 8, 9],
  );
});

each("bytes from another realm and from shared memory are keys", ({ Limiter }) => {
  const limiter = new Limiter("1/366d");
  assert.ok(limiter.allow("abc"));
  assert.ok(!limiter.allow(runInNewContext("new Uint8Array([97, 98, 99])")));
  const shared = new Uint8Array(new SharedArrayBuffer(5), 1, 3);
  shared.set([97, 98, 99]);
  assert.ok(!limiter.allow(shared));
  const both = runInNewContext("new Uint8Array(new SharedArrayBuffer(3))");
  both.set([97, 98, 99]);
  assert.ok(!limiter.allow(both));
});

each("a subclass of Uint8Array cannot change its bytes or run code", ({ Limiter }) => {
  const limiter = new Limiter("9/366d");
  const decision = limiter.checkAt("abc", 0, 4);
  const other = () => limiter.refundAt("other", { kind: "denied", cost: 9, atMs: 1 }, 1);
  class Bytes extends Uint8Array {
    static get [Symbol.species]() {
      other();
      return Float64Array;
    }
    get length() {
      other();
      return 1;
    }
    get buffer() {
      other();
      return new SharedArrayBuffer(1);
    }
    slice() {
      other();
      return "def";
    }
  }
  const shared = new Bytes(new SharedArrayBuffer(3));
  for (const key of [new Bytes([97, 98, 99]), shared]) {
    key.set([97, 98, 99]);
    assert.equal(limiter.refundAt(key, decision, 0), 4);
    assert.ok(limiter.checkAt("abc", 0, 4).allowed);
    assert.deepEqual(
      [key, [key, "x"]].map((key) => limiter.remainingAt(key, 0)),
      [5, 9],
    );
    limiter.checkAt(["abc", "x"], 0);
    assert.equal(limiter.remainingAt([key, "x"], 0), 8);
    limiter.reset([key, "x"]);
  }
  const long = new Bytes(5000).fill(97);
  limiter.checkAt("a".repeat(5000), 0);
  assert.equal(limiter.remainingAt(long, 0), 8);
});

each("bytes with a transferred buffer are the empty key", (api) => {
  const gone = new Uint8Array([97]);
  structuredClone(gone.buffer, { transfer: [gone.buffer] });
  const limiter = new api.Limiter("9/366d");
  assert.deepEqual(
    [gone, ""].map((key) => limiter.check(key).remaining),
    [8, 7],
  );
  assert.deepEqual(
    limiter.checkMany([gone, "", "a"]).map(({ remaining }) => remaining),
    [6, 5, 8],
  );
  assert.deepEqual(
    [
      [gone, "x"],
      ["", "x"],
    ].map((key) => limiter.check(key).remaining),
    [8, 7],
  );
});

each("getters of keys and decisions can use other limiters", ({ Limiter }) => {
  const [limiter, other] = [new Limiter("5/366d"), new Limiter("9/366d")];
  /** A list whose last item is a getter. */
  const list = (first, last) => {
    function get() {
      other.check(["other", "key"]);
      return last;
    }
    return Object.defineProperty([first], 1, { enumerable: true, get });
  };
  assert.deepEqual(
    limiter.checkMany(list("ada", "bob")).map(({ limit }) => limit),
    [5, 5],
  );
  assert.ok(limiter.reset("ada") && limiter.reset("bob"));
  assert.deepEqual(
    limiter.checkMany(["ada", list("a", "b")]).map(({ limit }) => limit),
    [5, 5],
  );
  const decision = limiter.check(list("a", "b"));
  assert.deepEqual([decision.limit, decision.remaining], [5, 3]);
  const { atMs } = decision;
  const given = {
    ...decision,
    get atMs() {
      other.check(["other", "longer key"]);
      return atMs;
    },
  };
  assert.equal(limiter.refund(["a", "b"], given), 1);
  assert.equal(limiter.remaining(["a", "b"]), 4);
});

each("a batch of any length gives the same decisions as single checks", ({ Limiter, ManualClock }) => {
  const [one, many] = [0, 0].map(() => new Limiter("3/minute", { clock: new ManualClock(7), maxIdentities: 100 }));
  for (const length of [0, 1, 63, 64, 65, 128, 129, 500]) {
    const keys = Array.from({ length }, (_, index) => (index % 7 === 0 ? "hot" : `é${index}`));
    assert.deepEqual(
      many.checkMany(keys, 2),
      keys.map((key) => one.check(key, 2)),
    );
    const bytes = keys.map((key) => new TextEncoder().encode(key));
    assert.deepEqual(
      many.checkMany(bytes),
      bytes.map((key) => one.check(key)),
    );
    const mixed = keys.map((key, index) => (index % 2 === 0 ? key : [key, "part"]));
    assert.deepEqual(
      many.checkMany(mixed),
      mixed.map((key) => one.check(key)),
    );
  }
  assert.deepEqual(many.stats(), one.stats());
  assert.equal(many.size, 100);
});

each("an integer is the same key as its digits, also in a list", ({ Limiter }) => {
  const limiter = new Limiter("sliding 9/day");
  for (const key of [42, 42n, -7, 0, -0, 2n ** 64n, ["user", 42], ["user", 42n]]) limiter.check(key);
  limiter.checkMany([42, "ada"]);
  limiter.checkMany([-7, ["user", 42]]);
  const texts = ["42", "-7", "0", "18446744073709551616", ["user", "42"], ["42"]];
  assert.deepEqual(
    texts.map((key) => limiter.remaining(key)),
    [6, 7, 7, 8, 6, 9],
  );
  assert.equal(limiter.reset(42), true);
});

test("wasm has needed only its first part for this", () => assertParts(1));
