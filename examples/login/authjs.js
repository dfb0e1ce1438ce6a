// Limits failed logins in Auth.js. Pass `authorize` to the `Credentials` provider. A denial redirects to the sign-in
// page with `code=rate_limited`.
//
// Auth.js's request has no peer address. Run it behind a proxy, and give `byIp` in attempts.js the number of proxies
// from docs/guides/proxies.md.
import { CredentialsSignin } from "@auth/express"; // or "next-auth" 5
import { RateLimited } from "ratelimit-rs";
import { beginLogin, clientIp, isValid } from "./attempts.js";

/**
 * @param {Error & { code?: string }} error
 * @returns {never}
 */
function rethrowForAuth(error) {
  if (error instanceof RateLimited || error.code === "bad_name") {
    throw Object.assign(new CredentialsSignin(), { code: error.code });
  }
  throw error; // Auth.js logs it, and reports a wrong configuration.
}

/**
 * @param {Record<string, unknown>} credentials
 * @param {Request} request
 */
export async function authorize({ username, password }, request) {
  const attempt = await beginLogin(clientIp(request), username).catch(rethrowForAuth);
  if (!(await isValid(username, password))) return null;
  await attempt.cancel();
  return { name: username };
}
