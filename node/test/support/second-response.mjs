// Requests whose response starts behind the back of a limit. The test runner fails on an uncaught error or rejection.
// The current and the oldest version of each framework run these.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { served } from "./servers.mjs";

/** What other code does with a response, and the body that the client must get. */
const INTERRUPTIONS = {
  "a timeout": [(response) => response.writeHead(503).end("too late"), "too late"],
  "a streamed timeout": [
    (response) => {
      response.writeHead(503).write("too ");
      setImmediate(() => response.end("late"));
    },
    "too late",
  ],
};

/** Limits in whose functions `interrupt` happens. `failure` creates an error that the application handles. */
const LIMITS = {
  "an allowed check": (interrupt) => ({ limit: "9/day", key: () => interrupt().then(() => "ada") }),
  "a denied check": (interrupt) => ({ limit: "0/day", key: () => interrupt().then(() => "ada") }),
  "a key that fails": (interrupt, failure) => ({
    limit: "9/day",
    key: () => interrupt().then(() => Promise.reject(failure())),
  }),
  onDenied: (interrupt, failure) => ({ limit: "0/day", onDenied: () => interrupt().then(failure) }),
  "an onDenied that fails": (interrupt, failure) => ({
    limit: "0/day",
    onDenied: () => interrupt().then(() => Promise.reject(failure())),
  }),
};

/** Each returns a server that calls `before` with Node's response, then the limit, then `handle`. */
const SERVERS = {
  async Express(load, before, limit, handle) {
    const { default: express } = await load("express");
    const { rateLimit } = await load("ratelimit-rs/express");
    const app = express().use((_, response, next) => {
      before(response);
      next();
    });
    app.use(rateLimit(limit)).use(handle);
    return createServer(app.use((_error, _request, response, _next) => response.headersSent || response.end()));
  },
  async Fastify(load, before, limit, handle) {
    const { default: Fastify } = await load("fastify");
    const { rateLimit } = await load("ratelimit-rs/fastify");
    const app = Fastify().addHook("onRequest", async (_, reply) => void before(reply.raw));
    await app.register(rateLimit, limit);
    await app.get("/", handle).ready();
    return app.server;
  },
  async Koa(load, before, limit, handle) {
    const { default: Koa } = await load("koa");
    const { rateLimit } = await load("ratelimit-rs/koa");
    const app = new Koa().use((context, next) => {
      context.respond = false;
      before(context.res);
      return next();
    });
    app.silent = true;
    return createServer(app.use(rateLimit(limit)).use(handle).callback());
  },
  Nest: nestWith({}),
  "Nest with afterGuards": nestWith({ afterGuards: true }),
};

/** `onComplete` is called when an interceptor around the limit completes. */
function nestWith(options, onComplete = () => {}) {
  return async (load, before, limit, handle) => {
    const { Catch, Controller, Get, Module } = await load("@nestjs/common");
    const { APP_INTERCEPTOR, NestFactory } = await load("@nestjs/core");
    const { RateLimitModule } = await load("ratelimit-rs/nest");
    const { finalize } = await load("rxjs");
    class Routes {
      index() {
        handle();
      }
    }
    Get()(Routes.prototype, "index", { value: Routes.prototype.index });
    Controller()(Routes);
    // As in Nest's manual, the filter responds without looking at `headersSent`. Nest awaits no filter.
    class Errors {
      async catch(_, host) {
        host.switchToHttp().getResponse().status(500).json({});
      }
    }
    Catch()(Errors);
    const outer = { intercept: (_, next) => next.handle().pipe(finalize(onComplete)) };
    const metadata = {
      imports: [RateLimitModule.forRoot({ ...limit, ...options })],
      controllers: [Routes],
      providers: [{ provide: APP_INTERCEPTOR, useValue: outer }],
    };
    const app = await NestFactory.create(Reflect.decorate([Module(metadata)], class {}), { logger: false });
    app.useGlobalFilters(new Errors()).use((_, response, next) => {
      before(response);
      next();
    });
    return (await app.init()).getHttpServer();
  };
}

/** Defines the tests. `load` imports a package, and so chooses its version. */
export function testSecondResponses(load) {
  for (const [name, serverOf] of Object.entries(SERVERS)) {
    async function expectBody(context, before, limit, body) {
      const handle = context.mock.fn();
      const app = await served(context, await serverOf(load, before, limit, handle));
      assert.equal((await app.ask("/")).body, body);
      assert.equal(handle.mock.callCount(), 0);
    }

    for (const [interruption, [respond, body]] of Object.entries(INTERRUPTIONS)) {
      for (const [step, limitOf] of Object.entries(LIMITS)) {
        test(`${name} survives ${interruption} during ${step}`, async (context) => {
          let current;
          const interrupt = () => nextTurn().then(() => void respond(current));
          const limit = limitOf(interrupt, () => new Error("expected"));
          await expectBody(context, (response) => (current = response), limit, body);
        });
      }
    }

    test(`${name} survives a write to a stream that a denial has ended`, async (context) => {
      function openStream(response) {
        response.writeHead(200).write("open");
        // Node.js emits this when the response is ended, before it is closed.
        response.once("prefinish", () => response.write("heartbeat"));
      }
      await expectBody(context, openStream, { limit: "0/day" }, "open");
    });

    if (name === "Express" || name === "Koa") continue;
    test(`${name} ends a stream that opens during onDenied`, async (context) => {
      let current;
      const limit = LIMITS.onDenied(
        () => nextTurn().then(() => current.writeHead(200).write("open")),
        () => new Error("expected"),
      );
      await expectBody(context, (response) => (current = response), limit, "open");
    });
  }

  for (const [interruption, [respond, body]] of Object.entries(INTERRUPTIONS)) {
    for (const [step, limitOf] of Object.entries(LIMITS)) {
      test(`Nest completes outer interceptors after ${interruption} during ${step}`, async (context) => {
        let current;
        const interrupt = () => nextTurn().then(() => void respond(current));
        const limit = limitOf(interrupt, () => new Error("expected"));
        const [onComplete, handle] = [context.mock.fn(), context.mock.fn()];
        const serverOf = nestWith({ afterGuards: true }, onComplete);
        const app = await served(context, await serverOf(load, (response) => (current = response), limit, handle));
        assert.equal((await app.ask("/")).body, body);
        await nextTurn();
        assert.equal(onComplete.mock.callCount(), 1);
        assert.equal(handle.mock.callCount(), 0);
      });
    }
  }

  test("Koa writes no body after a denial has ended its flushed response", async (context) => {
    const { default: Koa } = await load("koa");
    const { rateLimit } = await load("ratelimit-rs/koa");
    const onError = context.mock.fn();
    const app = new Koa().use((koa, next) => {
      koa.status = 200;
      koa.res.on("error", onError).flushHeaders();
      return next();
    });
    const { ask } = await served(context, createServer(app.use(rateLimit("0/day")).callback()));
    assert.equal((await ask("/")).body, "");
    assert.equal(onError.mock.callCount(), 0);
  });

  test("Fastify sends no standard denial while a slow onSend hook has the response of onDenied", async (context) => {
    const { default: Fastify } = await load("fastify");
    const { rateLimit } = await load("ratelimit-rs/fastify");
    const onDenied = (_, reply) => void reply.send("slow down");
    const app = await Fastify().register(rateLimit, { limit: "0/day", onDenied });
    let sends = 0;
    app.addHook("onSend", async () => {
      sends++;
      await nextTurn();
      context.mock.timers.tick(5000);
    });
    await app.get("/", async () => "hello").ready();
    context.mock.timers.enable({ apis: ["setTimeout"] });
    assert.equal((await app.inject("/")).body, "slow down");
    assert.equal(sends, 1);
  });
}
