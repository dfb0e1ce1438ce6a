import { wrongType } from "./error.js";

/** A problem that a program should know about. */
export interface Warning {
  /** The warning's name, which never changes. */
  readonly code: string;
  readonly message: string;
}

type Handler = (warning: Warning) => void;

let handler: Handler = ({ message }) => console.warn(message);
let waiting: Warning[] = [];

/**
 * Sets the function that receives warnings. Without it they go to `console.warn`.
 *
 * Warnings about loading the package are kept until the first limiter is made, so that you can set the function before.
 *
 * ```js
 * onWarning(({ code, message }) => log.push(`${code}: ${message}`));
 * ```
 */
export function onWarning(handle: Handler): void {
  if (typeof handle !== "function") wrongType("handle", handle, "a function");
  handler = handle;
}

/** Keeps a warning until the first limiter is made. */
export function warn(warning: Warning): void {
  waiting.push(warning);
}

/** Reports the warnings that were kept. */
export function tellWarnings(): void {
  if (waiting.length === 0) return;
  const all = waiting;
  waiting = [];
  all.forEach((warning) => handler(warning));
}

/** Reports a warning at once. */
export function report(warning: Warning): void {
  handler(warning);
}

let hasEmptyKey = false;

/** Reports the first empty key. */
export function reportEmptyKey(): void {
  if (hasEmptyKey) return;
  hasEmptyKey = true;
  report({ code: "empty_key", message: "the key is empty; all requests with an empty key share one limit" });
}
