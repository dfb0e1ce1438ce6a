// A Nest controller with the example's function. Node.js has no syntax for decorators, so they are applied as functions.
import "reflect-metadata";
import { Controller, Module, Post, Req, UnauthorizedException } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { isValidInNest } from "./for-nest.mjs";

class Logins {
  async logIn(request) {
    const { username, password } = request.body;
    if (!(await isValidInNest(request, username, password))) throw new UnauthorizedException();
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
