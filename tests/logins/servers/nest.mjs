// A Nest controller with the guide's call. Node.js has no syntax for decorators, so they are applied as functions.
import "reflect-metadata";
import { Controller, Module, Post, Req, UnauthorizedException } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { compare } from "./compare.mjs";
import { beginInNest } from "./for-nest.mjs";

class Logins {
  async logIn(request) {
    const attempt = await beginInNest(request, request.body.username);
    if (!(await compare(request.body.password))) throw new UnauthorizedException();
    await attempt.cancel();
    return "welcome";
  }
}
Req()(Logins.prototype, "logIn", 0);
Post("login")(Logins.prototype, "logIn", Object.getOwnPropertyDescriptor(Logins.prototype, "logIn"));
Controller()(Logins);

class Application {}
Module({ controllers: [Logins] })(Application);

const application = await NestFactory.create(Application, { logger: ["error"] });
await application.init();
export const nest = application.getHttpAdapter().getInstance();
