// The Durable Object that stores counters. The core makes the decisions; this class persists the resulting records.
import type { RecordRequest } from "../stores/stores.js";
import { applyToRecord } from "../internal.js";

/** The subset of Cloudflare's `DurableObjectStorage` that is used here. */
interface Storage {
  /** The object's SQLite database. */
  readonly sql: {
    /**
     * Runs a statement and returns its rows.
     *
     * @param query - The SQL statement.
     * @param values - The values of its placeholders.
     */
    exec(query: string, ...values: unknown[]): Iterable<Record<string, unknown>>;
  };
  /** Returns the time of the alarm in Unix milliseconds, or `null` if none is set. */
  getAlarm(): Promise<number | null>;
  /**
   * Sets or replaces the alarm.
   *
   * @param atMs - When it fires, in Unix milliseconds.
   */
  setAlarm(atMs: number): Promise<void>;
  /** Deletes all of the object's data. */
  deleteAll(): Promise<void>;
}

/**
 * There is no index on `ends_at_ms`, because it would double the row writes that Cloudflare bills. A sweep therefore
 * reads every row, so it must be rare in proportion to the rows that it keeps.
 */
const TABLE = `CREATE TABLE IF NOT EXISTS records (
  key TEXT PRIMARY KEY, record BLOB NOT NULL, ends_at_ms INTEGER NOT NULL
) WITHOUT ROWID`;

/** The minimum interval between sweeps. */
const SWEEP_MS = 60_000;

/** The maximum interval, 366 days. A slow bucket can take centuries to refill, and `setAlarm` rejects such a date. */
const MAX_SWEEP_MS = 31_622_400_000;

/**
 * The alarm's time modulo this number is the table's scale: log2 of the number of rows that the last sweep kept. There
 * it survives the object's eviction without a billed write.
 */
const SCALES = 32;

/** Returns the time of an alarm for keys that expire at `endsAtMs`. A sweep that comes earlier keeps them. */
function alarmFor(endsAtMs: number, scale: number): number {
  const nowMs = Date.now();
  const atMs = Math.min(Math.max(endsAtMs, nowMs + SWEEP_MS), nowMs + MAX_SWEEP_MS);
  return Math.ceil(atMs / SCALES) * SCALES + scale;
}

/**
 * A Durable Object that stores the counters of any number of limits. Export it from your worker, bind it with SQLite
 * storage, and pass the binding as `store`. While the object is unreachable, each isolate enforces the limit by itself.
 *
 * Cloudflare bills about one row read and one written for an allowed check, a charge or a refund, at most one row read
 * for a denied check or a peek, and nothing for a cached denial. A sweep of expired keys runs about once per window and
 * at most once a minute, reads up to two rows per stored key, and writes one row plus one per deleted key.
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
  /** A brand that lets `DurableObjectNamespace<RateLimitStore>` compile. It does not exist at run time. */
  declare readonly __DURABLE_OBJECT_BRAND: never;
  readonly #storage: Storage;

  /**
   * Called by the Workers runtime. Do not construct it yourself.
   *
   * @param state - The Durable Object's state.
   * @param state.storage - Its storage, which must be backed by SQLite.
   * @param _env - The worker's bindings, which are not used.
   */
  constructor(state: { readonly storage: Storage }, _env?: unknown) {
    this.#storage = state.storage;
  }

  /**
   * Handles an operation sent by a limiter. Cloudflare releases the response only after the change is durable.
   *
   * @param request - The operation, in this package's internal format.
   */
  async fetch(request: Request): Promise<Response> {
    const { key, message } = (await request.json()) as Pick<RecordRequest, "key" | "message">;
    if (key !== undefined) return new Response(await this.#apply(key, message));
    await this.#storage.deleteAll();
    return new Response();
  }

  /** The alarm handler. It deletes the keys that are back at their full limit, and the database once it is empty. */
  async alarm(): Promise<void> {
    const sql = this.#open();
    sql.exec("DELETE FROM records WHERE ends_at_ms <= ?", Date.now());
    const [kept] = sql.exec("SELECT count(*) AS rows, max(ends_at_ms) AS lastMs FROM records");
    if (!kept?.rows) return this.#storage.deleteAll();
    await this.#storage.setAlarm(alarmFor(Number(kept.lastMs), Math.ceil(Math.log2(Number(kept.rows)))));
  }

  /** Awaits nothing between the read and the write, so the update is atomic. */
  async #apply(key: string, message: string): Promise<string> {
    const sql = this.#open();
    const [row] = sql.exec("SELECT record, ends_at_ms FROM records WHERE key = ?", key);
    const stored = row && new Uint8Array(row.record as ArrayBuffer);
    const { reply, record, isChanged, endsAtMs } = applyToRecord(message, stored, Date.now());
    if (isChanged) {
      if (record === undefined) sql.exec("DELETE FROM records WHERE key = ?", key);
      else sql.exec("REPLACE INTO records VALUES (?, ?, ?)", key, record, endsAtMs);
    }
    // A refund or a peek must not bring the sweep forward, but it may leave a database that no alarm would delete.
    const isExtended = record !== undefined && endsAtMs > Number(row?.ends_at_ms ?? 0);
    if (isChanged || row === undefined) await this.#sweepBy(isExtended ? endsAtMs : undefined);
    return reply;
  }

  #open(): Storage["sql"] {
    const { sql } = this.#storage;
    sql.exec(TABLE);
    return sql;
  }

  /**
   * Sets the alarm if there is none. With a time, it may also bring the alarm forward, so that short-lived keys do not
   * pile up behind a long block. About one call in `2 ** scale` does so, which spreads the reads of a sweep over as many
   * writes as there were rows.
   */
  async #sweepBy(endsAtMs: number | undefined): Promise<void> {
    const alarmMs = await this.#storage.getAlarm();
    // An older version's alarm encodes no scale, so the value is capped.
    const scale = Math.min((alarmMs ?? 0) % SCALES, 20);
    const atMs = alarmFor(endsAtMs ?? 0, scale);
    const isSooner = endsAtMs !== undefined && atMs < Number(alarmMs) && Math.random() < 2 ** -scale;
    if (alarmMs === null || isSooner) await this.#storage.setAlarm(atMs);
  }
}
