// After a failure or an unusual silence, a user's client gets a read before each write. A healthy server gets none.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { builds } from "../support/builds.mjs";
import { until } from "../support/programs.mjs";
import { startRedis } from "../support/redis.mjs";
import { deadlineMs } from "../support/time.mjs";

/** The script's argument starts with the letter of its operation. */
const isRead = (args) => args[4].startsWith("m ");

// Each server adds a listener for the exit.
process.setMaxListeners(20);

/** Each connects with its default options, and returns the function that sends a command. */
const CLIENTS = {
  async ioredis(url, context) {
    const client = new Redis(url).on("error", () => {});
    context.after(() => client.disconnect());
    return (args) => client.call(...args);
  },
  async "node-redis"(url, context) {
    const client = createClient({ url }).on("error", () => {});
    context.after(() => client.destroy());
    await client.connect();
    return (args) => client.sendCommand(args);
  },
};

for (const [build, { onWarning, redisThrough, shared }] of builds) {
  for (const [name, connect] of Object.entries(CLIENTS)) {
    test(`${build}: ${name} gets no charge while its server is silent`, async (context) => {
      onWarning(() => {});
      const { url, server } = await startRedis();
      const send = await connect(url, context);
      const commands = [];
      const store = redisThrough((args) => {
        commands.push(args);
        return send(args);
      });
      const tokens = shared("sliding 10000/day", { name: "silent", store, deadlineMs });
      await tokens.ready(deadlineMs);

      // The client reports no error, and no call reaches its deadline.
      server.kill("SIGSTOP");
      context.after(() => server.kill("SIGKILL"));
      const charges = [];
      while (!isRead(commands.at(-1))) {
        assert.ok(charges.length < 500, "the client still gets charges");
        charges.push(tokens.charge("ada", 1));
        await sleep(50);
      }
      commands.length = 0;
      for (let charge = 0; charge < 10; charge++) charges.push(tokens.charge("ada", 1));
      await sleep(0);
      assert.deepEqual(commands.map(isRead), Array(10).fill(true));

      server.kill("SIGCONT");
      await Promise.all(charges);
      await tokens.ready(deadlineMs);
      assert.equal((await tokens.usage("ada"))[0].used, charges.length);
    });
  }

  test(`${build}: the first check after a restart takes two round trips`, async (context) => {
    onWarning(() => {});
    const { url, server } = await startRedis();
    context.after(() => server.kill());
    const send = await CLIENTS.ioredis(url, context);
    let [isDown, commands] = [false, 0];
    const store = redisThrough((args) => {
      commands++;
      return isDown ? Promise.reject(new Error("connection reset")) : send(args);
    });
    const limiter = shared("100/day", { name: "restart", store, deadlineMs });
    await limiter.check("ada");
    isDown = true;
    await limiter.check("ada");
    await send(["SCRIPT", "FLUSH"]);
    [isDown, commands] = [false, 0];
    assert.ok(!(await limiter.check("ada")).degraded);
    assert.equal(commands, 2);
  });

  test(`${build}: with the manual's option, ioredis counts a charge once whose reply is lost`, async (context) => {
    onWarning(() => {});
    const { url, server } = await startRedis();
    context.after(() => server.kill());
    const client = new Redis(url, { autoResendUnfulfilledCommands: false }).on("error", () => {});
    context.after(() => client.disconnect());
    const [tokens, observer] = [(args) => client.call(...args), await CLIENTS.ioredis(url, context)].map((send) =>
      shared("sliding 100/day", { name: "lost", store: redisThrough(send), deadlineMs }),
    );
    const used = async () => (await observer.usage("ada"))[0].used;
    await tokens.ready(deadlineMs);

    client.stream.removeAllListeners("data");
    const charge = tokens.charge("ada", 5);
    await until(used, (permits) => permits === 5);
    client.stream.destroy();
    assert.equal((await charge).degraded, true);
    await tokens.ready(deadlineMs);
    assert.equal(await used(), 5);
  });

  for (const latencyMs of [1, 200]) {
    test(`${build}: a burst to a healthy server with a latency of ${latencyMs} ms sends no read`, async (context) => {
      const { url, server } = await startRedis();
      // Only a timer delays the replies, so that a busy machine cannot make the server look silent.
      const send = await CLIENTS.ioredis(url, context);
      let [reply, reads] = [undefined, 0];
      const store = redisThrough(async (args) => {
        reads += isRead(args) ? 1 : 0;
        reply ??= await send(args);
        return sleep(latencyMs, reply);
      });
      const limiter = shared("1000000/day", { name: "healthy", store, deadlineMs });
      await limiter.check("ada");
      await limiter.check("ada");
      server.kill();
      await once(server, "exit");

      const checks = [];
      for (let turn = 0; turn < 10; turn++) {
        for (let check = 0; check < 100; check++) checks.push(limiter.check("ada"));
        // The first turns are too long to read a reply.
        if (turn < 2) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 150);
        checks.push(limiter.check("ada"));
        await sleep(30);
      }
      assert.ok((await Promise.all(checks)).every((decision) => !decision.degraded));
      assert.equal(reads, 0);
    });
  }
}
