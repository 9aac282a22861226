// Collects a scenario command's output: printed text, and log lines at or above a level. Level NONE discards
// everything.

import type { Level } from "./format-trace.ts";

const LEVELS = ["DEBUG", "INFO", "WARN", "ERROR", "FATAL", "NONE"] as const;

export class Output {
  #text = "";
  #level = 0;

  get level(): number {
    return this.#level;
  }

  get isQuiet(): boolean {
    return LEVELS[this.#level] === "NONE";
  }

  /** Sets the level by case-insensitive name. Returns an error message or null. */
  setLevel(name: string): string | null {
    const level = LEVELS.findIndex((known) => known === name.toUpperCase());
    if (level === -1) return `log levels must be either of [${LEVELS.join(" ")}]`;
    this.#level = level;
    return null;
  }

  restoreLevel(level: number): void {
    this.#level = level;
  }

  write(text: string): void {
    if (!this.isQuiet) this.#text += text;
  }

  log(level: Level, text: string): void {
    if (LEVELS.indexOf(level) >= this.#level) this.write(`${level} ${text}\n`);
  }

  /** Runs the action and indents every line that it writes. */
  indented(action: () => void): void {
    const outer = this.#text;
    this.#text = "";
    action();
    const inner = this.#text;
    this.#text = outer;
    for (const line of inner.split("\n").slice(0, inner.endsWith("\n") ? -1 : undefined)) {
      if (inner !== "") this.#text += `  ${line}\n`;
    }
  }

  take(): string {
    const text = this.#text;
    this.#text = "";
    return text;
  }
}
