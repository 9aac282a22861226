// Validates what a page sends to a terminal. Pure.

import { invalid } from "../../../../../proto/base/errors.ts";
import type { StreamFrame, TerminalSize } from "../../../../../proto/gen/streams.ts";
import { splitWords } from "../../../../../proto/parse/words.ts";
import { INPUT_CHUNK_BYTES, type TerminalStreams } from "../../../api/terminal.ts";

const SIZE_MAX = 2_000;
const COMMAND_LENGTH_MAX = 4_096;

export type TerminalParams = Partial<TerminalStreams["terminal"]["params"]>;

export function openFrame({ columns, command = "", rows, task = "", user = "" }: TerminalParams): StreamFrame {
  if (command.length > COMMAND_LENGTH_MAX)
    throw invalid(`invalid command: it is longer than ${COMMAND_LENGTH_MAX} characters`);
  const exec = {
    args: splitWords(command),
    env: ["TERM=xterm-256color"],
    dir: "",
    user,
    tty: true,
    stdin: true,
    size: sizeOf({ columns: Number(columns), rows: Number(rows) }),
    privileged: false,
  };
  return { frame: { $case: "open", value: { taskId: task, kind: { $case: "exec", value: exec } } } };
}

/** Returns a frame for the task, or the number of bytes that the page has drawn. */
export function parseInput(value: unknown): StreamFrame | number {
  const { bytes, columns, data, rows, type } = (value ?? {}) as Readonly<Record<string, unknown>>;
  if (type === "drawn" && isCount(bytes, Number.MAX_SAFE_INTEGER)) return bytes;
  if (type === "resize") return { frame: { $case: "resize", value: sizeOf({ columns, rows }) } };
  if (type === "data" && typeof data === "string" && Buffer.byteLength(data, "base64") <= INPUT_CHUNK_BYTES) {
    const decoded = Buffer.from(data, "base64");
    if (decoded.toString("base64") === data) return { frame: { $case: "stdin", value: decoded } };
  }
  throw invalid("invalid terminal input: reload the page");
}

function sizeOf({ columns, rows }: { readonly columns: unknown; readonly rows: unknown }): TerminalSize {
  if (isCount(columns, SIZE_MAX) && isCount(rows, SIZE_MAX)) return { columns, rows };
  throw invalid(`invalid terminal size: columns and rows must be between 1 and ${SIZE_MAX}`);
}

function isCount(value: unknown, max: number): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= max;
}
