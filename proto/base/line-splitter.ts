// Splits a stream into lines as its chunks arrive. Unlike node:readline, it limits how much of a line it holds.

import { StringDecoder } from "node:string_decoder";

export interface LineOptions {
  /** How many characters of an unfinished line are held between chunks. */
  readonly lengthMax: number;
  /** "drop" discards the excess, and "break" returns the unfinished line as a line of its own. */
  readonly onExcess: "drop" | "break";
  /** Defaults to a line feed. */
  readonly end?: RegExp | string;
}

export class LineSplitter {
  readonly #options: LineOptions;
  /** A multibyte character may be split across two chunks. */
  readonly #decoder = new StringDecoder();
  #rest = "";

  constructor(options: LineOptions) {
    this.#options = options;
  }

  /** The unfinished last line. */
  get rest(): string {
    return this.#rest;
  }

  /** Returns the lines that this chunk completes, without their endings. */
  write(chunk: Uint8Array | string): readonly string[] {
    const { end = "\n", lengthMax, onExcess } = this.#options;
    const lines = (this.#rest + this.#decoder.write(chunk)).split(end);
    const breaks = onExcess === "break" && (lines.at(-1) ?? "").length > lengthMax;
    this.#rest = breaks ? "" : (lines.pop() ?? "").slice(0, lengthMax);
    return lines;
  }
}
