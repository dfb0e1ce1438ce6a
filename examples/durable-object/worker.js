// A Cloudflare worker with one exact limit for all of its isolates: 5 requests a minute for each client.
//
// Run `make npm` in the project. Then start it here:
//     npm install ../../target/npm/*.tgz
//     npm start
//
// Each client has a Durable Object, which Cloudflare runs in one place only. It stores the state of its limiter, so a
// restart gives nobody a new limit.
import { DurableObject, env } from "cloudflare:workers";
import { Limiter } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/fetch";

const LIMIT = "sliding 5/minute";
const KEPT_MS = 60_000;

/** The limit of one client. */
export class Client extends DurableObject {
  #limiter = new Limiter(LIMIT, { maxIdentities: 1 });

  constructor(state, env) {
    super(state, env);
    state.blockConcurrencyWhile(async () => {
      const saved = await state.storage.get("limit");
      if (saved !== undefined) this.#limiter.restore(saved);
    });
  }

  async check(cost) {
    const decision = this.#limiter.check("client", cost);
    // A refusal changes nothing.
    if (decision.allowed) await this.#save();
    return decision;
  }

  async refund(decision) {
    const permits = this.#limiter.refund("client", decision);
    await this.#save();
    return permits;
  }

  async #save() {
    const { storage } = this.ctx;
    await storage.put("limit", this.#limiter.save());
    if ((await storage.getAlarm()) === null) await storage.setAlarm(Date.now() + KEPT_MS);
  }

  /** Deletes the state of a client that has its full limit again. */
  async alarm() {
    this.#limiter.sweep();
    if (this.#limiter.size === 0) await this.ctx.storage.deleteAll();
    else await this.ctx.storage.setAlarm(Date.now() + KEPT_MS);
  }
}

const clientOf = (key) => env.CLIENTS.get(env.CLIENTS.idFromName(key));

/** What a middleware needs of a limiter. */
const limiter = {
  policies: new Limiter(LIMIT).policies,
  check: (key, cost) => clientOf(key).check(cost),
  refund: (key, decision) => clientOf(key).refund(decision),
};

const limited = rateLimit(limiter, { name: "site" });

export default { fetch: limited(() => Response.json({ hello: "world" })) };
