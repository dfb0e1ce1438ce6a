// The build puts these in place of the globals, also in generated code. Jest's jsdom environment hides the globals, but
// not the modules of Node.js.
type Codecs = Pick<typeof globalThis, "TextDecoder" | "TextEncoder">;

const globals = globalThis as Codecs & { process?: { getBuiltinModule?(name: "util"): Codecs } };

function find<Name extends keyof Codecs>(name: Name): Codecs[Name] {
  const found = globals[name] ?? globals.process?.getBuiltinModule?.("util")[name];
  if (found !== undefined) return found;
  throw new Error(`ratelimit-rs needs the global ${name}`);
}

export const TextDecoder = /* @__PURE__ */ find("TextDecoder");
export const TextEncoder = /* @__PURE__ */ find("TextEncoder");
