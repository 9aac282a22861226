// Connects a client's stream (exec, attach, logs) to the stream that the task's agent opens for it. The broker
// announces the stream and waits for the agent. Each end then pulls from the other, so the slower one sets the pace and
// nothing is buffered. Frames are opaque, except that the broker recognizes the last one.

import { abortable, childSignal } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, exhausted, invalid, notFound, unavailable } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { StreamRequest } from "../../../proto/gen/dispatcher.ts";
import type { StreamFrame, StreamOpen } from "../../../proto/gen/streams.ts";
import { newId } from "../../../proto/model/ids.ts";

/** Timeout for the agent to open a stream, and then for its first frame. */
const OPEN_MS_MAX = 10_000;
/** Limit on pending and open streams per node. It is below the agent's own limit. */
const NODE_STREAMS_MAX = 200;

export interface StreamTarget {
  readonly nodeId: string;
  /** Used in error messages. */
  readonly nodeName: string;
}

interface BrokeredStream {
  readonly request: StreamRequest;
  readonly target: StreamTarget;
  /** Frames from the client. */
  readonly input: AsyncIterable<StreamFrame>;
  /** Resolves to the agent's frames once it has opened the stream. */
  readonly opened: PromiseWithResolvers<AsyncIterator<StreamFrame>>;
  /** Aborts when either side ends. The reason says which side and why. */
  readonly over: AbortController;
  accepted: boolean;
}

export class StreamBroker {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #streams = new Map<string, BrokeredStream>();
  /** By node id. Called when the node's announced streams change. */
  readonly #listeners = new Map<string, Set<() => void>>();

  constructor(options: { readonly clock: Clock; readonly random: Random }) {
    this.#clock = options.clock;
    this.#random = options.random;
  }

  /** Returns the streams that the node's agent has not opened yet. */
  announced(nodeId: string): readonly StreamRequest[] {
    return this.#of(nodeId)
      .filter((stream) => !stream.accepted)
      .map((stream) => stream.request);
  }

  /** Calls `listener` when a stream is announced. Returns a function that unsubscribes. */
  listen(nodeId: string, listener: () => void): () => void {
    const listeners = this.#listeners.getOrInsert(nodeId, new Set()).add(listener);
    return () => {
      listeners.delete(listener);
      if (listeners.size === 0 && this.#listeners.get(nodeId) === listeners) this.#listeners.delete(nodeId);
    };
  }

  /**
   * Opens a stream to the node, sends it `input`, and yields its frames up to the last one (exit or error). Leaving the
   * loop closes the agent's side. Throws Unavailable if the agent does not open the stream in time or disconnects
   * early, and ResourceExhausted if the node has too many streams.
   */
  async *connect(
    target: StreamTarget,
    request: { readonly open: StreamOpen; readonly input: AsyncIterable<StreamFrame> },
    signal: AbortSignal,
  ): AsyncGenerator<StreamFrame, void, undefined> {
    const stream = this.#announce(target, request);
    using child = childSignal(signal);
    const giveUp = (): void => child.abort(stream.over.signal.reason);
    stream.over.signal.addEventListener("abort", giveUp, { once: true });
    const cancel = this.#clock.after(OPEN_MS_MAX, () => stream.over.abort(openTimeoutError(target)));
    try {
      const frames = await abortable(stream.opened.promise, child.signal);
      cancel();
      for (;;) {
        const frame = await abortable(pull(frames, target), child.signal);
        yield frame;
        if (isLast(frame)) return;
      }
    } finally {
      cancel();
      this.#streams.delete(stream.request.streamId);
      stream.over.abort(new SwarmError("Cancelled", "the client disconnected"));
    }
  }

  /** The agent's side (Dispatcher.Stream). Its first frame must accept a stream that was announced to this node. */
  async *accept(
    nodeId: string,
    frames: AsyncIterable<StreamFrame>,
    signal: AbortSignal,
  ): AsyncGenerator<StreamFrame, void, undefined> {
    const iterator = frames[Symbol.asyncIterator]();
    const stream = this.#claim(nodeId, await this.#firstFrame(iterator, signal));
    using child = childSignal(signal);
    stream.over.signal.addEventListener("abort", () => child.abort(stream.over.signal.reason), { once: true });
    stream.opened.resolve(iterator);
    const input = stream.input[Symbol.asyncIterator]();
    try {
      for (;;) {
        const next = await abortable(input.next(), child.signal);
        if (next.done === true) break;
        yield next.value;
      }
      // The client's input has ended. The agent continues until its own last frame.
      await abortable(new Promise<never>(() => undefined), child.signal);
    } catch (error) {
      // The client disconnected or received the last frame. Both are a normal end.
      if (stream.over.signal.aborted) return;
      // The client's input was rejected, so the client gets the error.
      if (!signal.aborted) stream.over.abort(error);
      throw error;
    } finally {
      stream.over.abort(disconnectedError(stream.target));
    }
  }

  #announce(
    target: StreamTarget,
    { open, input }: { readonly open: StreamOpen; readonly input: AsyncIterable<StreamFrame> },
  ): BrokeredStream {
    if (this.#of(target.nodeId).length >= NODE_STREAMS_MAX) {
      throw exhausted(`node ${target.nodeName} already has ${NODE_STREAMS_MAX} open streams; close some and try again`);
    }
    const request: StreamRequest = { streamId: newId(this.#random), open };
    const opened = Promise.withResolvers<AsyncIterator<StreamFrame>>();
    const stream = { request, target, input, opened, over: new AbortController(), accepted: false };
    this.#streams.set(request.streamId, stream);
    for (const listener of this.#listeners.get(target.nodeId) ?? []) listener();
    return stream;
  }

  async #firstFrame(frames: AsyncIterator<StreamFrame>, signal: AbortSignal): Promise<string> {
    using child = childSignal(signal);
    const cancel = this.#clock.after(OPEN_MS_MAX, () =>
      child.abort(new SwarmError("DeadlineExceeded", "timed out waiting for the stream's first frame")),
    );
    try {
      const first = await abortable(frames.next(), child.signal);
      if (first.done === true || first.value.frame?.$case !== "accept")
        throw invalid("the first frame of a stream must accept it");
      return first.value.frame.value;
    } finally {
      cancel();
    }
  }

  #claim(nodeId: string, streamId: string): BrokeredStream {
    const stream = this.#streams.get(streamId);
    if (stream === undefined || stream.accepted || stream.over.signal.aborted)
      throw notFound("no client is waiting for this stream");
    if (stream.target.nodeId !== nodeId)
      throw new SwarmError("PermissionDenied", "this stream was announced to another node");
    stream.accepted = true;
    return stream;
  }

  #of(nodeId: string): BrokeredStream[] {
    return [...this.#streams.values()].filter((stream) => stream.target.nodeId === nodeId);
  }
}

/** Returns the agent's next frame. If the stream ends or fails before its last frame, the agent has disconnected. */
async function pull(frames: AsyncIterator<StreamFrame>, target: StreamTarget): Promise<StreamFrame> {
  const next = await frames.next().catch((cause: unknown) => {
    throw disconnectedError(target, cause);
  });
  if (next.done === true) throw disconnectedError(target);
  return next.value;
}

function isLast({ frame }: StreamFrame): boolean {
  return frame?.$case === "exit" || frame?.$case === "error";
}

function openTimeoutError({ nodeName }: StreamTarget): SwarmError {
  return unavailable(
    `node ${nodeName} did not open the stream within ${OPEN_MS_MAX / 1000} s: it may be down or unreachable; see tsswarm node ls`,
  );
}

function disconnectedError({ nodeName }: StreamTarget, cause?: unknown): SwarmError {
  return new SwarmError(
    "Unavailable",
    `node ${nodeName} disconnected before the stream ended; try again when it is back`,
    cause === undefined ? {} : { cause },
  );
}
