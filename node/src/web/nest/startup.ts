// Finds the application's `@RateLimit` decorators when it starts.
import { Catch, Inject, type Type } from "@nestjs/common";
import { CONTROLLER_WATERMARK } from "@nestjs/common/constants.js";
import { MetadataScanner, ModulesContainer } from "@nestjs/core";
import { misuse } from "../../internal.js";
import { LEVEL, type Level, type Limits, type Rule, reflector } from "./limits.js";

/** Returns the classes of all modules' controllers or providers. A provider's may also be a factory, or missing. */
function classesOf(container: ModulesContainer, kind: "controllers" | "providers"): Type[] {
  const wrappers = [...container.values()].flatMap((module) => [...module[kind].values()]);
  return wrappers.flatMap(({ metatype }) => (metatype?.prototype ? [metatype as Type] : []));
}

/** Returns the limits on a class and on its methods. */
function rulesOf(type: Type): Rule[] {
  const methods = new MetadataScanner().getAllMethodNames(type.prototype).map((name) => type.prototype[name]);
  return [type, ...methods].flatMap((target) => reflector.get<Level | undefined>(LEVEL, target)?.rules ?? []);
}

/** Claims the decorators' default names in the order of the controllers, so that all processes agree on them. */
export function claimNames({ named }: Limits, container: ModulesContainer): null {
  for (const rule of classesOf(container, "controllers").flatMap(rulesOf)) {
    if (rule.defaultName !== undefined) named?.claim(rule.defaultName, rule);
  }
  return null;
}

/** The providers that have passed. Nest creates a `PlacementCheck` for each module that has a limit. */
const checked = new WeakSet<Type>();

/**
 * Stops an application whose `@RateLimit` is on a resolver, a gateway or another provider, where it limits nothing.
 *
 * It is a filter that catches nothing: Nest creates that also without `RateLimitModule`, and no request pays for it.
 */
export class PlacementCheck {
  constructor(container: ModulesContainer) {
    for (const type of classesOf(container, "providers")) {
      if (!checked.has(type)) checkProvider(type);
    }
  }

  catch(): void {}
}

function checkProvider(type: Type): void {
  // A controller can be a provider too, and in a unit test nothing else.
  if (!reflector.get(CONTROLLER_WATERMARK, type) && rulesOf(type).length > 0) {
    misuse("limit", `${type.name} is not a controller, so @RateLimit cannot limit it. Use a Limiter in its handlers`);
  }
  checked.add(type);
}

// Applied by hand, because this file is compiled without decorator support.
Catch(PlacementCheck)(PlacementCheck);
Inject(ModulesContainer)(PlacementCheck, undefined, 0);
