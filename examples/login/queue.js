// Lets parallel logins with the right password pass in turn. Call `isValidInTurn` from your route.
//
// An attempt counts as a failure until it is refunded. Without a queue, only five of ten right passwords at once pass,
// and the others start the lockout if there is one. After four failures, a double-click is enough for that.
//
// A client gets one password check at a time, so give busy API clients tokens instead. The queue is per account: more
// than 20 logins in flight from one address are still denied.
import { concurrency } from "ratelimit-rs/concurrency";
import { accountOf, beginLogin, isValid, storage } from "./attempts.js";

const queue = concurrency(1, { ...storage, name: "login-queue" });

/**
 * @param {string} address
 * @param {string} name
 * @param {string} password
 */
export async function isValidInTurn(address, name, password) {
  const check = async () => {
    const attempt = await beginLogin(address, name);
    if (!(await isValid(name, password))) return false;
    await attempt.cancel();
    return true;
  };
  // A timeout throws RateLimited.
  return queue.run([address, accountOf(name)], check, { timeoutMs: 10_000 });
}
