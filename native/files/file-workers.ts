// Runs the jobs of file-jobs.ts in a small pool of Workers that start on demand and stop when idle. A job has at most
// one step in flight, so a slow client holds one chunk and never a thread.

import { Worker } from "node:worker_threads";
import type { Clock } from "../../proto/base/clock.ts";
import { type ErrorData, SwarmError, fromErrorData } from "../../proto/base/errors.ts";
import { collectChunks } from "../tar/chunk-gc.ts";
import type { FileJobs } from "./file-jobs.ts";

const WORKERS_MAX = 4;
const IDLE_MS = 5_000;

type Name = keyof FileJobs;
type JobRequest<Job extends Name> = Parameters<FileJobs[Job]>[0];
type Yielded<Job extends Name> = ReturnType<FileJobs[Job]> extends Iterable<infer Value> ? Value : never;

export type Step = { readonly id: number } & (
  | { readonly kind: "begin"; readonly name: Name; readonly request: unknown }
  | { readonly kind: "next"; readonly input: Uint8Array | undefined }
  | { readonly kind: "end" }
);

export type StepReply =
  | { readonly kind: "done"; readonly result: IteratorResult<unknown> }
  | ({ readonly kind: "failed" } & ErrorData);

interface Thread {
  readonly worker: Worker;
  /** Replies arrive in request order. */
  readonly waiting: PromiseWithResolvers<IteratorResult<unknown>>[];
  jobs: number;
  cancelIdle?: () => void;
}

export class FileWorkers {
  readonly #clock: Clock;
  readonly #threads = new Set<Thread>();
  #ids = 0;

  constructor({ clock }: { readonly clock: Clock }) {
    this.#clock = clock;
  }

  /**
   * Runs a job, forwarding its values and the arguments of `next`. Its files are closed when the generator finishes.
   */
  async *run<Job extends Name>(
    name: Job,
    request: JobRequest<Job>,
  ): AsyncGenerator<Yielded<Job>, void, Uint8Array | undefined> {
    const id = this.#ids++;
    const thread = this.#choose();
    thread.cancelIdle?.();
    thread.jobs++;
    try {
      for (let step = await this.#send(thread, { id, kind: "begin", name, request }); step.done !== true;) {
        const input = yield step.value as Yielded<Job>;
        collectChunks(step.value instanceof Uint8Array ? step.value.length : (input?.length ?? 0));
        step = await this.#send(thread, { id, kind: "next", input });
      }
    } finally {
      await this.#send(thread, { id, kind: "end" }).finally(() => {
        if (--thread.jobs === 0 && this.#threads.has(thread))
          thread.cancelIdle = this.#clock.after(IDLE_MS, () => this.#end(thread));
      });
    }
  }

  #choose(): Thread {
    const [least] = [...this.#threads].sort(
      (one, other) => one.waiting.length - other.waiting.length || one.jobs - other.jobs,
    );
    return least !== undefined && (least.jobs === 0 || this.#threads.size === WORKERS_MAX) ? least : this.#start();
  }

  #send(thread: Thread, step: Step): Promise<IteratorResult<unknown>> {
    if (!this.#threads.has(thread)) return Promise.reject(ended());
    const answer = Promise.withResolvers<IteratorResult<unknown>>();
    thread.waiting.push(answer);
    thread.worker.postMessage(step);
    return answer.promise;
  }

  #start(): Thread {
    // In the bundle, the compiled Worker is next to the entry points.
    const file = import.meta.url.endsWith(".ts") ? "./files-worker.ts" : "./files-worker.js";
    const worker = new Worker(new URL(file, import.meta.url), { name: "files", execArgv: [] });
    const thread: Thread = { worker, waiting: [], jobs: 0 };
    worker.on("message", (answer: StepReply) => {
      const waiting = thread.waiting.shift();
      if (answer.kind === "done") waiting?.resolve(answer.result);
      else waiting?.reject(fromErrorData(answer));
    });
    worker.on("error", (error) => this.#end(thread, error));
    this.#threads.add(thread);
    return thread;
  }

  #end(thread: Thread, cause?: unknown): void {
    this.#threads.delete(thread);
    for (const waiting of thread.waiting.splice(0)) waiting.reject(ended(cause));
    void thread.worker.terminate();
  }
}

function ended(cause?: unknown): SwarmError {
  return new SwarmError("Internal", "the file worker thread exited", { cause });
}
