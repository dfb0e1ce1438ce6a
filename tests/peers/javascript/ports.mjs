// Applications that are ported as the migration guide says. Each starts as the guide's own example, and gets a short
// and a long limit on `/port`. After a burst and a pause, the port must serve a client whom the peer serves.
import { NestFactory } from "@nestjs/core";
import { readManual } from "../../../node/test/support/manual.mjs";
import { pause } from "./compare.mjs";
import { runExample } from "./guide.mjs";
import { sendTo } from "./server.mjs";

/** More requests than the long limit of 50 an hour allows. The short one allows 5 a minute. */
const BURST = 60;
const EXPRESS = "express-rate-limit";
const FASTIFY = "the Fastify plugin";
const NEST = "the Nest throttler";

const [INTRODUCTION] = readManual("docs/guides/migrating-javascript.md").sections();
const COUNTS_DENIALS = INTRODUCTION.inline("rollBack");
const messageWith = (token) => ({ method: "GET", url: "/port", headers: { token } });

/** Gives the site's limit more options, and adds the route. Its middleware can call `identify`. */
async function express(stage, siteLimit, middleware) {
  const edits = {
    ...siteLimit,
    'app.get("/",': `app.get("/port", ${middleware},`,
    "const app =": "const identify = (request, _, next) => app.locals.identify(request, next);\nconst app =",
  };
  const app = await runExample(EXPRESS, stage, edits, "app");
  const checkedTokens = [];
  // Optional authentication: a client with a wrong token goes on as a guest.
  app.locals.identify = (request, next) => {
    checkedTokens.push(request.headers.token);
    request.user = request.headers.token === "right" ? "ada" : "guest";
    next();
  };
  return { send: (message) => sendTo(app, message), close() {}, checkedTokens };
}

const oldSite = (count, windowMs, options = "") => ({
  "15 * 60 * 1000": windowMs,
  "limit: 50,": `limit: ${count}, ${options}`,
});
const newSite = (policy, options) => ({ '"sliding 50/15m",': `"${policy}", ${options},` });
const BY_USER = "keyGenerator: (request) => request.user";

async function fastify(stage, edits) {
  const app = await runExample(FASTIFY, stage, { ...edits, 'app.post("/login"': 'app.get("/port"' }, "app");
  return { send: async (message) => (await app.inject(message)).statusCode, close: () => app.close() };
}

async function nest(stage, edits) {
  const module = await runExample(NEST, stage, { ...edits, '@Get("products")': '@Get("port")' }, "AppModule");
  const app = await NestFactory.create(module, { logger: false, abortOnError: false });
  await app.init();
  return { send: (message) => sendTo(app.getHttpAdapter().getInstance(), message), close: () => app.close() };
}

function throttlers(shortOptions = "", longOptions = "") {
  const short = `{ name: "short", ttl: 60_000, limit: 5, ${shortOptions} }`;
  const long = `{ name: "long", ttl: 3_600_000, limit: 50, ${longOptions} }`;
  return nest("before", { "{ ttl: 60_000, limit: 10 }": `${short}, ${long}` });
}

function policies(options = "") {
  const limit = '"sliding 5/minute; sliding 50/hour"';
  return nest("after", { '"sliding 10/minute", {': `${limit}, { ${COUNTS_DENIALS}, ${options}` });
}

/** For blocks of a minute and of an hour, the guide chooses the shortest. */
const LOCKOUT_MS = 60_000;

export const PORTS = {
  "express-rate-limit": [
    {
      name: "a long limit after a short one",
      before: () => express("before", oldSite(5, 60_000), "rateLimit({ windowMs: 3_600_000, limit: 50 })"),
      after: () =>
        express(
          "after",
          newSite("sliding 5/minute", COUNTS_DENIALS),
          `rateLimit({ limit: "sliding 50/hour", ${COUNTS_DENIALS} })`,
        ),
    },
    {
      name: "a short limit after a long one with skipFailedRequests",
      before: () =>
        express(
          "before",
          oldSite(50, 3_600_000, "skipFailedRequests: true,"),
          "rateLimit({ windowMs: 60_000, limit: 5 })",
        ),
      after: () =>
        express(
          "after",
          newSite("sliding 50/hour", "skipFailedRequests: true"),
          `rateLimit({ limit: "sliding 5/minute", ${COUNTS_DENIALS} })`,
        ),
    },
    {
      name: "optional login",
      checksTokens: true,
      before: () =>
        express("before", oldSite(50, 3_600_000), `identify, rateLimit({ windowMs: 60_000, limit: 5, ${BY_USER} })`),
      after: () =>
        express(
          "after",
          newSite("sliding 50/hour", COUNTS_DENIALS),
          `identify, rateLimit({ limit: "sliding 5/minute", ${BY_USER} })`,
        ),
    },
  ],
  "@fastify/rate-limit": [
    {
      name: "a short limit that replaces a long one",
      before: () => fastify("before", { 'max: 100, timeWindow: "1 minute"': 'max: 50, timeWindow: "1 hour"' }),
      after: () => fastify("after", { '"sliding 100/minute"': `"sliding 50/hour", ${COUNTS_DENIALS}` }),
    },
  ],
  "@nestjs/throttler": [
    { name: "named throttlers", before: () => throttlers(), after: () => policies() },
    {
      name: "named throttlers with blockDuration",
      before: () => throttlers("blockDuration: 60_000", "blockDuration: 3_600_000"),
      after: () => policies(`lockoutMs: ${LOCKOUT_MS},`),
    },
  ],
};

/** Returns how many requests of a burst are served and authenticated, and the status of one more after a pause. */
async function burstAndPause(start, token) {
  pause("long");
  const { send, close, checkedTokens = [] } = await start();
  try {
    let served = 0;
    for (let index = 0; index < BURST; index++) {
      if ((await send(messageWith(token))) === 200) served += 1;
    }
    const checked = checkedTokens.length;
    pause(token === "right" ? "short" : "long");
    return { served, checked, status: await send(messageWith("right")) };
  } finally {
    await close();
  }
}

/** Returns the difference between the peer and the port, if any. */
export async function comparePort({ before, after, checksTokens }) {
  const token = checksTokens ? "wrong" : "right";
  const theirs = await burstAndPause(before, token);
  const ours = await burstAndPause(after, token);
  const expected = JSON.stringify(theirs);
  const found = JSON.stringify(ours);
  if (theirs.served === 0 || theirs.served === BURST || theirs.status !== 200) {
    return `proves nothing: the peer has ${expected}`;
  }
  return found === expected ? undefined : `the peer has ${expected}, we have ${found}`;
}
