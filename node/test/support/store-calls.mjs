// One series of calls with every operation. Each store has to answer it as `memory://` does. Runs in workers too.
import { deadlineMs } from "./time.mjs";

/** No window ends and no permit comes back during a test, so the answers do not depend on the time. */
export const LIMITS = [
  "10/366d", "sliding 10/day", "bucket 10 + 1/day", "sliding 10/day; bucket 30 + 1/day", "sliding 10/day by hour; 30/year",
];

const KEYS = ["ünï \u{1f431}", "a b\r\n\0{c}", '"1"', "1", ["a", "bc"], ["ab", "c"], Uint8Array.of(255), Uint8Array.of(254)];

/** Returns the answers, without their times. `api` is the package. */
export async function answersOf(api, limit, options, { hasClear = true } = {}) {
  const limiter = api.shared(limit, options);
  const logins = api.shared(limit, { ...options, name: `${options.name}-logins`, lockoutMs: 3_600_000 });
  const answers = [];
  async function note(title, call) {
    const answer = await call;
    answers.push(`${title}: ${JSON.stringify(answer, (name, value) => (name.endsWith("Ms") ? undefined : value))}`);
    return answer;
  }
  await limiter.ready(deadlineMs);
  const held = await note("check", limiter.check("ada", 6));
  await note("too much now", limiter.check("ada", 5));
  await note("too much ever", limiter.check("ada", 11));
  await note("peek", limiter.peek("ada", 4));
  await note("settle lower", limiter.settle("ada", held, 2));
  await note("settle higher", limiter.settle("ada", await limiter.consume("ada", { timeoutMs: deadlineMs }), 3));
  await note("remaining", limiter.remaining("ada"));
  await note("charge", limiter.charge("ada", 7));
  await note("usage", limiter.usage("ada"));
  await note("wait", limiter.consume("ada", { timeoutMs: deadlineMs }));
  await note("view", limiter.withLimits(limit.replace("10/", "15/")).check("ada"));
  await note("all", api.checkAll([[logins, "ada", 4], [limiter, "ada"]]));
  await note("undone", logins.check("ada", 10));
  await note("lockout", logins.check("ada"));
  await note("block", limiter.block("bob", { ms: 3_600_000 }));
  await note("blocked", limiter.check("bob", 2));
  await note("reset", limiter.reset("bob"));
  await note("reset of nothing", limiter.reset("bob"));
  // A bucket keeps what has come back meanwhile, so the number that refund returns depends on the time.
  await limiter.refund("bob", await limiter.check("bob", 8));
  await note("refunded", limiter.remaining("bob"));
  for (const key of KEYS) await note(`key ${key}`, limiter.check(key));
  if (!hasClear) return answers;
  await limiter.clear();
  for (const key of KEYS) await note(`cleared ${key}`, limiter.remaining(key));
  await note("not cleared", logins.remaining("ada"));
  return answers;
}
