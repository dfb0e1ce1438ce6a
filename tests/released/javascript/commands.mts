/** The commands of the package. */
import assert from "node:assert/strict";
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);
const { bin } = require("ratelimit-rs/package.json");
for (const name of ["ratelimit-rs", "ratelimit-rs-copy"]) assert.equal(typeof bin[name], "string", name);
