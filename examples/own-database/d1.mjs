// A Cloudflare worker that keeps its limit in D1. Bind the database as DB, add a cron trigger, and create the table:
//
//     CREATE TABLE ratelimit (k TEXT PRIMARY KEY, v TEXT NOT NULL, expires_at_ms INTEGER NOT NULL) WITHOUT ROWID;
//     CREATE INDEX ratelimit_expiry ON ratelimit (expires_at_ms);
import { env } from "cloudflare:workers";
import { swapStore } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/fetch";

const INSERT = "INSERT INTO ratelimit (v, expires_at_ms, k) VALUES (?, ?, ?) ON CONFLICT DO NOTHING";
const UPDATE = "UPDATE ratelimit SET v = ?, expires_at_ms = ? WHERE k = ? AND v = ?";
// D1 bills each row that it scans. With the index, this reads only expired rows.
const DELETE = `DELETE FROM ratelimit
  WHERE k IN (SELECT k FROM ratelimit WHERE expires_at_ms < ?1 LIMIT 1000) AND expires_at_ms < ?1`;
const query = (sql, ...values) => env.DB.prepare(sql).bind(...values);

// Create the store outside the handler, so that the requests of an isolate share it.
const store = swapStore({
  load: (key) => query("SELECT v FROM ratelimit WHERE k = ?", key).first("v"),
  async swap(key, old, next, expiresAtMs) {
    const write = old === null ? query(INSERT, next, expiresAtMs, key) : query(UPDATE, next, expiresAtMs, key, old);
    return (await write.run()).meta.changes === 1;
  },
});

// Each new isolate has an empty local fallback, so fail closed instead.
const limited = rateLimit("sliding 20/minute", { name: "site", store, onStoreError: "deny" });

export default {
  fetch: limited(() => Response.json({ hello: "world" })),
  async scheduled() {
    const batch = query(DELETE, Date.now());
    for (;;) {
      const { meta } = await batch.run();
      if (meta.changes === 0) return;
    }
  },
};
