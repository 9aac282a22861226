// Collects warnings about a file that is still accepted. Each message appears once, with all its locations. It prints
// nothing.

import { type SourceLocation, withLocation } from "./location.ts";

const LOCATIONS_MAX = 8;

export class Notes {
  readonly #locations = new Map<string, Map<string, SourceLocation>>();

  add(at: SourceLocation | undefined, message: string): void {
    const locations = this.#locations.get(message) ?? new Map<string, SourceLocation>();
    if (at !== undefined) locations.set(`${at.file}:${at.line}`, at);
    this.#locations.set(message, locations);
  }

  lines(): readonly string[] {
    return [...this.#locations].map(([message, locations]) => {
      const [first, ...others] = [...locations.values()].sort((a, b) => (a.file === b.file ? a.line - b.line : 0));
      const shown = others
        .slice(0, LOCATIONS_MAX)
        .map(({ file, line }) => (file === first?.file ? `line ${line}` : `${file}:${line}`));
      const rest = others.length > LOCATIONS_MAX ? ` and ${others.length - LOCATIONS_MAX} more` : "";
      return withLocation(first, others.length === 0 ? message : `${message} (also ${shown.join(", ")}${rest})`);
    });
  }
}
