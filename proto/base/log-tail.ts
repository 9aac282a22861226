// Selects the records that make up the last N lines of a log, reading backward from the end. A long line spans several
// records, which may be interleaved with the other stream's. An unterminated last line counts as a line. Pure.

/** How far back to search for earlier parts of a selected line. */
const PART_DISTANCE_BYTES_MAX = 1024 * 1024;
/** Approximate overhead per record. */
const RECORD_BYTES = 24;

export interface LinePart {
  readonly stderr: boolean;
  /** The record does not end with a newline. */
  readonly partial: boolean;
  readonly data: Uint8Array;
}

export class LogTail {
  #left: number;
  #distanceBytes = 0;
  /** Streams (true is stderr) whose earliest line so far is selected and may have earlier parts. */
  readonly #open = new Set<boolean>();

  constructor(count: number) {
    this.#left = count;
  }

  /** True once no earlier record can be selected. */
  get isComplete(): boolean {
    return this.#left === 0 && (this.#open.size === 0 || this.#distanceBytes > PART_DISTANCE_BYTES_MAX);
  }

  /** Returns whether the record is part of the tail. */
  take({ data, partial, stderr }: LinePart): boolean {
    if (!partial || !this.#open.has(stderr)) {
      if (this.#left === 0) {
        this.#open.delete(stderr);
        this.#distanceBytes += RECORD_BYTES + data.length;
        return false;
      }
      this.#left--;
      this.#open.add(stderr);
    }
    this.#distanceBytes = 0;
    return true;
  }
}
