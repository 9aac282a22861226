// The control connection to a container's shim, for state, start, signals and shutdown. Replies arrive in request
// order.

import { abortable } from "../../proto/base/abort.ts";
import { SwarmError, invalid, unavailable } from "../../proto/base/errors.ts";
import { FRAME, type Frame, encodeSize } from "./frames.ts";
import { ShimConnection, connectShim, resultError } from "./shim-connection.ts";

export interface ShimState {
  readonly status: "created" | "running" | "stopped";
  readonly pid: number;
  readonly startedAtMs: number;
  readonly oomKills: number;
}

interface Waiting {
  resolve(frame: Frame): void;
  reject(error: Error): void;
}

const ESRCH = 3;

export class ShimClient {
  readonly #connection: ShimConnection;
  readonly #waiting = new Map<number, Waiting[]>();
  readonly #over = Promise.withResolvers<undefined>();
  readonly #closing = Promise.withResolvers<undefined>();

  private constructor(socket: ConstructorParameters<typeof ShimConnection>[0]) {
    this.#connection = new ShimConnection(socket, {
      onFrame: (frame) => this.#onFrame(frame),
      onClose: () => this.#onClose(),
    });
  }

  /** Rejects with Unavailable if no shim is listening at `path`. */
  static async connect(path: string, signal: AbortSignal): Promise<ShimClient> {
    return new ShimClient(await connectShim(path, signal));
  }

  /** Resolves when the container has exited and its exit record is written, or when the connection closes. */
  get over(): Promise<undefined> {
    return this.#over.promise;
  }

  get closed(): boolean {
    return this.#connection.closed;
  }

  async state(signal: AbortSignal): Promise<ShimState> {
    const text = (await this.#request(FRAME.STATE, undefined, signal)).payload.toString("latin1");
    const [status, pid, startedAtMs, oomKills] = text.split(" ");
    if (status !== "created" && status !== "running" && status !== "stopped") {
      throw new SwarmError("Internal", `invalid state from the container's shim: ${text.slice(0, 80)}`);
    }
    return { status, pid: Number(pid), startedAtMs: Number(startedAtMs), oomKills: Number(oomKills) };
  }

  /** Resolves when the process is running, or rejects with the reason that it could not start. */
  async start(signal: AbortSignal): Promise<void> {
    const error = resultError(await this.#request(FRAME.START, undefined, signal));
    if (error !== undefined) throw error;
  }

  /** Signals the container's init process. Returns false if it has already exited. */
  async kill(signalNumber: number, signal: AbortSignal): Promise<boolean> {
    const payload = Buffer.alloc(4);
    payload.writeUInt32LE(signalNumber);
    const errno = (await this.#request(FRAME.KILL, payload, signal)).payload.readUInt32LE(0);
    if (errno !== 0 && errno !== ESRCH) {
      throw invalid(`cannot send signal ${signalNumber} (errno ${errno})`);
    }
    return errno === 0;
  }

  resize(size: { readonly columns: number; readonly rows: number }): void {
    this.#connection.send(FRAME.RESIZE, encodeSize(size));
  }

  /** Kills the container if it is running, and resolves when the shim has exited. */
  async shutdown(signal: AbortSignal): Promise<void> {
    this.#connection.send(FRAME.SHUTDOWN);
    await abortable(this.#closing.promise, signal);
  }

  close(): void {
    this.#connection.close();
  }

  #request(type: number, payload: Uint8Array | undefined, signal: AbortSignal): Promise<Frame> {
    if (this.#connection.closed) return Promise.reject(gone());
    const { promise, resolve, reject } = Promise.withResolvers<Frame>();
    const queue = this.#waiting.getOrInsert(type, []);
    queue.push({ resolve, reject });
    this.#connection.send(type, payload);
    return abortable(promise, signal);
  }

  #onFrame(frame: Frame): void {
    if (frame.type === FRAME.EXIT) this.#over.resolve(undefined);
    else this.#waiting.get(frame.type)?.shift()?.resolve(frame);
  }

  #onClose(): void {
    for (const queue of this.#waiting.values()) for (const waiting of queue.splice(0)) waiting.reject(gone());
    this.#over.resolve(undefined);
    this.#closing.resolve(undefined);
  }
}

function gone(): SwarmError {
  return unavailable("the container's shim has exited");
}
