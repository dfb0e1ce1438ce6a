// Deployments of only the files that a tracer finds, as with Next's standalone output and on Vercel.
import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import nft from "next/dist/compiled/@vercel/nft/index.js";
import { WITH_PARTS } from "../packaging/program.mjs";
import { archives, project } from "../support/project.mjs";

test("the traced files work without the addon", async () => {
  const { folder, node } = await project({ "main.mjs": WITH_PARTS }, [archives.package]);
  const { fileList } = await nft.nodeFileTrace([join(folder, "main.mjs")], { base: folder });
  for (const file of fileList) cpSync(join(folder, file), join(folder, "traced", file));
  rmSync(join(folder, "node_modules"), { recursive: true });
  const { stdout, stderr } = await node("traced/main.mjs");
  assert.equal(stdout, "[true,200,429]\n");
  assert.match(stderr, /uses WebAssembly/);
});
