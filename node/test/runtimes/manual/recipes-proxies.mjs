// The checks for the blocks of the proxies guide.
import assert from "node:assert/strict";
import { changed } from "../../support/manual.mjs";
import { seen } from "../../support/servers.mjs";
import { expectWarnings } from "../../support/web-warnings.mjs";
import { inline, paste, SITE_LIMIT } from "./pasted-recipes.mjs";
import { from, header, limits, next, passes } from "./recipes.mjs";

/** The entries of `PASTED` for that page. */
export const PROXIES = {
  async "Declare your proxies"(context, code) {
    const networks = inline("Declare your proxies", '["10.');
    seen.peer = "10.0.0.1";
    for (const program of [code, changed(code, "trustedProxies: 1", `trustedProxies: ${networks}`)]) {
      const app = await paste(context, program);
      await limits(app, "/", 100, from("203.0.113.1"));
      await limits(app, "/", 0, from("192.0.2.1, 203.0.113.1"));
      await passes(app, "/", 1, from("203.0.113.2"));
    }
  },
  async "Behind Cloudflare"(context, code) {
    const app = await paste(context, code);
    const connecting = (address) => header("cf-connecting-ip", address);
    seen.peer = "173.245.48.1";
    await limits(app, "/", 100, connecting("203.0.113.9"));
    seen.peer = "2400:cb00::1";
    await limits(app, "/", 0, connecting("203.0.113.9"));
    await passes(app, "/", 1, connecting("203.0.113.8"));
    seen.peer = "192.0.2.1";
    await limits(app, "/", 100, connecting("198.51.100.1"));
    await limits(app, "/", 0, connecting("198.51.100.2"));
    expectWarnings(/^untrusted_forwarding_field.* add it to trustedProxies/);

    const balanced = await paste(context, changed(code, "= [", '= ["10.0.0.0/8", '));
    seen.peer = "10.0.0.1";
    await limits(balanced, "/", 100, connecting("203.0.113.9"));
    await passes(balanced, "/", 1, connecting("203.0.113.8"));
  },
  async "Server-side rendering"(context, code) {
    const { SITE_SECRET } = process.env;
    const secret = (value) => header("x-site-secret", value);
    const app = await paste(context, code);
    assert.equal(await next(app, "/", 20, secret(SITE_SECRET)), 200);
    await limits(app, "/", 20);
    for (const wrong of ["", "wrong", "sécret", SITE_SECRET.toUpperCase(), `${SITE_SECRET}0`]) {
      await limits(app, "/", 0, secret(wrong));
    }
    assert.equal(await next(app, "/", 0, secret(SITE_SECRET)), 200);

    // The quick start's limit, which the example says to delete, knows no secret.
    for (const each of [SITE_LIMIT, code]) assert.ok(each.includes('name: "api"'));
    await limits(await paste(context, SITE_LIMIT + code), "/", 5, secret(SITE_SECRET));

    context.after(() => Object.assign(process.env, { SITE_SECRET }));
    process.env.SITE_SECRET = "";
    await assert.rejects(paste(context, code), /SITE_SECRET/);
    delete process.env.SITE_SECRET;
    await assert.rejects(paste(context, code), /SITE_SECRET/);
  },
  async "Find the number of proxies"(context, code) {
    const app = await paste(context, code);
    const forwarded = "192.0.2.99, 203.0.113.9, 198.51.100.4";
    assert.equal((await app.ask("/proxies", from(forwarded))).body, inline("Find the number of proxies", '"192.'));
  },
};
