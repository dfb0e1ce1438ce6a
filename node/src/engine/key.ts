import { wrongType } from "./error.js";
import { reportEmptyKey } from "./warning.js";

/**
 * Identifies who or what is limited: a string, bytes, or an array of these.
 *
 * A string is the same key as its UTF-8 bytes; a lone surrogate counts as U+FFFD. An array is a composite key, so
 * `["ab", "c"]`, `["a", "bc"]` and `"abc"` are three different keys.
 */
export type Key = string | Uint8Array | readonly (string | Uint8Array)[];

/**
 * Anything accepted as a key: a string, bytes, an integer, or an array of these. `42` is the same key as `"42"`.
 * Pass integers from 2^53 up as `bigint`.
 */
export type KeyLike = Key | number | bigint | readonly (string | Uint8Array | number | bigint)[];

const WANTED = "a string, a safe integer, a Uint8Array or a list of these";

/** Returns the bytes of a key that is not a string; an array is packed. They are valid until the next call. */
export function encode(key: Exclude<Key, string>): Uint8Array {
  return Array.isArray(key) ? pack(key) : bytes(key);
}

/** Copies an array, so that a getter on the caller's array cannot change it between validation and use. */
export function read<T>(given: T): T {
  return Array.isArray(given) ? ([...given] as T) : given;
}

/** Normalizes a key: an array is copied, and integers become strings. */
export function readKey(key: KeyLike): Key {
  if (!Array.isArray(key)) return withDigits(key) as Key;
  const parts: unknown[] = [...key];
  return (areText(parts) ? parts : parts.map(withDigits)) as Key;
}

/** Normalizes the key of a call, and warns if it is empty. */
export function ownKey(key: KeyLike): Key {
  if (key === "" || (isBytes(key) && lengthOf(key) === 0)) reportEmptyKey();
  return readKey(key);
}

/** A number above 2^53 is not a valid key: it may have been rounded to another client's number. */
function withDigits(part: unknown): unknown {
  return Number.isSafeInteger(part) || typeof part === "bigint" ? String(part) : part;
}

/** Throws if this is not a key. */
export function checkKey(key: unknown): void {
  if (Array.isArray(key)) for (const run of key) bytesOrText(run);
  else bytesOrText(key);
}

/** Returns whether all items are strings. */
export function areText(runs: readonly unknown[]): boolean {
  for (let index = 0; index < runs.length; index++) if (typeof runs[index] !== "string") return false;
  return true;
}

function bytesOrText(run: unknown): void {
  if (typeof run !== "string") bytes(run);
}

/** Returns the built-in getter of a typed array property, which a subclass cannot override. */
function own<T>(name: PropertyKey): (array: unknown) => T {
  const all = Object.getPrototypeOf(Uint8Array.prototype);
  const { get } = Object.getOwnPropertyDescriptor(all, name) as { get: () => T };
  return (array) => get.call(array);
}

/** Returns a typed array's class name, even across realms, or `undefined` for other values. */
const kindOf = own<string | undefined>(Symbol.toStringTag);
const bufferOf = own<ArrayBufferLike>("buffer");
/** Returns how many bytes an array has. */
export const lengthOf = own<number>("length");

export function isBytes(value: unknown): boolean {
  return kindOf(value) === "Uint8Array";
}

const NONE = new Uint8Array();

function bytes(key: unknown): Uint8Array {
  if (!isBytes(key)) wrongType("key", key, WANTED);
  const array = key as Uint8Array;
  // If its buffer was transferred, it has no bytes and cannot be copied.
  if (lengthOf(array) === 0) return NONE;
  // Memory that other threads can write is copied first.
  return bufferOf(array) instanceof ArrayBuffer ? array : new Uint8Array(array);
}

const encoder = new TextEncoder();
/** The largest buffer that is kept for the next list. */
const KEPT = 1 << 16;
let kept = new Uint8Array(8192);

/**
 * Decodes a binary string, in which each character stands for one byte. It is left out of the declarations, because a
 * generic `Uint8Array` needs TypeScript 5.7.
 *
 * @internal
 */
export function bytesOf(text: string): Uint8Array<ArrayBuffer> {
  const all = new Uint8Array(text.length);
  for (let at = 0; at < all.length; at++) all[at] = text.charCodeAt(at);
  return all;
}

/** Packs a list, or a plain key as a list of one. */
export function packKey(key: Key): Uint8Array {
  return pack(Array.isArray(key) ? key : [key]);
}

/**
 * Packs strings and bytes: the count and each length as 32-bit integers, then the contents. Valid until the next call.
 */
export function pack(runs: readonly unknown[]): Uint8Array {
  const start = 4 + 4 * runs.length;
  if (areText(runs)) {
    const text = runs.join("");
    const room = reserve(start + 3 * text.length);
    const { written } = encoder.encodeInto(text, room.subarray(start));
    if (written === text.length) {
      // Each character is one byte, so the lengths are known.
      const lengths = new Uint32Array(room.buffer, 0, 1 + runs.length).fill(runs.length);
      for (let index = 0; index < runs.length; index++) lengths[1 + index] = (runs[index] as string).length;
      return room.subarray(0, start + written);
    }
  }
  return packBytes(Array.from(runs, (run) => (typeof run === "string" ? encoder.encode(run) : bytes(run))));
}

/**
 * Like `pack`, for arrays that this package has created. It skips their validation, which reads `buffer` and so makes V8
 * allocate one for each small array.
 */
export function packBytes(pieces: readonly Uint8Array[]): Uint8Array {
  const start = 4 + 4 * pieces.length;
  const room = reserve(start + pieces.reduce((sum, piece) => sum + lengthOf(piece), 0));
  const lengths = new Uint32Array(room.buffer, 0, 1 + pieces.length).fill(pieces.length);
  let end = start;
  pieces.forEach((piece, index) => {
    lengths[1 + index] = lengthOf(piece);
    room.set(piece, end);
    end += lengthOf(piece);
  });
  return room.subarray(0, end);
}

function reserve(length: number): Uint8Array<ArrayBuffer> {
  if (length <= kept.length) return kept;
  const room = new Uint8Array(length);
  if (length <= KEPT) kept = room;
  return room;
}
