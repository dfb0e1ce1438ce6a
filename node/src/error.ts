import { camelCased, engine } from "./engine.js";

/** A field that an error is about, as every language names it. */
export type Field =
  | "limit" | "capacity" | "window_ms" | "refill" | "refill_period_ms" | "cost" | "now_ms" | "max_identities" | "ms";

/** The properties of every error that this package throws, beside its message. */
export interface Details {
  /** The error's name, which never changes: `out_of_range`, `policy_syntax` and so on. The same in every language. */
  code: string;
  /** The error's number, the same in every language; 0 for errors that only this package has. */
  number: number;
  /** The argument or option that is wrong. */
  field: string;
  /** Where the error is in the text of a limit; `null` if the value is not from a text. */
  offset: number | null;
}

type Constructor = new (message: string) => Error;

/** Converts what the engine has thrown, if that is one of its failures. */
export function errorOf(thrown: unknown): Error | undefined {
  const [number = "", code = "", field = "", offset, ...message] = String((thrown as Error)?.message).split("\n");
  if (!/^\d+$/.test(number)) return undefined;
  const details = { code, number: Number(number), field, offset: offset === "" ? null : Number(offset) };
  // The engine writes `max_identities` where a program has `maxIdentities`.
  const text = message.join("\n").replace(/^\w+(?= )/, camelCased).replace(" as lockout_ms", "");
  return Object.assign(new (details.number === 0 ? Error : RangeError)(text), details satisfies Details);
}

/** Options as a program wrote them, by the field that the engine has for each. Some have another range than the field. */
type Written = Readonly<Record<string, readonly [option: string, value: unknown, range?: string]>>;

export const BLOCK_RANGE = "from 1 to 31622400000";

/** Runs `action`. If it throws about one of these fields, the message has the program's own option and value. */
export function asWritten<T>(written: Written, action: () => T): T {
  try {
    return action();
  } catch (thrown) {
    const error = thrown as Error & Details;
    const [option, value, range] = written[error.field] ?? [];
    if (option === undefined) throw error;
    const ranged = error.message.replace(/from \d+ to \d+$/, (own) => range ?? own);
    const message = ranged.replace(/^\w+ is .*, must /s, () => `${option} is ${show(value)}, must `);
    throw Object.assign(new (error.constructor as Constructor)(message), error);
  }
}

/** Returns the milliseconds of an option, or throws. */
export function duration(option: string, ms: unknown): number {
  return asWritten({ ms: [option, ms] }, () => (integer("ms", ms) >= 0 ? (ms as number) : refuse("ms", ms)));
}

/** Returns an integer, or throws the error of the engine for other values. The engine checks the range. */
export function integer(field: Field, value: unknown): number {
  return Number.isSafeInteger(value) ? (value as number) : refuse(field, value);
}

/** Throws the error of the engine for a value that is not an integer or is out of range. */
export function refuse(field: Field, value: unknown): never {
  const whole = Number.isInteger(value);
  try {
    return engine.refuse(field, whole ? BigInt(value as number).toString() : show(value), whole) as never;
  } catch (error) {
    throw typeof value === "number" ? error : Object.assign(new TypeError((error as Error).message), error);
  }
}

/** Throws an error about an argument of a wrong type. */
export function wrongType(field: string, value: unknown, wanted: string): never {
  mistake(field, `${field} is ${show(value)}, must be ${wanted}`);
}

/** Throws if these are not options, or if one of them is unknown. `undefined` counts as not given. */
export function checkOptions(options: unknown, ...names: string[]): void {
  if (typeof options !== "object" || options === null) wrongType("options", options, "an object");
  const above = Object.getPrototypeOf(options);
  // An instance of a class may have other properties. `Object.prototype` is compared by its own prototype, because
  // another frame has another one.
  if (above !== null && Object.getPrototypeOf(above) !== null) return;
  for (const name of Object.keys(options)) {
    if (names.includes(name) || options[name as keyof object] === undefined) continue;
    mistake(name, `unknown option ${name}; expected one of ${names.join(", ")}`);
  }
}

/** Throws an error about a wrong argument. */
export function mistake(field: string, message: string): never {
  const details: Details = { code: "wrong_type", number: 0, field, offset: null };
  throw Object.assign(new TypeError(message), details);
}

/** Throws an error that is not about the type of an argument. */
export function fail(code: string, field: string, message: string): never {
  throw Object.assign(new Error(message), { code, number: 0, field, offset: null } satisfies Details);
}

/** Returns a value as it is written in a program. */
export function show(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "function") return "a function";
  return typeof value === "object" && value !== null ? "an object" : String(value);
}
