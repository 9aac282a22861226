// Parses the log format defined in native/shim/log.h: `<unix us> <o|e> <F|P> <data>` for output, and `# N` for the
// number of the next line.

/** A full or partial line of container output. */
export interface LogLine {
  readonly kind: "line";
  /** Unix time in microseconds. */
  readonly atUs: number;
  readonly stderr: boolean;
  /** Excludes the newline. At most 16 KiB. */
  readonly data: Buffer;
  /** The line had no newline. It continues in the stream's next record, unless the process exited. */
  readonly partial: boolean;
}

export type LogFileLine = LogLine | { readonly kind: "number"; readonly next: number };

export function isNumberLine(bytes: Buffer): boolean {
  return bytes[0] === 0x23;
}

/** Parses a line without its newline. Returns undefined for a malformed line, which a host crash can leave behind. */
export function parseLogLine(bytes: Buffer): LogFileLine | undefined {
  if (isNumberLine(bytes)) {
    const number = /^# (\d{1,15})$/.exec(bytes.toString("latin1", 0, 20));
    return number === null ? undefined : { kind: "number", next: Number(number[1]) };
  }
  const space = bytes.indexOf(0x20);
  if (space < 1 || space > 17 || bytes.length < space + 5) return undefined;
  const atUs = Number(bytes.toString("latin1", 0, space));
  const head = bytes.toString("latin1", space, space + 5);
  if (!Number.isSafeInteger(atUs) || !/^ [oe] [FP] $/.test(head)) return undefined;
  return {
    kind: "line",
    atUs,
    stderr: head[1] === "e",
    partial: head[3] === "P",
    data: Buffer.from(bytes.subarray(space + 5)),
  };
}
