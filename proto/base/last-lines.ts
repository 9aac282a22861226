// Decides which records make up the last N lines of a log, given the records from the last one backward. A long line is several records,
// between which records of the other stream may lie. A last line without a newline counts as a line. Pure.

/** How far before the last lines an earlier part of one of them is looked for. */
const PART_DISTANCE_BYTES_MAX = 1024 * 1024;
/** About what a record takes besides its data. */
const RECORD_BYTES = 24;

export interface LinePart {
  readonly stderr: boolean;
  /** No newline followed. */
  readonly partial: boolean;
  readonly data: Uint8Array;
}

export class LastLines {
  #left: number;
  #distanceBytes = 0;
  /** By `stderr`: streams whose earliest line so far is one of the last lines, and may have earlier parts. */
  readonly #open = new Set<boolean>();

  constructor(count: number) {
    this.#left = count;
  }

  /** No earlier record belongs to them. */
  get isComplete(): boolean {
    return this.#left === 0 && (this.#open.size === 0 || this.#distanceBytes > PART_DISTANCE_BYTES_MAX);
  }

  /** Whether the record belongs to the last lines. */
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
