// Lines that change while something is waited for: redrawn in place on a terminal, elsewhere printed when they are new.

import { plainLine } from "../../proto/base/plain-text.ts";
import type { Context } from "./context.ts";

export const CLEAR_SCREEN = "\x1b[H\x1b[J";

export class Screen {
  readonly #context: Context;
  #shown: readonly string[] = [];

  constructor(context: Context) {
    this.#context = context;
  }

  show(texts: readonly string[]): void {
    const lines = texts.map(plainLine);
    const { stdout } = this.#context;
    if (stdout.isTTY === true) {
      // A terminal that does not know its size says 0.
      const width = stdout.columns === undefined || stdout.columns === 0 ? 80 : stdout.columns;
      const up = this.#shown.length > 0 ? `\x1b[${this.#shown.length}A` : "";
      stdout.write(`${up}\x1b[J${lines.map((line) => `${line.slice(0, width - 1)}\n`).join("")}`);
    } else {
      for (const line of lines) if (!this.#shown.includes(line)) stdout.write(`${line}\n`);
    }
    this.#shown = lines;
  }

  end(): void {
    this.#shown = [];
  }
}

/** Undefined when nothing came of it within so long; it goes on then. */
export async function raceTimer<T>(value: Promise<T>, ms: number): Promise<T | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<undefined>((resolve) => (timer = setTimeout(() => resolve(undefined), ms)));
  try {
    return await Promise.race([value, late]);
  } finally {
    clearTimeout(timer);
  }
}
