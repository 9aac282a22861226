// Serves exec, logs and attach for remote clients. A manager requests a stream over the session, and this file opens it
// to the manager and connects it to the task's controller.

import { AssertionError } from "../proto/base/assert.ts";
import { childSignal } from "../proto/base/abort.ts";
import { SwarmError, errorText, exhausted, invalid, isSwarmError } from "../proto/base/errors.ts";
import { Group } from "../proto/base/task-group.ts";
import type { Logger } from "../proto/base/log.ts";
import { Queue } from "../proto/base/queue.ts";
import type { DispatcherService, StreamRequest } from "../proto/gen/dispatcher.ts";
import type { StreamFrame } from "../proto/gen/streams.ts";
import type { Client } from "../proto/rpc/methods.ts";
import type { TaskSupervisor } from "./task-supervisor.ts";

/** Limit on concurrent streams. Further ones are rejected with an error. */
const STREAMS_MAX = 256;
/** Limit on concurrent rejections. Further requests are ignored, and time out on the manager. */
const REJECTIONS_MAX = 64;
/** Input frames buffered for the task. */
const INPUT_FRAMES_MAX = 16;
/** Stream IDs to remember, so that a duplicate request is served only once. */
const SEEN_MAX = 4_096;

/** The streams on one manager connection. */
export class Streams {
  readonly #client: Client<typeof DispatcherService>;
  readonly #worker: Pick<TaskSupervisor, "stream">;
  readonly #logger: Logger;
  readonly #group: Group;
  readonly #seen = new Set<string>();

  constructor(options: {
    readonly client: Client<typeof DispatcherService>;
    readonly worker: Pick<TaskSupervisor, "stream">;
    readonly logger: Logger;
    readonly signal: AbortSignal;
  }) {
    this.#client = options.client;
    this.#worker = options.worker;
    this.#logger = options.logger;
    this.#group = new Group(options.signal);
  }

  /** Aborts when the streams stop, including after a failed assertion in one of them. */
  get signal(): AbortSignal {
    return this.#group.signal;
  }

  /** Opens the requested stream, unless the request is a duplicate. */
  open(request: StreamRequest): void {
    if (this.#seen.has(request.streamId)) return;
    this.#seen.add(request.streamId);
    for (const id of this.#seen) if (this.#seen.size > SEEN_MAX) this.#seen.delete(id);
    if (this.#group.size >= STREAMS_MAX + REJECTIONS_MAX) {
      this.#logger.warn("too many concurrent streams; ignoring a request", { stream: request.streamId });
      return;
    }
    const refused = this.#group.size >= STREAMS_MAX;
    this.#group.spawn((signal) => this.#serve(request, { refused, signal }));
  }

  /** Closes all streams. */
  async close(): Promise<void> {
    this.#group.stop();
    await this.#group.join();
  }

  async #serve(
    request: StreamRequest,
    options: { readonly refused: boolean; readonly signal: AbortSignal },
  ): Promise<void> {
    const child = childSignal(options.signal);
    const input = new Queue<StreamFrame>(INPUT_FRAMES_MAX);
    const output = this.#output(request, { input, refused: options.refused, signal: child.signal });
    try {
      for await (const frame of this.#client.stream(output, { signal: child.signal })) {
        await input.put(frame, child.signal);
      }
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      this.#logger.debug("stream interrupted", { stream: request.streamId, error: errorText(error) });
    } finally {
      // The manager's side has closed, so further output would go unread.
      child.abort(new SwarmError("Cancelled", "the remote end closed the stream"));
      child.release();
      input.end();
    }
  }

  async *#output(
    request: StreamRequest,
    options: { readonly input: Queue<StreamFrame>; readonly refused: boolean; readonly signal: AbortSignal },
  ): AsyncGenerator<StreamFrame, void, undefined> {
    yield { frame: { $case: "accept", value: request.streamId } };
    try {
      if (options.refused) {
        throw exhausted(`this node is already serving ${STREAMS_MAX} streams; try again later`);
      }
      if (request.open === undefined) throw invalid("the stream request does not specify a task");
      yield* this.#worker.stream(request.open, options.input, options.signal);
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      const code = isSwarmError(error) ? error.code : "Internal";
      yield { frame: { $case: "error", value: { code, message: errorText(error) } } };
    } finally {
      // Unread input must not block the loop that receives it.
      options.input.end();
    }
  }
}
