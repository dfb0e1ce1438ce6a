/** Detects the runtime by its globals. */
function find(): "workerd" | "deno" | "bun" | "other" {
  if ("Deno" in globalThis) return "deno";
  if ("Bun" in globalThis) return "bun";
  return globalThis.navigator?.userAgent === "Cloudflare-Workers" ? "workerd" : "other";
}

export const runtime = find();
