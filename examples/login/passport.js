// Limits the failed logins of Passport's local strategy.
//
// A denial reaches Express as a `RateLimited` error. `sendDenial` in docs/guides/login.md turns it into a 429.
import { callbackify } from "node:util";
import passport from "passport";
import { Strategy } from "passport-local";
import { beginLogin, clientIp, isValid } from "./attempts.js";

/**
 * @param {import("express").Request} request
 * @param {string} username
 * @param {string} password
 */
async function verify(request, username, password) {
  const attempt = await beginLogin(clientIp(request), username);
  if (!(await isValid(username, password))) return false;
  await attempt.cancel();
  return { name: username };
}

// Passport ignores promises. Without callbackify, a denial would end the process.
passport.use(new Strategy({ passReqToCallback: true }, callbackify(verify)));
