// Serves the built page on 127.0.0.1, to try it.
//
//   node serve.mjs FOLDER [PORT]
import { readFileSync, readdirSync } from "node:fs";
import { createServer } from "node:http";
import { extname, join } from "node:path";

const TYPES = { ".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml" };

/** Serves the files currently in the directory. Port 0 picks a free one. */
export async function servePage(folder, port = 0) {
  const files = new Set(readdirSync(folder));
  const server = createServer((request, response) => {
    const name = request.url.replace(/\?.*/, "").slice(1) || "index.html";
    if (!files.has(name)) return response.writeHead(404).end("not found\n");
    response.writeHead(200, { "content-type": `${TYPES[extname(name)]}; charset=utf-8`, "cache-control": "no-store" });
    response.end(readFileSync(join(folder, name)));
  });
  await new Promise((listening, failed) => server.once("error", failed).listen(port, "127.0.0.1", listening));
  return { server, url: `http://127.0.0.1:${server.address().port}/` };
}

if (import.meta.main) {
  const [folder, port = "0"] = process.argv.slice(2);
  const { url } = await servePage(folder, Number(port));
  console.log(`The page is at ${url} (Ctrl-C ends it).`);
}
