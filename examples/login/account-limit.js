// Limits the failed logins of an account across all addresses.
//
// An attacker with one IPv6 /56 has 256 client addresses, and so 1,280 guesses at one account every 10 minutes. This
// check allows an account 100 failures an hour, the most that OWASP's ASVS 4 accepts: 50 from the address of its last
// login, and 50 from all others together.
//
// `isValidForUser` takes and refunds all permits itself, so your route or queue calls only that function.
// In Nest and Auth.js, move the `catch` from `beginLogin` to it.
//
// Save the address after each complete login, including any second factor. Take it from `clientIp`, because a raw IPv6
// address never equals the /64 that it returns.
//
// An attacker can keep the owner out at every new address for as long as the attack lasts. To let a verified owner in,
// as after a password reset, save their new address. Never reset `login-user` after a login: it holds the attackers'
// guesses too.
import { checkAll, RateLimited, shared } from "ratelimit-rs";
import { accountOf, beginLogin, isValid, storage } from "./attempts.js";

const perUser = shared("sliding 50/hour", { ...storage, name: "login-user" });
// Stands in for a column of your users.
export const lastAddresses = new Map([[42, "203.0.113.9"]]);

/** @param {string} name */
export async function findUserId(name) {
  // Your password check's own lookup.
  return new Map([["ada", 42]]).get(accountOf(name));
}

/**
 * @param {string} address
 * @param {string} name
 */
async function userKey(address, name) {
  const userId = await findUserId(name);
  // Unknown names count too, or a 429 would reveal that an account exists.
  if (userId === undefined || userId === null) {
    return [accountOf(name), "unknown"]; // With a case-sensitive lookup, use name.
  }
  return [String(userId), address === lastAddresses.get(userId) ? "last" : "other"];
}

/**
 * @param {string} address
 * @param {string} name
 * @param {string} password
 */
export async function isValidForUser(address, name, password) {
  const attempt = await beginLogin(address, name);
  const guess = await checkAll([[perUser, await userKey(address, name)]]);
  if (!guess.allowed) {
    await attempt.cancel(); // A denied retry must not count against the address.
    throw new RateLimited(guess.refusal, address);
  }
  if (!(await isValid(name, password))) return false;
  await attempt.cancel();
  await guess.cancel();
  return true;
}
