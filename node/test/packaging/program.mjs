// A small program for the installed package, and what it prints.

export const USE = `
  const limiter = new Limiter("2/day; bucket 5 + 1/s");
  const decisions = limiter.checkMany(["ada", "ada", "ada"]).map(({ kind }) => kind);
  console.log(JSON.stringify(decisions));
`;
export const SAID = '["allowed","allowed","denied"]\n';
export const IMPORT = `import { Limiter } from "ratelimit-rs";${USE}`;
