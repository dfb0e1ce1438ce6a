// Limits over HTTP, for the middlewares in `web/`. Core writes all texts; nothing here depends on a framework.
import { DECISION_LENGTH } from "./border.js";
import { type Decision, numbers } from "./decision.js";
import { engine } from "./engine.js";
import { asWritten, checkOptions, wrongType } from "./error.js";
import { areText, bytesOf, pack } from "./key.js";
import { withHttp } from "./parts.js";
import { type Policy, numbersOf } from "./policy.js";

/** Lines of a field, in their order. */
export type Lines = readonly (string | Uint8Array)[];

/** How the address of a client is found. */
export interface ClientOptions {
  /** How many proxies are before the server, or their networks, such as `["10.0.0.0/8"]`. */
  readonly trustedProxies?: number | readonly string[] | undefined;
  /** The header in which they write the client's address: `x-forwarded-for` by default, or `forwarded`. */
  readonly forwardingField?: string | undefined;
  /** Bits of an IPv6 address that belong to one client, 32 to 128; 64 by default. */
  readonly ipv6Prefix?: number | undefined;
}

/** How responses show a limit. */
export interface TermsOptions {
  /** The names of the policies, in printable ASCII. */
  readonly names?: readonly string[] | undefined;
  /**
   * Which fields responses have: `RateLimit` and `RateLimit-Policy`, also the older `X-RateLimit-Limit`, `-Remaining`
   * and `-Reset`, or none.
   */
  readonly fields?: "standard" | "legacy" | "off" | undefined;
  /** The status for a new client when the table of keys is full: 429, which is the default, or 503. */
  readonly saturatedStatus?: 429 | 503 | undefined;
}

/** Names the client of a request, and says whether a forwarding field was passed over: its peer is not trusted. */
export interface Client {
  readonly key: string;
  readonly untrustedField: boolean;
}

/** Makes what finds the client of a request, and returns its number. */
export function makeClient(options: ClientOptions): number {
  checkOptions(options, "trustedProxies", "forwardingField", "ipv6Prefix");
  const { trustedProxies = 0, forwardingField, ipv6Prefix = 64 } = options;
  const hasHops = typeof trustedProxies === "number";
  const networks = hasHops ? [] : texts("trustedProxies", trustedProxies, 'a number or a list such as ["10.0.0.0/8"]');
  const hops = hasHops ? trustedProxies || 0 : undefined;
  const field = forwardingField ?? "x-forwarded-for";
  if (typeof field !== "string") wrongType("forwardingField", field, "the name of a header");
  return asWritten(
    { ipv6_prefix: ["ipv6Prefix", ipv6Prefix], ...(hasHops && { trusted_proxies: ["trustedProxies", trustedProxies] }) },
    () => withHttp().makeClient(hops, pack(networks), field, +ipv6Prefix),
  );
}

/** Returns the texts of a list, or throws. */
function texts(option: string, list: Iterable<string>, wanted: string): string[] {
  const isList = typeof list === "string" ? list === "" : Symbol.iterator in Object(list);
  const items = isList ? [...list] : undefined;
  return items !== undefined && areText(items) ? items : wrongType(option, list, wanted);
}

/** Finds the client of a request from its peer, empty if there is none, and the lines of the forwarding field. */
export function client(maker: number, peer: string | Uint8Array, lines: Lines): Client {
  const key = engine.client(maker, pack([peer, ...lines]));
  const untrustedField = key.endsWith("!");
  return { key: untrustedField ? key.slice(0, -1) : key, untrustedField };
}

/** Returns the key that the lines of a header are; `null` if there is none. */
export function headerKey(lines: Lines): string | Uint8Array | null {
  const key = withHttp().headerKey(pack(lines)) ?? null;
  if (key === null || !/[^\0-\x7f]/.test(key)) return key;
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytesOf(key));
  } catch {
    return bytesOf(key);
  }
}

const collected = /* @__PURE__ */ new FinalizationRegistry<number>((terms) => engine.freeTerms(terms));

/** Does the same as `makeTerms`. The terms are freed with their owner. */
export function termsOf(owner: object, policies: readonly Policy[], options: TermsOptions): number {
  const terms = makeTerms(policies, options);
  collected.register(owner, terms);
  return terms;
}

/** Makes the terms of a limiter that has these policies, and returns their number. */
export function makeTerms(policies: readonly Policy[], options: TermsOptions): number {
  checkOptions(options, "names", "fields", "saturatedStatus");
  const { names = [], fields = "standard", saturatedStatus = 429 } = options;
  const list = texts("names", names, 'a list such as ["burst", "daily"]');
  if (typeof fields !== "string") wrongType("fields", fields, '"standard", "legacy" or "off"');
  const make = () => withHttp().makeTerms(numbersOf(policies), pack(list), fields, +saturatedStatus);
  return asWritten({ saturated_status: ["saturatedStatus", saturatedStatus] }, make);
}

/** A limit that is attached to a request's route: the number of its terms, and its decision if it was asked. */
export interface AttachedLimit {
  readonly terms: number;
  readonly decision: Decision | null;
}

/** A field of a response: its name in lower case, and its value. */
export type Field = readonly [name: string, value: string];

/** What a response contains because of its limits. */
export interface Response {
  /** The fields to set, also on a refusal. */
  readonly fields: readonly Field[];
  /** What a refused request is answered with; `null` if it is allowed. */
  readonly refusal: Refusal | null;
  /** A text for the log, to be written once; empty if there is none. */
  readonly warning: string;
}

export interface Refusal {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
}

/** Separates the parts of a response. */
const PART = "\0";
const NO_LINES: Lines = [];
/** Numbers of a limit: its terms and its decision. */
const LIMIT_LENGTH = 1 + DECISION_LENGTH;
/** In place of a decision. */
const NOT_ASKED = [-1];

/**
 * Returns what a response contains, for the limits of its route, the outermost first. Only the last one that was asked
 * can have refused. `accept` returns the lines of the request's `Accept`; it is called only for a refusal.
 */
export function respond(limits: readonly AttachedLimit[], accept: () => Lines): Response {
  const isRefused = limits.some(({ decision }) => decision !== null && !decision.allowed);
  const lines = isRefused ? accept() : NO_LINES;
  const list = new Float64Array(limits.length * LIMIT_LENGTH);
  limits.forEach(({ terms, decision }, index) => {
    list.set([terms, ...(decision === null ? NOT_ASKED : numbers(decision))], index * LIMIT_LENGTH);
  });
  const [fields = "", warning = "", ...refusal] = withHttp().respond(list, pack(lines)).split(PART);
  return { fields: pairs(fields), refusal: refusal.length > 1 ? refusalOf(refusal) : null, warning };
}

function refusalOf([status, contentType = "", body = ""]: string[]): Refusal {
  return { status: Number(status), contentType, body };
}

/** Reads names and values, each on a line. */
function pairs(text: string): Field[] {
  const lines = text.split("\n");
  const fields: Field[] = [];
  for (let at = 0; at + 1 < lines.length; at += 2) fields.push([lines[at] as string, lines[at + 1] as string]);
  return fields;
}

/** Numbers that stand for those of a decision. */
const [REMAINING, SECONDS] = ["1234567890", "987654321"];

/** The largest integer that these fields can have (RFC 9651). */
const MAX_INTEGER = 999_999_999_999_999;

/** Writes the fields of allowed requests. */
export interface Template {
  fields(decision: Decision): Field[];
  /** A text for the log, to be written once; empty if there is none. */
  readonly warning: string;
}

/**
 * Makes a template for a limit that is the only one of its route, and for the policy of this decision. Core writes the
 * fields once. After that only the numbers change, which needs no call of the engine.
 */
export function template(terms: number, decision: Decision): Template {
  const probe = { ...decision, remaining: Number(REMAINING), resetAfterMs: 1000 * Number(SECONDS) };
  const { fields, warning } = respond([{ terms, decision: probe }], () => NO_LINES);
  const texts = fields.map(([name, value]) => {
    // The policy and the name in quotes can contain such numbers themselves.
    const numbers = name === "ratelimit-policy" ? value.length : value.lastIndexOf('"') + 1;
    return { name, head: value.slice(0, numbers), rest: value.slice(numbers).split(/(1234567890|987654321)/) };
  });
  return {
    warning,
    fields({ remaining, resetAfterMs }) {
      const seconds = Math.min(Math.ceil(resetAfterMs / 1000), MAX_INTEGER);
      return texts.map(({ name, head, rest }) => {
        let value = head;
        for (const part of rest) value += part === REMAINING ? remaining : part === SECONDS ? seconds : part;
        return [name, value];
      });
    },
  };
}

/** Returns the answer to a request that is refused because it has no key. */
export function missingKey(accept: Lines): Refusal {
  return refusalOf(withHttp().missingKey(pack(accept)).split(PART));
}

/** Tells whether a request costs nothing: its status is 0 if there was no response, -1 if one further in refused. */
export function refunds(ranges: readonly (readonly [number, number])[], status: number): boolean {
  return withHttp().refunds(new Float64Array(ranges.flat()), +status);
}
