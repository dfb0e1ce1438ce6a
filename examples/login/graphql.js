// Limits failed logins in a GraphQL resolver. One request can hold many logins, so middleware would not limit them.
// The resolver's context needs Express's or Node's request, as `req`.
//
// A denial becomes the error of that field. If your server masks errors, as Yoga does, rethrow it as a `GraphQLError`.
//
// A tRPC procedure makes the same calls, and must convert the errors, or the client gets a 500. Rethrow a `RateLimited`
// as `new TRPCError({ code: "TOO_MANY_REQUESTS" })`, and an invalid name's as `new TRPCError({ code: "BAD_REQUEST" })`.
import { beginLogin, clientIp, isValid } from "./attempts.js";

/**
 * @param {unknown} _parent
 * @param {{ username: string, password: string }} credentials
 * @param {{ req: import("node:http").IncomingMessage }} context
 */
export async function login(_parent, { username, password }, { req }) {
  const attempt = await beginLogin(clientIp(req), username);
  if (!(await isValid(username, password))) return null;
  await attempt.cancel();
  return { name: username };
}
