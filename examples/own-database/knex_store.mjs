// Limits in MySQL or MariaDB (with mysql2) or in SQLite (with better-sqlite3). Await `start()` once in each process.
//
//     npm install knex mysql2
//
// Set RATELIMIT_DATABASE_URL to mysql://user:password@host/database, or to sqlite:///ratelimit.db. SQLite needs a file
// of its own, or your transactions would block checks.
import knex from "knex";
import { shared, swapStore } from "ratelimit-rs";

const url = process.env.RATELIMIT_DATABASE_URL;
if (!url) throw new Error("RATELIMIT_DATABASE_URL is not set. Set it to mysql://user:password@host/database");
const isSqlite = url.startsWith("sqlite:///");
const maxConcurrency = isSqlite ? 1 : 8; // better-sqlite3 blocks the process.
const TIMEOUT_MS = 2000;
const COLUMNS = "k VARCHAR(191) PRIMARY KEY, v MEDIUMTEXT NOT NULL, expires_at_ms BIGINT NOT NULL";
// After these errors nothing was written, because another process came first.
const CONFLICTS = ["ER_DUP_ENTRY", "ER_LOCK_DEADLOCK", "SQLITE_CONSTRAINT_PRIMARYKEY"];

const mysql = {
  client: "mysql2",
  connection: { uri: url, connectTimeout: TIMEOUT_MS },
  pool: {
    min: 0,
    max: maxConcurrency + 1, // One is for the cleanup.
    afterCreate: (connection, done) => connection.query("SET innodb_lock_wait_timeout = 1", done),
  },
};
const sqlite = {
  client: "better-sqlite3",
  connection: { filename: url.replace("sqlite:///", "") },
  pool: {
    afterCreate(connection, done) {
      connection.pragma(`busy_timeout = ${TIMEOUT_MS}`);
      done();
    },
  },
  useNullAsDefault: true,
};

/** A pool of its own, so that a check never waits for a connection that a request holds. `db.destroy()` closes it. */
export const db = knex({
  ...(isSqlite ? sqlite : mysql),
  acquireConnectionTimeout: TIMEOUT_MS,
  compileSqlOnError: false, // Keeps keys out of your logs.
  log: { warn() {} }, // knex would log each failed connection, and the limiter already reports an outage.
});
const rows = () => db("ratelimit").timeout(TIMEOUT_MS);

export async function load(key) {
  const row = await rows().where({ k: key }).first("v");
  return row?.v;
}

export async function swap(key, old, next, expiresAtMs) {
  const values = { v: next, expires_at_ms: expiresAtMs };
  try {
    if (old !== null) return (await rows().where({ k: key, v: old }).update(values)) === 1;
    await rows().insert({ k: key, ...values });
    return true;
  } catch (error) {
    if (CONFLICTS.includes(error.code)) return false;
    throw error;
  }
}

export const store = swapStore({ load, swap, maxConcurrency });

export async function createTable() {
  // It fails while another process makes the same switch.
  if (isSqlite) await db.raw("PRAGMA journal_mode = WAL").catch(() => {});
  await db.raw(`CREATE TABLE IF NOT EXISTS ratelimit (${COLUMNS})`);
}

/** Deletes in batches by primary key, so that it locks few rows. */
export async function deleteExpired() {
  const nowMs = Date.now();
  const expired = () => rows().where("expires_at_ms", "<", nowMs);
  let lastKey = "";
  for (;;) {
    const keys = await expired().where("k", ">", lastKey).orderBy("k").limit(500).pluck("k");
    if (keys.length === 0) return;
    await expired().whereIn("k", keys).delete(); // A check may have renewed a key since.
    lastKey = keys.at(-1);
  }
}

async function prepare() {
  try {
    await createTable();
    await shared("1/second", { name: "ready", store }).ready(10_000);
    return true;
  } catch (error) {
    // A process must be able to start while the database is down.
    console.error(`the store for rate limits is not ready: ${error.message || error.code}`);
    setTimeout(prepare, 5000).unref();
    return false;
  }
}

/** Creates the table, tests the store, and deletes expired rows every five minutes. If it returns false, it keeps trying. */
export async function start() {
  setInterval(() => deleteExpired().catch(console.error), 300_000).unref();
  return prepare();
}
