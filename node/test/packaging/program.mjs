// A small program for the installed package, and what it prints.

export const USE = `
  const limiter = new Limiter("2/day; bucket 5 + 1/s");
  const decisions = limiter.checkMany(["ada", "ada", "ada"]).map(({ kind }) => kind);
  console.log(JSON.stringify(decisions));
`;
export const SAID = '["allowed","allowed","denied"]\n';
export const IMPORT = `import { Limiter } from "ratelimit-rs";${USE}`;

/** Needs several parts of the WebAssembly, and a middleware that uses modules of Node.js. It prints `[true,200,429]`. */
export const WITH_PARTS = `
  import { Limiter, checkAll } from "ratelimit-rs";
  import { rateLimit as forFastify } from "ratelimit-rs/fastify";
  import { rateLimit } from "ratelimit-rs/fetch";
  const handle = rateLimit("sliding 1/day", { name: "site", store: "memory://", key: () => "ada" })(() => new Response());
  const ask = async () => (await handle(new Request("http://site/"))).status;
  (async () => {
    const { allowed } = await checkAll([[new Limiter("1/day"), forFastify.name]]);
    console.log(JSON.stringify([allowed, await ask(), await ask()]));
  })();
`;
