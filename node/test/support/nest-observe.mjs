// The instrument of `@nestjs/observe`, which `nest new` sets up. Without Observe's module, it sends nothing.

import assert from "node:assert/strict";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { createObserveModule } from "@nestjs/observe";

export const instrument = createObserveModule().ObserveInstrument;

/** Returns a value as Nest injects it under an alias: in a new proxy of a new proxy. */
export async function injected(value) {
  const providers = [
    { provide: "value", useFactory: () => value },
    { provide: "alias", useExisting: "value" },
  ];
  const root = Reflect.decorate([Module({ providers })], class {});
  const proxy = (await NestFactory.createApplicationContext(root, { logger: false, instrument })).get("alias");
  assert.notEqual(proxy, value);
  return proxy;
}
