// Serves the variants of the guide's Express application, which programs.py has written, and its hooks in their libraries.
import { skipCSRFCheck } from "@auth/core";
import { ExpressAuth } from "@auth/express";
import Credentials from "@auth/express/providers/credentials";
import { initTRPC } from "@trpc/server";
import { createExpressMiddleware } from "@trpc/server/adapters/express";
import express from "express";
import { buildSchema, graphql } from "graphql";
import passport from "passport";
import { RateLimited } from "ratelimit-rs";
import { findUserId, isValidForUser, lastAddresses } from "./account-wide.mjs";
import { authorize } from "./authjs.mjs";
import { authorize as authorizeUser } from "./authjs-account-wide.mjs";
import { clientIp } from "./behind-proxy.mjs";
import { compare } from "./compare.mjs";
import { login, trpcDenial, trpcInvalid } from "./for-graphql.mjs";
import "./for-passport.mjs";
import { nest } from "./nest.mjs";
import { sendDenial } from "./plain.mjs";
import { isValidInTurn } from "./queue.mjs";

const app = express();

async function apiLogin({ body }, response) {
  if (await compare(body.password)) response.status(201).send("welcome");
  else response.sendStatus(401);
}

const WITH_MIDDLEWARE = ["middleware", "refund0", "refund1", "all-methods", "two-limits", "two-limits4"];

for (const name of ["plain", "express4", "lockout", ...WITH_MIDDLEWARE]) {
  const page = await import(`./${name}.mjs`);
  page.authRoutes?.post("/api", express.json(), apiLogin);
  // A login with a router of its own is reached by one more trailing slash.
  page.authRoutes?.use("/api", express.Router().post("/", express.json(), apiLogin));
  page.authRoutes?.post("/form", express.json(), async ({ body }, response) => {
    if (await compare(body.password)) response.redirect("/welcome");
    else response.send("the form");
  });
  page.authRoutes?.post("/redirect", express.json(), async (request, response) => {
    if (!(await compare(request.body.password))) return response.redirect("/form");
    await page.attempts.refund(request);
    response.redirect("/welcome");
  });
  page.authRoutes?.all("/link", ({ query }, response) => apiLogin({ body: query }, response));
  page.authRoutes?.post("/mail", (_, response) => response.send("sent"));
  // As a function, so that the page's own Express handles its errors.
  app.use(`/${name}`, (request, response) => page.app(request, response));
}

app.post("/queued", express.json(), async ({ ip, body }, response) => {
  if (await isValidInTurn(ip, body.username, body.password)) response.json("welcome");
  else response.sendStatus(401);
});

app.post("/user", express.json(), async (request, response) => {
  const { username, password } = request.body;
  if (!(await isValidForUser(clientIp(request), username, password))) return response.sendStatus(401);
  lastAddresses.set(await findUserId(username), clientIp(request));
  response.json("welcome");
});

app.use("/nest", (request, response) => nest(request, response));

const redirects = { session: false, successRedirect: "/welcome", failureRedirect: "/form" };
app.post("/passport", express.json(), passport.authenticate("local", redirects));

const providers = [Credentials({ authorize }), Credentials({ id: "user", authorize: authorizeUser })];
app.use("/auth", ExpressAuth({ providers, secret: "test", trustHost: true, skipCSRFCheck }));

const schema = buildSchema(`
  type User { name: String }
  type Query { me: User }
  type Mutation { login(username: String, password: String!): User }`);
schema.getMutationType().getFields().login.resolve = login;
schema.getType("User").getFields().name.resolve = ({ name }) => `welcome ${name}`;
app.post("/graphql", express.json(), async (request, response) => {
  const { query: source, variables: variableValues } = request.body;
  response.json(await graphql({ schema, source, variableValues, contextValue: { req: request } }));
});

const trpc = initTRPC.create();
const procedure = trpc.procedure
  .input((input) => input)
  .mutation(async ({ input, ctx }) => {
    try {
      return (await login(undefined, input, ctx)) ? "welcome" : "wrong";
    } catch (error) {
      if (error instanceof RateLimited) throw trpcDenial();
      if (error.status === 400) throw trpcInvalid();
      throw error;
    }
  });
const router = trpc.router({ login: procedure });
app.use("/trpc", createExpressMiddleware({ router, createContext: ({ req }) => ({ req }) }));

app.use(sendDenial);
app.listen(Number(process.env.PORT), "127.0.0.1").on("listening", () => console.log("listening on", process.env.PORT));
