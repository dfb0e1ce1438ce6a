// The Durable Object that keeps counts. Core decides; this stores what it returns.
import type { RecordRequest } from "../stores.js";
import { applyToRecord } from "../internal.js";

/** What is used of Cloudflare's `DurableObjectStorage`. */
interface Storage {
  readonly sql: { exec(query: string, ...values: unknown[]): Iterable<Record<string, unknown>> };
  getAlarm(): Promise<number | null>;
  setAlarm(atMs: number): Promise<void>;
  deleteAll(): Promise<void>;
}

/** It has no index of the ends, which would double the rows that Cloudflare bills as written. */
const TABLE = `CREATE TABLE IF NOT EXISTS records (
  key TEXT PRIMARY KEY, record BLOB NOT NULL, ends_at_ms INTEGER NOT NULL
) WITHOUT ROWID`;

/** The least time between two sweeps. */
const SWEEP_MS = 60_000;

/**
 * Keeps the counts of any number of limits. Export it from your worker, bind it as a Durable Object with SQLite storage,
 * and give the binding as `store`.
 *
 * ```js
 * import { env } from "cloudflare:workers";
 * import { rateLimit } from "ratelimit-rs/fetch";
 * export { RateLimitStore } from "ratelimit-rs/cloudflare";
 * const limited = rateLimit("100/minute", { name: "site", store: env.LIMITS });
 * export default { fetch: limited(() => new Response("hello")) };
 * ```
 */
export class RateLimitStore {
  readonly #storage: Storage;

  constructor(state: { readonly storage: Storage }, _env?: unknown) {
    this.#storage = state.storage;
  }

  /** Answers a limiter. Cloudflare sends the response only after the change is stored. */
  async fetch(request: Request): Promise<Response> {
    const { key, message } = (await request.json()) as Pick<RecordRequest, "key" | "message">;
    if (key !== undefined) return new Response(await this.#apply(key, message));
    await this.#storage.deleteAll();
    return new Response();
  }

  /** Deletes the keys that have their full limit again, and with the last one the database. */
  async alarm(): Promise<void> {
    const sql = this.#open();
    sql.exec("DELETE FROM records WHERE ends_at_ms <= ?", Date.now());
    const [first] = sql.exec("SELECT min(ends_at_ms) AS ms FROM records");
    await (typeof first?.ms === "number" ? this.#sweepAt(first.ms) : this.#storage.deleteAll());
  }

  /** Awaits nothing between reading and writing, so the step is atomic. */
  async #apply(key: string, message: string): Promise<string> {
    const sql = this.#open();
    const [row] = sql.exec("SELECT record FROM records WHERE key = ?", key);
    const stored = row && new Uint8Array(row.record as ArrayBuffer);
    const { reply, record, isChanged, endsAtMs } = applyToRecord(message, stored, Date.now());
    if (isChanged) {
      if (record === undefined) sql.exec("DELETE FROM records WHERE key = ?", key);
      else sql.exec("REPLACE INTO records VALUES (?, ?, ?)", key, record, endsAtMs);
    }
    // Also without a record, because the database may be empty now.
    if (isChanged || stored === undefined) await this.#sweepAt(record === undefined ? 0 : endsAtMs);
    return reply;
  }

  #open(): Storage["sql"] {
    const { sql } = this.#storage;
    sql.exec(TABLE);
    return sql;
  }

  /** Sets the alarm, unless it comes earlier. */
  async #sweepAt(endsAtMs: number): Promise<void> {
    const atMs = Math.max(endsAtMs, Date.now() + SWEEP_MS);
    if (atMs < ((await this.#storage.getAlarm()) ?? Infinity)) await this.#storage.setAlarm(atMs);
  }
}
