// The functions of docs/guides/login.md, which the other JavaScript examples in this directory import.
// In TypeScript, declare `storage` with `as const`.
import { checkAll, RateLimited, shared } from "ratelimit-rs";
import { byIp } from "ratelimit-rs/express";

export const clientIp = byIp(); // Behind a proxy, add the setting from "Proxies".
/** @type {{ store: `redis://${string}` }} */
export const storage = { store: "redis://127.0.0.1:6379" };
const perAddress = shared("sliding 20/10m", { ...storage, name: "login-address" });
const perAccount = shared("sliding 5/10m", { ...storage, name: "login-account" });

/** @param {unknown} name */
export function accountOf(name) {
  // Normalizing a huge name can take seconds.
  if (typeof name !== "string" || name.length > 256) {
    throw Object.assign(new Error("invalid name"), { status: 400, code: "bad_name" });
  }
  return name.normalize("NFKC").trim().toLowerCase();
}

/**
 * @param {string} address
 * @param {unknown} name
 */
export async function beginLogin(address, name) {
  const attempt = await checkAll([
    [perAddress, address],
    [perAccount, [address, accountOf(name)]],
  ]);
  if (!attempt.allowed) throw new RateLimited(attempt.refusal, address);
  return attempt;
}

/**
 * @param {unknown} _name
 * @param {unknown} password
 */
export async function isValid(_name, password) {
  return password === "correct horse"; // Your password check.
}
