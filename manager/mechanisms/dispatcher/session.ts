// One node's registration: its id, its streams and their pending updates. A reopened stream replaces the previous one.

import { type ChildAbort, childSignal } from "../../../proto/base/abort.ts";
import { type SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { Notifier } from "../../../proto/base/notifier.ts";

/** A stream's signal aborts when the caller cancels, the session ends, or a new stream replaces it. */
export interface SessionStream {
  readonly signal: AbortSignal;
  /** Must be called when the stream ends. */
  release(): void;
}

export type StreamKind = "session" | "assignments" | "networks";

export class Session {
  readonly id: string;
  readonly nodeId: string;
  /** Notified when the session message may have changed. */
  readonly changed: Notifier = new Notifier();
  /** Notified when `dirty` grows. */
  readonly work: Notifier = new Notifier();
  /** Ids of tasks that may need to be sent to the agent. */
  readonly dirty: Set<string> = new Set();
  /** Whether the agent described its volume support. */
  runsVolumeJobs = false;
  /** Rises whenever the node's volume jobs may have changed. */
  volumeJobsVersion = 0;
  readonly #ended = new AbortController();
  readonly #streams = new Map<StreamKind, ChildAbort>();

  constructor(options: { readonly id: string; readonly nodeId: string }) {
    this.id = options.id;
    this.nodeId = options.nodeId;
  }

  /** Ends all streams. The agent receives the reason. */
  end(reason: SwarmError): void {
    this.#ended.abort(reason);
  }

  checkVolumeJobs(): void {
    this.volumeJobsVersion += 1;
    this.work.raise();
  }

  open(kind: StreamKind, caller: AbortSignal): SessionStream {
    this.#streams.get(kind)?.abort(preconditionError("the agent reopened this stream"));
    const stream = childSignal(caller);
    const end = (): void => stream.abort(this.#ended.signal.reason);
    if (this.#ended.signal.aborted) end();
    else this.#ended.signal.addEventListener("abort", end, { once: true });
    this.#streams.set(kind, stream);
    return {
      signal: stream.signal,
      release: () => {
        this.#ended.signal.removeEventListener("abort", end);
        stream.release();
        if (this.#streams.get(kind) === stream) this.#streams.delete(kind);
      },
    };
  }
}
