// The result of `byIp()`: as a function, and in each of its uses as a key source.
import assert from "node:assert/strict";
import { byHeader, byIp, type ClientIp, type FromRequest, rateLimit as onExpress } from "ratelimit-rs/express";
import { rateLimit as onFetch } from "ratelimit-rs/fetch";
import { rateLimit as onHono } from "ratelimit-rs/hono";
import { rateLimit as onKoa } from "ratelimit-rs/koa";
import { RateLimit } from "ratelimit-rs/nest";

const clientIp: ClientIp = byIp({ trustedProxies: 1 });
const source: FromRequest = clientIp;
const request = new Request("http://localhost/", { headers: { "x-forwarded-for": "203.0.113.9" } });
const address: string = clientIp(request);
assert.equal(address, "203.0.113.9");

onExpress("5/minute", { key: source });
onExpress("5/minute", { key: (request, response) => `${request.path} ${clientIp(request, response)}` });
onKoa("5/minute", { key: [clientIp, (context) => context.path] });
onHono("5/minute", { key: (context) => context.req.header("x-user") ?? clientIp });
RateLimit("5/minute", { key: clientIp, skip: (request, response) => request.user.isAdmin || response.locals.isFree });
onFetch("5/minute", { key: clientIp, skip: (_, env: { readonly FREE: boolean }) => env.FREE });

let key = byIp();
key = byHeader("x-api-key");
const parts = [byIp()];
parts.push(byHeader("x-api-key"));
RateLimit("5/minute", { key: [key, parts, byHeader("x-tenant")], skip: (request) => request.user.isAdmin });
RateLimit("5/minute", { key: byHeader("x-tenant"), skip: (request) => request.user.isAdmin });
onKoa("5/minute", { key: async (context) => context.state.user ?? byHeader("x-tenant") });
