// npm matches a prerelease with no peer range but "*". With any other it fails, or replaces the project's version.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { archives, project } from "../support/project.mjs";

const FRAMEWORKS = ["express", "fastify", "koa", "hono", "next", "@nestjs/common", "@nestjs/core"];
const PRERELEASE = "99.0.0-canary.1";

test("npm installs the package beside a prerelease of each framework", async () => {
  const { folder, npm } = await project({}, []);
  // npm compares only versions, so a manifest stands for the framework.
  for (const name of FRAMEWORKS) {
    mkdirSync(join(folder, name), { recursive: true });
    writeFileSync(join(folder, name, "package.json"), JSON.stringify({ name, version: PRERELEASE }));
  }
  const directories = FRAMEWORKS.map((name) => `./${name}`);
  await npm("install", "--install-links", "--omit=optional", ...directories, archives.package);
  const versionOf = (name) => JSON.parse(readFileSync(join(folder, "node_modules", name, "package.json"))).version;
  for (const name of FRAMEWORKS) assert.equal(versionOf(name), PRERELEASE, name);
});
