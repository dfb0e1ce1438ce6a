// rate-limiter-flexible's usual login, and its ports. Each resolves to "welcome", "wrong" or "denied".
import { RateLimiterMemory } from "rate-limiter-flexible";
import { Limiter, RateLimited } from "ratelimit-rs";
import { readManual } from "../../../../node/test/support/manual.mjs";
import { runSection } from "../guide.mjs";
import { evaluate, FLEXIBLE } from "./page.mjs";

const ADDRESS = "192.0.2.1";
const DAY_S = 86_400;

/** The limits of the library's own recipe, which counts only failures. */
export const PER_ADDRESS = { points: 100, duration: DAY_S, blockDuration: DAY_S };
export const PER_ACCOUNT = { points: 10, duration: 90 * DAY_S, blockDuration: 3600 };

/** Returns the policy string and the options that the page gives for `PER_ACCOUNT`. */
export async function accountPort() {
  const policy = await evaluate(FLEXIBLE.inline('"sliding 10/'));
  const options = await evaluate(`{ ${FLEXIBLE.inline("lockoutMs: 3")} }`);
  return [policy, options];
}

export function flexibleLogin() {
  const perAddress = new RateLimiterMemory(PER_ADDRESS);
  const perAccount = new RateLimiterMemory(PER_ACCOUNT);
  return async ({ isRight }) => {
    for (const limiter of [perAddress, perAccount]) {
      const result = await limiter.get(ADDRESS);
      if (result !== null && result.consumedPoints > limiter.points) return "denied";
    }
    if (isRight) {
      await perAccount.delete(ADDRESS);
      return "welcome";
    }
    await Promise.allSettled([perAddress.consume(ADDRESS), perAccount.consume(ADDRESS)]);
    return "wrong";
  };
}

/** Returns the section of the login guide to which the migration guide sends its reader. */
function linkedSection() {
  const anchor = /\]\(login\.md#(.+?)\)/.exec(FLEXIBLE.text)?.[1];
  const sections = readManual("docs/guides/login.md").sections();
  const section = sections.find(({ heading }) => heading.toLowerCase().replaceAll(" ", "-") === anchor);
  if (section === undefined) throw new Error(`${FLEXIBLE.name}: found no link to a section of login.md`);
  return section;
}

/** Runs the example of the login guide with the recipe's limits. */
export async function guideLogin() {
  const [policy, { lockoutMs }] = await accountPort();
  const edits = {
    "redis://127.0.0.1:6379": "memory://",
    '"sliding 20/10m", {': `"sliding 100/day", { lockoutMs: ${DAY_S * 1000},`,
    '"sliding 5/10m", {': `"${policy}", { lockoutMs: ${lockoutMs},`,
    "app.listen(8000);": "",
  };
  const beginLogin = await runSection(linkedSection(), "after", edits, "beginLogin");
  return async ({ isRight }) => {
    let attempt;
    try {
      attempt = await beginLogin(ADDRESS, "ada");
    } catch (error) {
      if (!(error instanceof RateLimited)) throw error;
      return "denied";
    }
    if (!isRight) return "wrong";
    await attempt.cancel();
    return "welcome";
  };
}

/** The port that the page warns of: it keeps `get`, and the test of its result. */
export async function loginWithGet() {
  const limiter = new Limiter(...(await accountPort()));
  const isOverLimit = FLEXIBLE.inline("consumedPoints");
  return async ({ isRight }) => {
    const [{ used, limit }] = limiter.usage(ADDRESS);
    if (await evaluate(isOverLimit, { consumedPoints: used, points: limit })) return "denied";
    if (isRight) return "welcome";
    limiter.check(ADDRESS);
    return "wrong";
  };
}
