// Limits failed logins in Nest. Call `isValidInNest` from your service, or from a strategy with `passReqToCallback`.
//
// Nest answers an unknown error with a 500, so this converts ours. The 429 has no `Retry-After`.
import { HttpException } from "@nestjs/common";
import { RateLimited } from "ratelimit-rs";
import { beginLogin, clientIp, isValid } from "./attempts.js";

/**
 * @param {Error & { code?: string }} error
 * @returns {never}
 */
function rethrowForNest(error) {
  if (error instanceof RateLimited) throw new HttpException(error.message, 429);
  if (error.code === "bad_name") throw new HttpException(error.message, 400);
  throw error;
}

/**
 * @param {import("express").Request} request
 * @param {unknown} username
 * @param {string} password
 */
export async function isValidInNest(request, username, password) {
  const attempt = await beginLogin(clientIp(request), username).catch(rethrowForNest);
  if (!(await isValid(username, password))) return false;
  await attempt.cancel();
  return true;
}
