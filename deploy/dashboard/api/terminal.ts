// A terminal in a task. Data is Base64. Both directions have a window, so neither side buffers without limit.

import type { Stream } from "./common.ts";

export const INPUT_CHUNK_BYTES = 16_384;
/** The page sends at most this many `data` and `resize` inputs that are not yet accepted. */
export const INPUT_WINDOW = 16;

export type TerminalInput =
  | { readonly type: "data"; readonly data: string }
  | { readonly type: "resize"; readonly columns: number; readonly rows: number }
  /** The terminal has processed this much more output. */
  | { readonly type: "drawn"; readonly bytes: number };

export type TerminalItem =
  | { readonly type: "started"; readonly warnings?: readonly string[] }
  | { readonly type: "data"; readonly data: string }
  | { readonly type: "accepted"; readonly inputs: number }
  | { readonly type: "exit"; readonly code: number }
  /** The node could not run the command. */
  | { readonly type: "failed"; readonly message: string; readonly isMissing: boolean };

type Params<Target extends string> = Readonly<Record<Target | "command" | "user" | "columns" | "rows", string>>;

export interface TerminalStreams {
  readonly terminal: Stream<Params<"task">, TerminalItem, TerminalInput>;
  /** Runs the command in a new task, as `service run` does. */
  readonly shell: Stream<Params<"service">, TerminalItem, TerminalInput>;
}
