// The connection to one network thread. The thread is written in C, because a worker thread's V8 instance would take
// a quarter of an idle daemon's private memory.

import { Socket } from "node:net";
import { defined } from "../../../proto/base/assert.ts";
import { SwarmError, exhausted } from "../../../proto/base/errors.ts";
import { networkLibraryPath } from "../../binaries.ts";
import { errnoError, libraryFunction } from "../../ffi.ts";
import { LENGTH_BYTES, type Step, type StepResult, decodeReply, encodeRequest } from "./steps.ts";

/** The limit on pending requests. Further ones are rejected. */
const WAITING_MAX = 10_000;

let startThread: (() => number) | undefined;

/** The daemon calls this at startup, because an upgrade may replace the library with one of another protocol. */
export function loadNetworkLibrary(): () => number {
  return (startThread ??= libraryFunction(networkLibraryPath(), "int tsswarm_network_start()"));
}

export class NetworkThread {
  readonly #socket: Socket;
  readonly #closed: Promise<void>;
  readonly #waiting: PromiseWithResolvers<Buffer>[] = [];
  /** Set between reading a reply's length and its results. */
  #replyBytes: number | undefined;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on("readable", () => this.#read());
    socket.on("error", (error) => this.#fail(error));
    this.#closed = new Promise((resolve) => socket.once("close", resolve)).then(() => this.#fail(undefined));
  }

  static start(): NetworkThread {
    const fd = loadNetworkLibrary()();
    if (fd < 0) throw errnoError(-fd, "cannot start the network thread");
    return new NetworkThread(new Socket({ fd, readable: true, writable: true }).unref());
  }

  get isOpen(): boolean {
    return this.#socket.writable;
  }

  /** Returns the results up to the first step that fails. Requests run in the order of the calls. */
  async run(steps: readonly Step[]): Promise<readonly StepResult[]> {
    if (this.#waiting.length >= WAITING_MAX)
      throw exhausted(`too many pending network operations (limit ${WAITING_MAX})`);
    const request = encodeRequest(steps);
    const reply = Promise.withResolvers<Buffer>();
    this.#waiting.push(reply);
    // A pending request must keep the process alive, because a starting daemon has nothing else that does.
    this.#socket.ref().write(request);
    return decodeReply(await reply.promise, steps);
  }

  /** Resolves when the thread has finished the pending requests and closed its sockets. */
  stop(): Promise<void> {
    if (this.isOpen) this.#socket.ref().end();
    return this.#closed;
  }

  #read(): void {
    for (;;) {
      this.#replyBytes ??= this.#take(LENGTH_BYTES)?.readUInt32LE();
      const reply = this.#replyBytes === undefined ? undefined : this.#take(this.#replyBytes);
      if (reply === undefined) return;
      this.#replyBytes = undefined;
      defined(this.#waiting.shift(), "the request of a reply").resolve(reply);
      if (this.#waiting.length === 0 && this.isOpen) this.#socket.unref();
    }
  }

  #take(length: number): Buffer | undefined {
    const bytes = length === 0 ? Buffer.alloc(0) : (this.#socket.read(length) as Buffer | null);
    return bytes?.length === length ? bytes : undefined;
  }

  #fail(cause: unknown): void {
    for (const { reject } of this.#waiting.splice(0))
      reject(new SwarmError("Internal", "the network thread failed", { cause }));
  }
}
