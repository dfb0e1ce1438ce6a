// Reads the manual for all JavaScript tests. Every error names the page and the heading.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "../../..");
const BLOCK = /^```(?<language>[^\n]*)\n(?<code>.*?)^```$/gms;
const TABLE_BODY = /^\|[-:| ]+\|\n((?:\|.*\n?)*)/gm;
const LIST_ITEM = /^- (.*(?:\n {2}.*)*)/gm;

/** Returns a page by its path in the repository or, with a heading, that section of it. */
export function readManual(page, heading) {
  const whole = new Section(page, undefined, readFileSync(join(root, page), "utf8"));
  return heading === undefined ? whole : whole.section(heading);
}

/** Returns the source of a file in `examples`. */
export function readExample(path) {
  return readFileSync(join(root, "examples", path), "utf8");
}

/** Returns the title, level and offset of each heading. A comment in a code block is not one. */
function headingsOf(text) {
  const blanked = text.replace(BLOCK, (block) => " ".repeat(block.length));
  return [...blanked.matchAll(/^(#+) (.*)/gm)].map((match) => ({
    title: match[2],
    level: match[1].length,
    start: match.index,
  }));
}

/** A part of a page. A whole page has no `heading`. */
export class Section {
  constructor(page, heading, text) {
    this.page = page;
    this.heading = heading;
    this.text = text;
    this.name = heading === undefined ? page : `${page}#${heading}`;
  }

  /** Returns the only section with this heading, including its subsections. */
  section(heading) {
    const headings = headingsOf(this.text);
    const matching = headings.filter(({ title }) => title === heading);
    const { start, level } = this.#only(matching, `heading "${heading}"`);
    const next = headings.find((each) => each.start > start && each.level <= level);
    return new Section(this.page, heading, this.text.slice(start, next?.start));
  }

  /** Splits the text at each heading down to a level. The first part of a page is its introduction. */
  sections(deepestLevel = 2) {
    const headings = headingsOf(this.text).filter(({ level }) => level <= deepestLevel);
    if (headings[0]?.start !== 0) headings.unshift({ title: this.heading, start: 0 });
    return headings.map(
      ({ title, start }, index) => new Section(this.page, title, this.text.slice(start, headings[index + 1]?.start)),
    );
  }

  /** Tells whether there is a code block in one of these languages. */
  hasBlocks(languages = ["js", "ts"]) {
    return this.#blocksIn(languages).length > 0;
  }

  /** Returns the code blocks in these languages. There must be at least one. */
  blocks(languages = ["js", "ts"]) {
    const blocks = this.#blocksIn(languages);
    if (blocks.length === 0) throw new Error(`${this.name}: found no ${languages.join(" or ")} block`);
    return blocks;
  }

  /** Returns the only `js` or `ts` block, or the only one that contains `marker`. */
  block(marker = "") {
    const matching = this.blocks().filter((code) => code.includes(marker));
    return this.#only(matching, marker === "" ? "block" : `block with ${marker}`);
  }

  /** Returns the inline code of all sentences and tables that begins with `start`. There must be some. */
  inlines(start = "") {
    const spans = [...this.#prose().matchAll(/(`+)(.+?)\1/gs)].map((match) => match[2].trim());
    const matching = spans.filter((code) => code.startsWith(start));
    if (matching.length === 0) throw new Error(`${this.name}: found no inline code that begins with ${start}`);
    return matching;
  }

  /** Returns the only inline code that begins with `start`. The text may repeat it. */
  inline(start) {
    return this.#only([...new Set(this.inlines(start))], `inline code that begins with ${start}`);
  }

  /** Returns the cells of each row of all tables, without the headers. There must be a table. */
  rows() {
    const lines = [...this.#prose().matchAll(TABLE_BODY)].flatMap(([, body]) => body.trim().split("\n"));
    if (lines.length === 0) throw new Error(`${this.name}: found no table`);
    return lines.map((line) => {
      const cells = line.split(/(?<!\\)\|/).slice(1, -1);
      return cells.map((cell) => cell.trim());
    });
  }

  /** Returns the first inline code in the second cell of the only row whose first cell contains `marker`. */
  codeInRow(marker) {
    const matching = this.rows().filter(([first]) => first.includes(marker));
    const [, second] = this.#only(matching, `row with ${marker}`);
    const match = /`(.+?)`/.exec(second);
    if (match === null) throw new Error(`${this.name}: found no code in the row with ${marker}`);
    return match[1];
  }

  /** Returns the items of all bulleted lists. */
  items() {
    return [...this.#prose().matchAll(LIST_ITEM)].map(([, item]) => item);
  }

  /** Tells whether a Python block comes directly before a JavaScript block, so that the site shows them as tabs. */
  hasTabs() {
    return /^```python\n[^`]*^```\n\n```js$/m.test(this.text);
  }

  #blocksIn(languages) {
    const blocks = [...this.text.matchAll(BLOCK)].map((match) => match.groups);
    return blocks.filter(({ language }) => languages.includes(language)).map(({ code }) => code);
  }

  #prose() {
    return this.text.replace(BLOCK, "");
  }

  #only(found, what) {
    if (found.length !== 1) throw new Error(`${this.name}: expected one ${what}, found ${found.length}`);
    return found[0];
  }
}

/** Returns the code with a part replaced, which must be there. */
export function changed(code, part, replacement) {
  const result = code.replace(part, () => replacement);
  assert.notEqual(result, code, String(part));
  return result;
}
