import { camelCased, engine } from "./engine.js";
import { wrongType } from "./error.js";

/** A problem worth logging, such as a store failure or an option that has no effect. */
export interface Warning {
  /** A stable identifier, such as `store` or `empty_key`. */
  readonly code: string;
  /** A description of the problem, for the log. */
  readonly message: string;
}

/**
 * Receives the package's warnings.
 *
 * @param warning - The warning's code and message.
 */
type Handler = (warning: Warning) => void;

const toConsole: Handler = ({ message }) => console.warn(message);
let handler = toConsole;
let waiting: Warning[] = [];

/**
 * Sets the handler for the package's warnings, which otherwise go to `console.warn`.
 *
 * Warnings from loading the package are held back until the first limiter is created, so set the handler before that.
 * If the handler fails where no caller can receive its error, the console gets the warning and that error.
 *
 * ```js
 * onWarning(({ code, message }) => log.push(`${code}: ${message}`));
 * ```
 *
 * @param handle - Called with each warning. It replaces the previous handler.
 */
export function onWarning(handle: Handler): void {
  if (typeof handle !== "function") wrongType("handle", handle, "a function");
  handler = handle;
}

/** The options and methods that the engine's warnings spell as Python and Rust do. */
const SNAKE_CASED = /(^|[ .])(max_identities|with_limits)\b/g;

/** Takes the engine's queued warnings, and gives them JavaScript's names. */
export function storeWarnings(): Warning[] {
  const messages = engine.warnings(handler === toConsole);
  return messages.map((message) => ({ code: "store", message: message.replace(SNAKE_CASED, camelCased) }));
}

/** Holds a warning back until the first limiter is created. */
export function warn(warning: Warning): void {
  waiting.push(warning);
}

/** Reports the warnings that were held back. */
export function flushWarnings(): void {
  if (waiting.length === 0) return;
  const all = waiting;
  waiting = [];
  all.forEach(report);
}

/** Reports a warning immediately. If the handler throws, the caller gets its error. */
export function report(warning: Warning): void {
  // Nobody awaits an async handler.
  Promise.resolve(handler(warning)).catch((error) => printFailure(warning, error));
}

/** Reports a warning in a microtask, so that an error in the handler does not fail an unrelated call. */
export function reportLater(warning: Warning): void {
  Promise.resolve(warning).then(report).catch((error) => printFailure(warning, error));
}

/** Prints a handler's error that no caller can receive, and its warning. Unhandled, it would end the process. */
export function printFailure({ message }: Warning, error: unknown): void {
  console.warn("%s\nThe onWarning handler failed:", message, error);
}

let hasEmptyKey = false;

/** Warns about an empty key, the first time only. */
export function reportEmptyKey(): void {
  if (hasEmptyKey) return;
  hasEmptyKey = true;
  report({ code: "empty_key", message: "the key is empty; all requests with an empty key share one limit" });
}
