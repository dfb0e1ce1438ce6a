// Limits failed logins in a server action of Next. An action that throws gives a 500, so this one returns a denial as
// the form's message.
//
// An action has no peer address. First declare your proxy in attempts.js, and configure Next: see "Next" in
// docs/languages/javascript-web.md.
"use server";
import { headers } from "next/headers";
import { RateLimited } from "ratelimit-rs";
import { beginLogin, clientIp, isValid } from "./attempts.js";

/**
 * @param {string} _previousMessage
 * @param {FormData} form
 */
export async function logIn(_previousMessage, form) {
  const { username, password } = Object.fromEntries(form);
  const address = clientIp({ headers: await headers() });
  try {
    const attempt = await beginLogin(address, username);
    if (!(await isValid(username, password))) return "wrong name or password";
    await attempt.cancel();
    return "welcome";
  } catch (error) {
    if (error instanceof RateLimited) return "too many attempts";
    if (error.code === "bad_name") return "invalid name";
    throw error;
  }
}
