// The worker for Redis through ioredis. It loads the packages that are installed in its working directory.
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { openCaller } from "./calls.mjs";
import { serve, settings } from "./serve.mjs";

const require = createRequire(resolve("package.json"));
const api = { ...require("ratelimit-rs"), ...require("ratelimit-rs/concurrency") };
const Redis = require("ioredis");

const client = new Redis(settings.url);
const store = api.redisThrough((args) => client.call(...args));
const call = openCaller(api, store, settings);
await call("warm-up");
await serve(call);
process.exit();
