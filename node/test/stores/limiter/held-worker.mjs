// The process that runs the jobs of held-permits.test.mjs. Its arguments are the limit, and the options as JSON.
import { shared } from "ratelimit-rs";

const tokens = shared(process.argv[2], JSON.parse(process.argv[3]));

process.on("message", async ({ key, settled, refunded }) => {
  process.send([await tokens.settle(key, settled, 500), await tokens.refund(key, refunded)]);
});
