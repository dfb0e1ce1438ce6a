// The MCP server of the guide to AI APIs, with the official SDK's client.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { Client, StreamableHTTPClientTransport } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";
import { transformSync } from "esbuild";
import express from "express";
import { changed, readManual } from "../support/manual.mjs";
import { startRedis } from "../support/redis.mjs";
import { addLongDeadlines } from "../support/time.mjs";

const SECTION = readManual("docs/guides/ai.md", "Limit MCP tool calls");

// Inside node_modules, so that the program finds the installed packages.
const directory = mkdtempSync(join(import.meta.dirname, "node_modules/.mcp-tools-"));
after(() => rmSync(directory, { recursive: true }));

/** Writes the page's program with another store and further code, and returns its path. */
function writeProgram(store, more = "") {
  const file = join(directory, `${randomUUID()}.mjs`);
  const source = addLongDeadlines(changed(SECTION.block(), "redis://127.0.0.1:6379", store));
  writeFileSync(file, transformSync(source + more, { loader: "ts" }).code);
  return file;
}

/** Serves the page's program over HTTP, and returns a transport for each token. A token is "CLIENT.USER". */
async function serve(context, redis) {
  const main = `import { toNodeHandler } from "${SECTION.inline("@modelcontextprotocol/node")}";
    import { createMcpHandler } from "@modelcontextprotocol/server";
    export const mount = (app) => ${SECTION.inline("app.all")};`;
  const { mount } = await import(pathToFileURL(writeProgram(redis.url, main)));
  const app = express().use((request, _, next) => {
    const token = request.get("authorization").replace("Bearer ", "");
    const [clientId, userId] = token.split(".");
    request.auth = { token, clientId, scopes: [], extra: userId ? { userId } : {} };
    next();
  });
  mount(app);
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => server.close().closeAllConnections());
  const url = new URL(`http://127.0.0.1:${server.address().port}/mcp`);
  return (token) =>
    new StreamableHTTPClientTransport(url, { requestInit: { headers: { authorization: `Bearer ${token}` } } });
}

/** Calls the tool, and checks that each denial is a result with the wait. */
async function countAllowed(transport, calls, mode = "auto") {
  const client = new Client({ name: "test", version: "1.0.0" }, { versionNegotiation: { mode } });
  await client.connect(transport);
  try {
    let allowed = 0;
    for (let call = 0; call < calls; call++) {
      const { isError, content } = await client.callTool({ name: "search", arguments: { query: "x" } });
      const [{ text }] = content;
      if (isError) {
        assert.match(text, /^Rate limit exceeded\. Try again in ([1-9]|[1-5]\d|60) seconds\.$/);
      } else {
        assert.equal(text, "results for x");
        allowed += 1;
      }
      assert.equal((await client.listTools()).tools.length, 1);
    }
    return allowed;
  } finally {
    await client.close();
  }
}

for (const mode of ["auto", "legacy"]) {
  test(`each user has five calls on all servers, in the mode ${mode}`, async (context) => {
    const redis = await startRedis();
    context.after(() => redis.server.kill("SIGKILL"));
    const [first, second] = [await serve(context, redis), await serve(context, redis)];
    assert.equal(await countAllowed(first("hosted.ada"), 6, mode), 5);
    assert.equal(await countAllowed(first("hosted.bob"), 6, mode), 5);
    assert.equal(await countAllowed(second("desktop.ada"), 1, mode), 0);
  });
}

test("tokens without a user share a limit, also in an outage", async (context) => {
  const redis = await startRedis();
  const transport = await serve(context, redis);
  redis.server.kill("SIGKILL");
  await once(redis.server, "exit");
  assert.equal(await countAllowed(transport("hosted."), 3), 3);
  assert.equal(await countAllowed(transport("desktop."), 3), 2);
});

test("over stdio, each process has its own limit", async () => {
  const main = `import { serveStdio } from "${SECTION.inline("@modelcontextprotocol/server/")}";
    ${SECTION.inline("serveStdio")};`;
  const args = [writeProgram(SECTION.inline("memory:"), main)];
  for (let user = 0; user < 2; user++) {
    assert.equal(await countAllowed(new StdioClientTransport({ command: process.execPath, args }), 6), 5);
  }
});
