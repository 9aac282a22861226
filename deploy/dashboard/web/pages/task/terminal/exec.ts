// Connects a terminal emulator to a command in a task, with flow control in both directions.

import type { Terminal } from "@xterm/xterm";
import type { Failure } from "../../../../api/protocol.ts";
import { INPUT_CHUNK_BYTES, INPUT_WINDOW, type TerminalInput, type TerminalItem } from "../../../../api/terminal.ts";
import { openStream } from "../../../connection/calls.ts";

/** Input that waits for the command to read it, such as a large paste. */
const PENDING_BYTES_MAX = 8 * 1024 * 1024;
const TOO_MUCH: Failure = {
  code: "ResourceExhausted",
  message: "more than 8 MiB of input was waiting, so the terminal was closed: paste less at once",
};

export type ExecEvent =
  | Extract<TerminalItem, { readonly type: "started" | "exit" | "failed" }>
  | { readonly type: "error"; readonly error: Failure };

/** A running task, or a service that gets a one-off task. */
export type ExecTarget = { readonly task: string } | { readonly service: string };
export type ExecOptions = ExecTarget & { readonly command: string; readonly user: string };

/** Returns a function that disconnects. */
export function startExec(terminal: Terminal, options: ExecOptions, onEvent: (event: ExecEvent) => void): () => void {
  const pending: string[] = [];
  let pendingBytes = 0;
  let isResized = false;
  let unaccepted = 0;

  const next = (): TerminalInput | undefined => {
    if (isResized) {
      isResized = false;
      return { type: "resize", columns: terminal.cols, rows: terminal.rows };
    }
    const bytes = pending.shift();
    pendingBytes -= bytes?.length ?? 0;
    return bytes === undefined ? undefined : { type: "data", data: btoa(bytes) };
  };
  const flush = (): void => {
    for (; unaccepted < INPUT_WINDOW; unaccepted++) {
      const input = next();
      if (input === undefined) return;
      call.send(input);
    }
  };
  /** Each character of `bytes` is one byte. */
  const type = (bytes: string): void => {
    if ((pendingBytes += bytes.length) > PENDING_BYTES_MAX) {
      finish({ type: "error", error: TOO_MUCH });
      return;
    }
    const all = (pending.pop() ?? "") + bytes;
    for (let at = 0; at < all.length; at += INPUT_CHUNK_BYTES) pending.push(all.slice(at, at + INPUT_CHUNK_BYTES));
    flush();
  };
  const onItem = (item: TerminalItem): void => {
    if (item.type === "data") {
      const bytes = Uint8Array.from(atob(item.data), (char) => char.charCodeAt(0));
      if (bytes.length > 0) terminal.write(bytes, () => call.send({ type: "drawn", bytes: bytes.length }));
    } else if (item.type === "accepted") {
      unaccepted -= item.inputs;
      flush();
    } else if (item.type === "started") onEvent(item);
    else finish(item);
  };

  const call = openStream(
    "task" in options ? "terminal" : "shell",
    { ...options, columns: String(terminal.cols), rows: String(terminal.rows) },
    { onItem, onEnd: (error) => error && finish({ type: "error", error }) },
  );
  const listeners = [
    terminal.onData((text) => type(utf8Bytes(text))),
    terminal.onBinary(type),
    terminal.onResize(() => {
      isResized = true;
      flush();
    }),
  ];
  const stop = (): void => {
    call.close();
    for (const listener of listeners) listener.dispose();
  };
  const finish = (event: ExecEvent): void => {
    stop();
    onEvent(event);
  };
  return stop;
}

function utf8Bytes(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");
}
