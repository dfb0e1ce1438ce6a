// Stands in for Next, which takes 300 MB. node/test/runtimes/next-types.test.mjs checks against its real types.
declare module "next/server.js" {
  export class NextRequest extends Request {
    readonly nextUrl: URL;
  }
}
