// The entry point for Cloudflare Workers.
import { type RequestContext, platform } from "./engine.js";

export * from "./entry-worker.js";
export { default } from "./entry-worker.js";

// The name is not a literal, so that bundlers need no setting for it. The import settles before the first request.
const name = "cloudflare:workers";
import(/* @vite-ignore */ /* webpackIgnore: true */ name).then(
  (workers: RequestContext) => (platform.requestContext = () => workers),
  () => {},
);
