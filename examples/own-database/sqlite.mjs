// A store in SQLite, which all processes of one machine can share. It runs in Node.js and Deno.
//
//     const logins = shared("sliding 5/minute", { name: "login", store });
import { DatabaseSync } from "node:sqlite";
import { setTimeout } from "node:timers/promises";
import { swapStore } from "ratelimit-rs";

// Use a file of its own: SQLite has one writer at a time, so your application's transactions would block the limiter.
const db = new DatabaseSync("ratelimit.db");
// The switch to WAL ignores busy_timeout, and fails if processes create the file at the same time.
for (let attempt = 1; ; attempt++) {
  try {
    db.exec(`PRAGMA busy_timeout = 500; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
      CREATE TABLE IF NOT EXISTS ratelimit (k TEXT PRIMARY KEY, v TEXT NOT NULL, expires_at_ms INTEGER NOT NULL)`);
    break;
  } catch (error) {
    if (attempt === 50 || !error.message.includes("locked")) throw error;
    await setTimeout(100);
  }
}
const select = db.prepare("SELECT v FROM ratelimit WHERE k = ?");
const insert = db.prepare("INSERT INTO ratelimit (v, expires_at_ms, k) VALUES (?, ?, ?) ON CONFLICT DO NOTHING");
const update = db.prepare("UPDATE ratelimit SET v = ?, expires_at_ms = ? WHERE k = ? AND v = ?");

export const store = swapStore({
  load: (key) => select.get(key)?.v,
  swap(key, old, next, expiresAtMs) {
    const { changes } = old === null ? insert.run(next, expiresAtMs, key) : update.run(next, expiresAtMs, key, old);
    return changes === 1;
  },
  maxConcurrency: 1, // The driver blocks the process, so the waits of several keys for a lock would add up.
});

/** Call it every few minutes. It blocks this process, but releases the write lock after each batch. */
export function deleteExpired() {
  const find = db.prepare("SELECT k FROM ratelimit WHERE k > ? AND expires_at_ms < ? ORDER BY k LIMIT 500");
  const remove = db.prepare("DELETE FROM ratelimit WHERE k IN (SELECT value FROM json_each(?)) AND expires_at_ms < ?");
  const nowMs = Date.now();
  let lastKey = "";
  for (;;) {
    const keys = find.all(lastKey, nowMs).map((row) => row.k);
    if (keys.length === 0) return;
    remove.run(JSON.stringify(keys), nowMs); // A check may have renewed a key since.
    lastKey = keys.at(-1);
  }
}
