// Counts the parts of the WebAssembly module that were loaded. Import it before the package.
import assert from "node:assert/strict";

let instances = 0;
WebAssembly.Instance = new Proxy(WebAssembly.Instance, { construct: (Instance, values) => (instances++, new Instance(...values)) });

/** Shows that the tests so far have passed with only so many parts, as a bundle has them. */
export const assertParts = (count) => assert.equal(instances, count, "parts of the WebAssembly module");
