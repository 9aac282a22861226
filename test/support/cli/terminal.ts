// A minimal terminal emulator for progress output: line wrapping, scrollback, cursor up and clear below.

import { Writable } from "node:stream";

export class Terminal extends Writable {
  readonly isTTY = true;
  columns: number;
  rows: number;
  readonly #lines: string[] = [""];
  #row = 0;
  #column = 0;

  constructor({ columns, rows }: { readonly columns: number; readonly rows: number }) {
    super({ decodeStrings: false });
    this.columns = columns;
    this.rows = rows;
  }

  /** All rows, including the scrollback, without trailing spaces. */
  get text(): readonly string[] {
    return this.#lines.map((line) => line.trimEnd());
  }

  /** Rewraps the rows, as most terminals do. */
  resize({ columns, rows }: { readonly columns: number; readonly rows: number }): void {
    this.columns = columns;
    this.rows = rows;
    const wrapped = this.#lines.flatMap((line) => line.match(new RegExp(`.{1,${columns}}`, "g")) ?? [""]);
    this.#lines.splice(0, Infinity, ...wrapped);
    this.#row = this.#lines.length - 1;
  }

  override _write(chunk: string | Buffer, _encoding: string, done: () => void): void {
    // eslint-disable-next-line no-control-regex -- those are what is looked for
    for (const [part] of String(chunk).matchAll(/\x1b\[\d*[AJ]|[^]/g)) this.#take(part);
    done();
  }

  #take(part: string): void {
    if (part === "\n") {
      this.#row += 1;
      this.#column = 0;
    } else if (part.endsWith("A") && part.startsWith("\x1b")) {
      const top = Math.max(0, this.#lines.length - this.rows);
      this.#row = Math.max(top, this.#row - Number(part.slice(2, -1)));
    } else if (part === "\x1b[J") {
      this.#lines.splice(this.#row + 1);
      this.#lines[this.#row] = (this.#lines[this.#row] ?? "").slice(0, this.#column);
    } else {
      if (this.#column === this.columns) this.#take("\n");
      const line = (this.#lines[this.#row] ?? "").padEnd(this.#column);
      this.#lines[this.#row] = line.slice(0, this.#column) + part + line.slice(this.#column + 1);
      this.#column += 1;
    }
    this.#lines[this.#row] ??= "";
  }
}
