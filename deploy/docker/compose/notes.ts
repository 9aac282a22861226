// Collects warnings or errors about a file. Each message appears once, with all its locations. It prints nothing.

import { type SwarmError, errorText, invalid, isSwarmError, rewrap } from "../../../proto/base/errors.ts";
import type { WarningText } from "../../../proto/base/warning.ts";
import { type SourceLocation, errorAt, withLocation } from "./location.ts";

const LOCATIONS_MAX = 8;

export class Notes<Text extends string = WarningText> {
  readonly #locations = new Map<Text, Map<string, SourceLocation>>();

  add(at: SourceLocation | undefined, message: Text): void {
    const locations = this.#locations.get(message) ?? new Map<string, SourceLocation>();
    if (at !== undefined) locations.set(`${at.file}:${at.line}`, at);
    this.#locations.set(message, locations);
  }

  lines(): readonly Text[] {
    return [...this.#locations].map(([message, locations]) => {
      const [first, ...others] = [...locations.values()].sort((a, b) => (a.file === b.file ? a.line - b.line : 0));
      const shown = others
        .slice(0, LOCATIONS_MAX)
        .map(({ file, line }) => (file === first?.file ? `line ${line}` : `${file}:${line}`));
      const rest = others.length > LOCATIONS_MAX ? ` and ${others.length - LOCATIONS_MAX} more` : "";
      return withLocation(
        first,
        others.length === 0 ? message : `${message} (also ${shown.join(", ")}${rest})`,
      ) as Text;
    });
  }
}

const OBSTACLES_MAX = 200;

/** The reasons why a file cannot be deployed, which one run reports together. */
export class Obstacles extends Notes<string> {
  #first: SwarmError | undefined;
  #located: SwarmError | undefined;

  override add(at: SourceLocation | undefined, message: string): void {
    if (at !== undefined) this.#located ??= errorAt(at, message);
    super.add(at, message);
  }

  /** Returns undefined if `work` throws an error about the file, which becomes an obstacle. */
  attempt<T>(work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      if (isSwarmError(error, "ResourceExhausted")) throw error;
      this.addError(error);
      return undefined;
    }
  }

  /** Rethrows a bug or a cancellation. */
  addError(error: unknown): void {
    if (!isSwarmError(error) || error.code === "Cancelled") throw error;
    this.#first ??= error;
    for (const line of errorText(error).split("\n")) this.add(undefined, line);
  }

  /** Throws SwarmError with one line for each obstacle, if there are any. */
  check(...heading: readonly string[]): void {
    const lines = this.lines();
    if (lines.length === 0) return;
    const rest = lines.length > OBSTACLES_MAX ? ["and more"] : [];
    const message = [...heading, ...lines.slice(0, OBSTACLES_MAX), ...rest].join("\n");
    const first = this.#first ?? this.#located;
    throw first === undefined ? invalid(message) : rewrap(first, message);
  }
}

/** Like `map`, but continues after an error about the file, and then throws them together. */
export function mapAll<T, U>(items: Iterable<T>, convert: (item: T) => U): U[] {
  const obstacles = new Obstacles();
  const results: U[] = [];
  for (const item of items) obstacles.attempt(() => results.push(convert(item)));
  obstacles.check();
  return results;
}
