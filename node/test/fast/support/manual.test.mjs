import assert from "node:assert/strict";
import { test } from "node:test";
import { Section } from "../../support/manual.mjs";

const fenced = (language, code) => `\`\`\`${language}\n${code}\n\`\`\``;
const PARAGRAPHS = [
  "# Guide",
  fenced("rust,ignore", "# hidden"),
  "## Limit",
  fenced("python", "## A comment"),
  fenced("js", "first(`set(0)`);"),
  "### Options",
  fenced("ts", "second();"),
  "Call `set(1)`, again `set(1)`, or `` tag`x` ``.",
  "| old | new |\n|---|---|\n| `max` | [`limit`](#limit), not `cap` |\n| a \\| b | |",
  "- one\n  continued\n- two",
  "## Limit more",
  fenced("javascript", "theirs();"),
];
const page = new Section("guide.md", undefined, PARAGRAPHS.join("\n\n"));
const limit = page.section("Limit");

test("a section includes its subsections, and ends at the next heading of its level", () => {
  assert.deepEqual(limit.blocks(), ["first(`set(0)`);\n", "second();\n"]);
  assert.equal(limit.block("second"), page.section("Options").block());
  assert.equal(limit.hasBlocks(["javascript"]), false);
  assert.deepEqual(page.section("Limit more").blocks(["javascript"]), ["theirs();\n"]);
});

test("a page is split at its headings, but not at comments in code", () => {
  const headings = (level) => page.sections(level).map(({ heading }) => heading);
  assert.deepEqual(headings(2), ["Guide", "Limit", "Limit more"]);
  assert.deepEqual(headings(3), ["Guide", "Limit", "Options", "Limit more"]);
  assert.equal(new Section("guide.md", undefined, fenced("js", "alone();")).sections()[0].block(), "alone();\n");
});

test("the reader finds inline code, tables, lists and tabs", () => {
  assert.equal(limit.inline("set("), "set(1)");
  assert.equal(limit.inline("tag"), "tag`x`");
  assert.deepEqual(limit.rows().slice(1), [["a \\| b", ""]]);
  assert.equal(limit.codeInRow("max"), "limit");
  assert.deepEqual(limit.items(), ["one\n  continued", "two"]);
  assert.deepEqual([limit.hasTabs(), page.section("Options").hasTabs()], [true, false]);
});

test("an error of the reader names the page and the heading", () => {
  assert.throws(() => page.section("Gone"), { message: 'guide.md: expected one heading "Gone", found 0' });
  assert.throws(() => limit.block(), { message: "guide.md#Limit: expected one block, found 2" });
  assert.throws(() => limit.blocks(["go"]), { message: "guide.md#Limit: found no go block" });
  assert.throws(() => limit.inline("gone"), /guide\.md#Limit: .* gone/);
  assert.throws(() => limit.codeInRow("gone"), /guide\.md#Limit: .* gone/);
  assert.throws(() => page.section("Limit more").rows(), { message: "guide.md#Limit more: found no table" });
});
