// What Nest's decorators do when the application starts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Controller, Get, Injectable, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { RateLimit, RateLimitModule, SkipRateLimit } from "ratelimit-rs/nest";
import { served } from "../../support/servers.mjs";

const limit = () => RateLimit("sliding 3/minute");

function declare(ofClass, ofMethod) {
  class Logins {
    logIn() {}
  }
  Reflect.decorate(ofMethod, Logins.prototype, "logIn", Object.getOwnPropertyDescriptor(Logins.prototype, "logIn"));
  return Reflect.decorate(ofClass, Logins);
}

async function start(metadata) {
  const root = Reflect.decorate([Module(metadata)], class {});
  return (await NestFactory.create(root, { logger: false, abortOnError: false })).init();
}

test("@RateLimit on a provider stops the start, with or without the module", async () => {
  for (const imports of [[], [RateLimitModule.forRoot("9/minute")]]) {
    for (const provider of [declare([Injectable()], [limit()]), declare([Injectable(), limit()], [])]) {
      await assert.rejects(start({ imports, providers: [provider] }), /Logins is not a controller, so @RateLimit/);
    }
  }
});

test("a provider may be exempt, or be a controller too", async () => {
  const both = declare([Controller(), limit()], [Get()]);
  const others = [declare([Injectable(), SkipRateLimit()], []), { provide: "value", useValue: null }];
  await assert.doesNotReject(start({ controllers: [both], providers: [both, ...others] }));
});

test("a unit test may list a controller only as a provider", async () => {
  await assert.doesNotReject(start({ providers: [declare([Controller()], [Get(), limit()])] }));
});

test("a provider is searched once, however many modules have limits", async () => {
  async function searchesWith(modules) {
    let searches = 0;
    const provider = declare([Injectable()], []);
    const getMetadata = Reflect.getMetadata;
    const { mock } = test.mock.method(Reflect, "getMetadata", (key, target, ...rest) => {
      if (target === provider.prototype.logIn) searches += 1;
      return getMetadata(key, target, ...rest);
    });
    const limited = () => Module({ controllers: [declare([Controller()], [Get(), limit()])] });
    const imports = Array.from({ length: modules }, () => Reflect.decorate([limited()], class {}));
    await start({ imports, providers: [provider] }).finally(() => mock.restore());
    return searches;
  }
  assert.equal(await searchesWith(5), await searchesWith(1));
});

test("controllers of one class name are numbered in their order, whichever gets the first request", async (context) => {
  const app = await start({
    imports: [RateLimitModule.forRoot("9/minute", { name: "site", store: "memory://" })],
    controllers: ["a", "b"].map((path) => declare([Controller(path)], [Get(), limit()])),
  });
  const { ask } = await served(context, app.getHttpServer());
  assert.match((await ask("/b")).headers.ratelimit, /^"Logins.logIn \(2\)"/);
  assert.match((await ask("/a")).headers.ratelimit, /^"Logins.logIn"/);
});
