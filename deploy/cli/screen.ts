// Displays changing status lines. A terminal is redrawn in place, and other outputs get only new lines.

import { sanitizeLine } from "../../proto/base/sanitize.ts";
import { cutToWidth } from "../client/describe/width.ts";
import type { Context } from "./context.ts";

export const CLEAR_SCREEN = "\x1b[H\x1b[J";

export class Screen {
  readonly #context: Context;
  #shown: readonly string[] = [];

  constructor(context: Context) {
    this.#context = context;
  }

  show(texts: readonly string[]): void {
    const lines = texts.map(sanitizeLine);
    const { stdout } = this.#context;
    if (stdout.isTTY === true) {
      // A terminal of unknown size reports 0.
      const width = stdout.columns === undefined || stdout.columns === 0 ? 80 : stdout.columns;
      const up = this.#shown.length > 0 ? `\x1b[${this.#shown.length}A` : "";
      stdout.write(`${up}\x1b[J${lines.map((line) => `${cutToWidth(line, width - 1)}\n`).join("")}`);
    } else {
      for (const line of lines) if (!this.#shown.includes(line)) stdout.write(`${line}\n`);
    }
    this.#shown = lines;
  }

  end(): void {
    this.#shown = [];
  }
}
