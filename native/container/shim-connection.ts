// A connection to a shim's socket. It sends and receives frames without interpreting them.

import { type Socket, connect } from "node:net";

import { SwarmError, causedBy } from "../../proto/base/errors.ts";
import { because } from "../../proto/base/reason.ts";
import { errnoName } from "../ffi.ts";
import { type Frame, FrameReader, encodeFrame } from "./frames.ts";

export interface ConnectionEvents {
  onFrame(frame: Frame): void;
  /** Called once, whichever side closed the connection. No frames follow. */
  onClose(): void;
}

export class ShimConnection {
  readonly #socket: Socket;
  #closed = false;

  constructor(socket: Socket, events: ConnectionEvents) {
    this.#socket = socket;
    const reader = new FrameReader();
    socket.on("data", (piece: Buffer) => {
      try {
        for (const frame of reader.take(piece)) events.onFrame(frame);
      } catch (error) {
        socket.destroy(error instanceof Error ? error : undefined);
      }
    });
    // A "close" event always follows, and handles the failure.
    socket.on("error", () => undefined);
    socket.on("close", () => {
      this.#closed = true;
      events.onClose();
    });
    socket.resume();
  }

  get closed(): boolean {
    return this.#closed;
  }

  send(type: number, payload?: Uint8Array): void {
    if (!this.#closed) this.#socket.write(encodeFrame(type, payload));
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  close(): void {
    this.#socket.destroy();
  }
}

/** Rejects with Unavailable if no shim is listening at `path`. */
export function connectShim(path: string, signal: AbortSignal): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    const settle = (): void => {
      socket.removeListener("error", fail);
      socket.removeListener("connect", succeed);
      signal.removeEventListener("abort", abort);
    };
    const succeed = (): void => {
      settle();
      socket.pause();
      resolve(socket);
    };
    const fail = (error: Error): void => {
      settle();
      socket.destroy();
      reject(causedBy(error, "Unavailable", "cannot connect to the container's shim"));
    };
    const abort = (): void => {
      settle();
      socket.on("error", () => undefined);
      socket.destroy();
      reject(signal.reason as Error);
    };
    socket.on("error", fail);
    socket.on("connect", succeed);
    if (signal.aborted) abort();
    else signal.addEventListener("abort", abort, { once: true });
  });
}

/** Decodes the error in a start or exec reply (`u8 exit code | message`) and sets `details.exitCode`. */
export function resultError({ payload, stream: errno }: Frame): SwarmError | undefined {
  const code = payload.readUInt8(0);
  if (code === 0) return undefined;
  const kind = code === 127 ? "NotFound" : code === 126 ? "PermissionDenied" : "FailedPrecondition";
  const reason =
    kind === "FailedPrecondition" || errno === 0 ? undefined : because("exec-failed", { errno: errnoName(errno) });
  return new SwarmError(kind, payload.toString("utf8", 1), { reason, details: { exitCode: String(code) } });
}
