// An exec or attach session. Each has its own shim connection, so a slow reader does not affect others. Output is read
// from the socket only as fast as it is consumed, and each input chunk is acknowledged once it is in the process's
// pipe.

import { Readable } from "node:stream";

import { abortable } from "../../proto/base/abort.ts";
import { inChunks } from "../../proto/base/bytes.ts";
import { type SwarmError, preconditionError, unavailable } from "../../proto/base/errors.ts";
import { FRAME, FRAME_STDIN_MAX, type Frame, encodeSize } from "./frames.ts";
import { ShimConnection, connectShim, resultError } from "./shim-connection.ts";
import type { ExecSession } from "../types.ts";

/** The number of bytes that the agent buffers per stream. */
const STREAM_BYTES = 64 * 1024;

interface SessionOptions {
  readonly path: string;
  readonly open: { readonly type: number; readonly payload: Uint8Array };
  /** Whether stdin is writable. */
  readonly stdin: boolean;
  /** Callbacks that run when the container exits. */
  readonly atEnd: Set<() => void>;
}

/** Resolves when the shim accepts the session, by which time an exec's command is running. Rejects with its error. */
export async function openSession(options: SessionOptions, signal: AbortSignal): Promise<ExecSession> {
  const session = new ShimSession(await connectShim(options.path, signal), options);
  try {
    await abortable(session.opened, signal);
  } catch (error) {
    session.close();
    throw error;
  }
  return session;
}

class ShimSession implements ExecSession {
  /** 0 for an attach. */
  pid = 0;
  readonly stdout: Readable;
  readonly stderr: Readable;
  readonly #connection: ShimConnection;
  readonly #stdin: boolean;
  readonly #opened = Promise.withResolvers<undefined>();
  readonly #exit = Promise.withResolvers<number>();
  readonly #openType: number;
  /** Streams whose reader is behind. */
  readonly #full = new Set<Readable>();
  #taken: PromiseWithResolvers<undefined> | undefined;
  #writes: Promise<void> = Promise.resolve();
  #inputEnded = false;
  /** Set when the container has exited. The remaining output is limited to the shim's queue, so backpressure stops. */
  #takesRest = false;

  constructor(socket: ConstructorParameters<typeof ShimConnection>[0], options: SessionOptions) {
    this.#stdin = options.stdin;
    this.#openType = options.open.type;
    this.stdout = this.#stream();
    this.stderr = this.#stream();
    const takeRest = (): void => {
      this.#takesRest = true;
      this.#connection.resume();
    };
    options.atEnd.add(takeRest);
    this.#connection = new ShimConnection(socket, {
      onFrame: (frame) => this.#onFrame(frame),
      onClose: () => {
        options.atEnd.delete(takeRest);
        this.#onClose();
      },
    });
    this.#opened.promise.catch(() => undefined);
    this.#exit.promise.catch(() => undefined);
    this.#connection.send(options.open.type, options.open.payload);
  }

  get opened(): Promise<undefined> {
    return this.#opened.promise;
  }

  write(data: Uint8Array): Promise<void> {
    const written = this.#writes.then(() => this.#send(data));
    this.#writes = written.catch(() => undefined);
    return written;
  }

  endInput(): void {
    void this.#writes.then(() => {
      if (this.#inputEnded) return;
      this.#inputEnded = true;
      this.#connection.send(FRAME.STDIN_CLOSE);
    });
  }

  resize(size: { readonly columns: number; readonly rows: number }): void {
    this.#connection.send(FRAME.RESIZE, encodeSize(size));
  }

  kill(signalNumber: number): void {
    const payload = Buffer.alloc(4);
    payload.writeUInt32LE(signalNumber);
    this.#connection.send(FRAME.KILL, payload);
  }

  wait(): Promise<number> {
    return this.#exit.promise;
  }

  close(): void {
    this.#connection.close();
  }

  async #send(data: Uint8Array): Promise<void> {
    if (!this.#stdin) throw preconditionError("standard input is not open");
    for (const chunk of inChunks(data, FRAME_STDIN_MAX)) {
      if (this.#connection.closed) throw disconnectedError();
      this.#taken = Promise.withResolvers();
      this.#connection.send(FRAME.STDIN, chunk);
      await this.#taken.promise;
    }
  }

  #onFrame(frame: Frame): void {
    if (frame.type === this.#openType) {
      const error = frame.type === FRAME.EXEC ? resultError(frame) : undefined;
      if (error === undefined && frame.type === FRAME.EXEC) this.pid = frame.payload.readUInt32LE(1);
      if (error === undefined) this.#opened.resolve(undefined);
      else this.#opened.reject(error);
    } else if (frame.type === FRAME.OUTPUT) {
      const stream = frame.stream === 2 ? this.stderr : this.stdout;
      if (!stream.push(Buffer.from(frame.payload)) && !this.#takesRest) {
        this.#full.add(stream);
        this.#connection.pause();
      }
    } else if (frame.type === FRAME.STDIN) {
      this.#taken?.resolve(undefined);
    } else if (frame.type === FRAME.EXIT) {
      this.#exit.resolve(frame.payload.readUInt32LE(0));
      this.#connection.close();
    }
  }

  /** Creates an output stream. The socket is paused while either stream is full. */
  #stream(): Readable {
    const stream: Readable = new Readable({
      highWaterMark: STREAM_BYTES,
      autoDestroy: false,
      read: () => {
        this.#full.delete(stream);
        if (this.#full.size === 0) this.#connection.resume();
      },
    });
    return stream;
  }

  #onClose(): void {
    this.stdout.push(null);
    this.stderr.push(null);
    this.#opened.reject(disconnectedError());
    this.#exit.reject(disconnectedError());
    this.#taken?.reject(disconnectedError());
  }
}

function disconnectedError(): SwarmError {
  return unavailable(
    "the session was disconnected: its output was not read fast enough, or the container's shim exited",
  );
}
