// The main thread's side of a build's Worker. Each build has its own Worker, so builds never wait for each other's
// files. One idle Worker is retained briefly, because starting one takes longer than a fully cached build.

import { Worker } from "node:worker_threads";
import { abortable } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { type ErrorData, SwarmError, causedBy, fromErrorData } from "../../../proto/base/errors.ts";
import type { Workspace } from "./workspace.ts";

const IDLE_MS = 5_000;
const HEAP_MB_MAX = 3_072;

type Name = keyof Workspace;
type Result<Method extends Name> = Promise<Awaited<ReturnType<Workspace[Method]>>>;

export interface WorkerCall {
  readonly id: number;
  readonly dir: string;
  readonly stop: Int32Array;
  readonly name: Name;
  readonly args: readonly unknown[];
}

export type WorkerReply = { readonly id: number } & (
  | { readonly kind: "done"; readonly value: unknown }
  | ({ readonly kind: "failed" } & ErrorData)
);

export class CopyWorkers {
  readonly #clock: Clock;
  #idle: { readonly worker: Worker; readonly cancelIdleTimer: () => void } | undefined;

  constructor({ clock }: { readonly clock: Clock }) {
    this.#clock = clock;
  }

  take(): Worker {
    const idle = this.#idle;
    this.#idle = undefined;
    idle?.cancelIdleTimer();
    idle?.worker.ref();
    // In the bundle, the Worker is a compiled file next to the entry points.
    const file = import.meta.url.endsWith(".ts") ? "./copy-worker.ts" : "./copy-worker.js";
    const options = { name: "copy", execArgv: [], resourceLimits: { maxOldGenerationSizeMb: HEAP_MB_MAX } };
    return idle?.worker ?? new Worker(new URL(file, import.meta.url), options);
  }

  release(worker: Worker): void {
    this.#endIdle();
    worker.unref();
    this.#idle = { worker, cancelIdleTimer: this.#clock.after(IDLE_MS, () => this.#endIdle()) };
  }

  #endIdle(): void {
    if (this.#idle !== undefined) void this.take().terminate();
  }
}

export class CopyThread implements AsyncDisposable {
  readonly dir: string;
  readonly #workers: CopyWorkers;
  readonly #worker: Worker;
  readonly #stop = new Int32Array(new SharedArrayBuffer(4));
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  #ids = 0;
  #failure: SwarmError | undefined;

  constructor(workers: CopyWorkers, dir: string) {
    this.dir = dir;
    this.#workers = workers;
    this.#worker = workers.take().on("message", this.#onReply).on("error", this.#fail);
  }

  newId(): number {
    return this.#ids++;
  }

  /** An aborted call keeps running in the Worker until this object is disposed of. */
  async call<Method extends Name>(
    name: Method,
    args: Parameters<Workspace[Method]>,
    signal: AbortSignal,
  ): Result<Method> {
    signal.throwIfAborted();
    if (Atomics.load(this.#stop, 0) !== 0) throw new SwarmError("Cancelled", "context canceled");
    return await (abortable(this.#send(name, args), signal) as Result<Method>);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    Atomics.store(this.#stop, 0, 1);
    await Promise.allSettled([...this.#waiting.values()].map(({ promise }) => promise));
    if (this.#failure !== undefined) return;
    await this.#send("close", []);
    this.#workers.release(this.#worker.off("message", this.#onReply).off("error", this.#fail));
  }

  #send(name: Name, args: readonly unknown[]): Promise<unknown> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const id = this.newId();
    const answer = Promise.withResolvers<unknown>();
    this.#worker.postMessage({ id, name, args, dir: this.dir, stop: this.#stop } satisfies WorkerCall);
    this.#waiting.set(id, answer);
    return answer.promise;
  }

  readonly #onReply = (answer: WorkerReply): void => {
    const waiting = this.#waiting.get(answer.id);
    this.#waiting.delete(answer.id);
    if (answer.kind === "done") waiting?.resolve(answer.value);
    else waiting?.reject(fromErrorData(answer));
  };

  readonly #fail = (cause: unknown): void => {
    this.#failure = causedBy(cause, "Internal", "the file copy thread exited");
    for (const waiting of this.#waiting.values()) waiting.reject(this.#failure);
  };
}
