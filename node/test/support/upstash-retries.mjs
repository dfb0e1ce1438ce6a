// The manual's option for Upstash's client, on a connection that loses a reply.
import assert from "node:assert/strict";
import { test } from "node:test";
import { redisThrough, shared } from "ratelimit-rs";
import { readManual } from "./manual.mjs";
import { startRedis } from "./redis.mjs";
import { startFront } from "./redis-front.mjs";
import { deadlineMs } from "./time.mjs";

const ADVICE = [
  ["docs/guides/edge.md", "Redis shared with the origin"],
  ["docs/guides/migrating-javascript.md", "Coming from Upstash"],
  ["docs/reference/redis.md", "Through your own client"],
];

/** Returns the first value that a section gives the option `retry`. */
function advisedRetry(page, heading) {
  const [, code] = /\bretry(?::| =) (false|\{.*?\})/.exec(readManual(page, heading).text);
  return new Function(`return ${code}`)();
}

/** Returns how many permits one check takes in Redis if its reply is lost. */
export async function permitsOfLostReply(context, Upstash, retry) {
  const redis = await startRedis();
  const front = await startFront(redis.url);
  context.after(() => {
    front.close();
    redis.server.kill("SIGKILL");
  });
  const client = new Upstash({ ...front.options, retry });
  const open = (store) => shared("sliding 5/day", { name: "site", store, onStoreError: "local", deadlineMs });
  const limiter = open(redisThrough((args) => client.exec(args)));
  // Loads the script, so that the lost reply is a decision and not NOSCRIPT.
  await limiter.check("bob");
  front.loseNextReply();
  await limiter.check("ada");
  return 5 - (await open(redis.url).remaining("ada"));
}

/** Adds the tests for one version of the class `Redis` of @upstash/redis. */
export function testUpstashRetries(Upstash) {
  for (const [page, heading] of ADVICE) {
    test(`with Upstash's option in ${page}, a lost reply counts once`, async (context) => {
      assert.equal(await permitsOfLostReply(context, Upstash, advisedRetry(page, heading)), 1);
    });
  }

  test("with Upstash's default retries, a lost reply counts twice", async (context) => {
    assert.equal(await permitsOfLostReply(context, Upstash, undefined), 2);
  });
}
