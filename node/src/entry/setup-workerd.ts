// Starts the package in Cloudflare Workers.
import { type RequestContext, platform } from "../engine/engine.js";
import "./setup-worker.js";

// Miniflare's `modules: true` requires a literal name. The second argument keeps esbuild from resolving that name, which
// Wrangler would reject in a service worker. The import settles before the first request.
// @ts-expect-error Only workerd has this module.
import(/* @vite-ignore */ /* webpackIgnore: true */ "cloudflare:workers", undefined).then(
  (workers: RequestContext) => (platform.requestContext = () => workers),
  () => {},
);
