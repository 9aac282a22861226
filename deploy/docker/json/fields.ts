// Reads the JSON of Docker API requests as Go does: keys are case-insensitive, unknown keys are ignored, null is the
// same as absent, and absent is the zero value. A value of the wrong type throws InvalidArgument with its full path.

import { type SwarmError, invalid } from "../../../proto/base/errors.ts";
import { NS_PER_MS } from "../../../proto/base/units.ts";

type JsonObject = Readonly<Record<string, unknown>>;

export interface Range {
  readonly min?: number;
  readonly max?: number;
}

/** One JSON object. */
export class Fields {
  /** The object as received. */
  readonly json: JsonObject;
  readonly #path: string;
  readonly #values: ReadonlyMap<string, unknown>;

  private constructor(json: JsonObject, path: string) {
    this.json = json;
    this.#path = path;
    this.#values = new Map(Object.entries(json).map(([key, value]) => [key.toLowerCase(), value]));
  }

  /** `path` names the value in error messages. It is empty for a request body. */
  static of(value: unknown, path = ""): Fields {
    return new Fields(asObject(value, path === "" ? "request body" : path), path);
  }

  /** Whether the key is present and not null. Use it for fields that are pointers in Go. */
  has(key: string): boolean {
    return this.value(key) !== undefined;
  }

  /** The unchecked value, with undefined for null. */
  value(key: string): unknown {
    return this.#values.get(key.toLowerCase()) ?? undefined;
  }

  /** The full path of a key, such as "HostConfig.Memory". */
  name(key: string): string {
    return this.#path === "" ? key : `${this.#path}.${key}`;
  }

  /** The error for a value that has the right type but is invalid. */
  invalid(key: string, reason: string): SwarmError {
    return invalid(`invalid ${this.name(key)}: ${reason}`);
  }

  string(key: string): string {
    return asString(this.value(key), this.name(key));
  }

  boolean(key: string): boolean {
    const value = this.value(key) ?? false;
    if (typeof value !== "boolean") throw wrongType(value, { name: this.name(key), wanted: "true or false" });
    return value;
  }

  /** May be fractional. */
  number(key: string): number {
    const value = this.value(key) ?? 0;
    if (typeof value === "number" && Number.isFinite(value)) return value;
    throw wrongType(value, { name: this.name(key), wanted: "a number" });
  }

  /** The range defaults to the safe integers. */
  integer(key: string, range: Range = {}): number {
    return asInteger(this.value(key), this.name(key), range);
  }

  /**
   * Docker's durations are in nanoseconds. Rounds up, so that a short duration does not become 0, which means unset.
   */
  durationMs(key: string): number {
    return Math.ceil(this.integer(key, { min: 0, max: 2 ** 63 }) / NS_PER_MS);
  }

  /** Looks up the value in `meanings`. Add an entry for "" if the key is optional. */
  choice<T>(
    key: string,
    meanings: Readonly<Record<string, T>>,
    { ignoreCase = false }: { readonly ignoreCase?: boolean } = {},
  ): T {
    const word = ignoreCase ? this.string(key).toLowerCase() : this.string(key);
    if (Object.hasOwn(meanings, word)) return meanings[word] as T;
    const words = Object.keys(meanings).filter((one) => one !== "");
    throw this.invalid(key, `${JSON.stringify(word.slice(0, 80))} is not one of ${words.join(", ")}`);
  }

  strings(key: string): string[] {
    return this.#list(key, asString);
  }

  stringLists(key: string): string[][] {
    return this.#list(key, (value, name) => Fields.of({ [name]: value }).strings(name));
  }

  integers(key: string, range: Range = {}): number[] {
    return this.#list(key, (value, name) => asInteger(value, name, range));
  }

  /** For labels and options. The keys keep their case. */
  stringMap(key: string): Record<string, string> {
    return Object.fromEntries(this.#entries(key, asString));
  }

  /** Returns an empty object if the key is absent. */
  object(key: string): Fields {
    return Fields.of(this.value(key), this.name(key));
  }

  objects(key: string): Fields[] {
    return this.#list(key, (value, name) => Fields.of(value, name));
  }

  /** A map whose values are objects. */
  objectEntries(key: string): [string, Fields][] {
    return this.#entries(key, (value, name) => Fields.of(value, name));
  }

  #list<T>(key: string, read: (value: unknown, name: string) => T): T[] {
    const list = this.value(key) ?? [];
    if (!Array.isArray(list)) throw wrongType(list, { name: this.name(key), wanted: "a list" });
    return list.map((value, index) => read(value, `${this.name(key)}[${index}]`));
  }

  #entries<T>(key: string, read: (value: unknown, name: string) => T): [string, T][] {
    const entries = Object.entries(asObject(this.value(key), this.name(key)));
    return entries.map(([inner, value]) => [inner, read(value, `${this.name(key)}.${inner.slice(0, 80)}`)]);
  }
}

function asObject(given: unknown, name: string): JsonObject {
  const value = given ?? {};
  if (typeof value !== "object" || Array.isArray(value)) throw wrongType(value, { name, wanted: "an object" });
  return value as JsonObject;
}

function asString(given: unknown, name: string): string {
  const value = given ?? "";
  if (typeof value !== "string") throw wrongType(value, { name, wanted: "a string" });
  return value.toWellFormed();
}

function asInteger(value: unknown, name: string, range: Range): number {
  const { min = Number.MIN_SAFE_INTEGER, max = Number.MAX_SAFE_INTEGER } = range;
  if (value === undefined || value === null) return 0;
  if (typeof value !== "number" || !Number.isInteger(value)) throw wrongType(value, { name, wanted: "an integer" });
  if (value < min) throw wrongType(value, { name, wanted: `at least ${min}` });
  if (value > max) throw wrongType(value, { name, wanted: `at most ${max}` });
  return value;
}

/** String values are left out of the message, because they may be secret. */
function wrongType(value: unknown, { name, wanted }: { readonly name: string; readonly wanted: string }): SwarmError {
  const kind = typeof value === "string" ? "a string" : Array.isArray(value) ? "a list" : "an object";
  const found = typeof value === "number" || typeof value === "boolean" ? String(value) : kind;
  return invalid(`invalid ${name}: it must be ${wanted}, not ${found}`);
}
