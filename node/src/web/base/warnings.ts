import { printFailure, report } from "../../internal.js";

/** Reports a problem and how to fix it. `about` distinguishes problems that have the same code. */
export type Warn = (code: string, message: string, about?: string) => void;

/** Returns a function that reports each problem once. */
export function warnOnce(): Warn {
  const reported = new Set<string>();
  return (code, message, about = "") => {
    if (reported.has(code + about)) return;
    reported.add(code + about);
    // Messages from the core already start with their code.
    report({ code, message: message.startsWith(code) ? message : `${code}: ${message}` });
  };
}

/** Returns `warn` for a timer or an event listener, where an error of the warning handler would end the process. */
export function inBackground(warn: Warn): Warn {
  return (code, message, about) => {
    try {
      warn(code, message, about);
    } catch (error) {
      printFailure({ code, message: `${code}: ${message}` }, error);
    }
  };
}

/** Reports an option that does nothing. */
export function ignored(warn: Warn, option: string, why: string): void {
  warn("ignored_option", `${option} has no effect: ${why}`, option);
}

/** Reports that `onDenied` gave no response. */
export function noResponse(warn: Warn, example: string): void {
  warn("wrong_result", `onDenied gave no response. Write onDenied: ${example}`, "onDenied");
}
