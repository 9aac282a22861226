// A fake manager for agent tests. It serves the dispatcher's RPCs in process, from queues that the test fills.

import { abortable } from "../../../proto/base/abort.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { Queue } from "../../../proto/base/queue.ts";
import {
  AssignmentChange_Action,
  AssignmentsMessage_Type,
  type AssignmentsMessage,
  type DispatcherService,
  SessionMessage,
  type SessionRequest,
  type TaskStatusUpdate,
} from "../../../proto/gen/dispatcher.ts";
import type { StreamFrame } from "../../../proto/gen/streams.ts";
import { Task } from "../../../proto/gen/objects.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import type { Client } from "../../../proto/rpc/methods.ts";

export class FakeManager {
  readonly sessions: SessionRequest[] = [];
  readonly beats: string[] = [];
  /** The status batches received. */
  readonly batches: (readonly TaskStatusUpdate[])[] = [];
  /** Frames that agents sent, by stream id. */
  readonly frames: Map<string, StreamFrame[]> = new Map();
  /** Frames that the manager sends on a stream. */
  readonly input: Queue<StreamFrame> = new Queue(100);
  /** Every call fails with this while it is set. */
  down: SwarmError | undefined;
  /** While set, only status updates fail. */
  refuseStatuses: SwarmError | undefined;
  /** If set, sessions are redirected to this leader (host:port) with this list of managers. */
  redirect: { readonly leaderAddr: string; readonly managers: readonly string[] } | undefined;
  periodMs = 5_000;
  isFallbackRouter: boolean | undefined;
  #messages = new Queue<SessionMessage>(100);
  #assignments = new Queue<AssignmentsMessage>(100);
  #sequence = 0;

  /** The latest status of each task, as a store would hold it. */
  get statuses(): Map<string, TaskStatusUpdate["status"]> {
    return new Map(this.batches.flat().map((update) => [update.taskId, update.status]));
  }

  say(message: Partial<SessionMessage>): void {
    void this.#messages.put(SessionMessage.create({ sessionId: "s1", ...message }), new AbortController().signal);
  }

  assignAll(...tasks: readonly NormalizedTask[]): void {
    this.#assign(AssignmentsMessage_Type.COMPLETE, { updated: tasks });
  }

  assign(change: {
    readonly updated?: readonly NormalizedTask[];
    readonly removed?: readonly string[];
    readonly skip?: boolean;
  }): void {
    if (change.skip === true) this.#sequence += 1;
    this.#assign(AssignmentsMessage_Type.INCREMENTAL, change);
  }

  /** Fails all open calls, as if the manager died. `down` controls later calls. */
  drop(): void {
    const failure = { error: new SwarmError("Unavailable", "the connection was lost") };
    this.#messages.end(failure);
    this.#assignments.end(failure);
    this.dropUnnoticed();
  }

  /** Leaves the open calls hanging, as if the host lost power. Later calls work. */
  dropUnnoticed(): void {
    this.#messages = new Queue(100);
    this.#assignments = new Queue(100);
    this.#sequence = 0;
  }

  /** Each ends a pending call of `nextLeader` with the given address. */
  electionWaiters: readonly ((leaderAddr: string) => void)[] = [];

  nextLeader(signal: AbortSignal): Promise<string> {
    const { promise, resolve } = Promise.withResolvers<string>();
    this.electionWaiters = [...this.electionWaiters, resolve];
    return abortable(promise, signal).finally(() => {
      this.electionWaiters = this.electionWaiters.filter((each) => each !== resolve);
    });
  }

  /** Called when the node announces that it is leaving. */
  onFarewell: () => void = () => undefined;
  /** The number of leave notifications received. */
  farewells = 0;

  readonly client: Client<typeof DispatcherService> = {
    session: (request, { signal }) => {
      this.sessions.push(request);
      this.say(this.redirect === undefined ? {} : { sessionId: "", ...this.redirect });
      return this.#serve(this.#messages, signal);
    },
    heartbeat: ({ sessionId }) => {
      if (this.down !== undefined) return Promise.reject(this.down);
      this.beats.push(sessionId);
      return Promise.resolve({ periodMs: this.periodMs, isFallbackRouter: this.isFallbackRouter });
    },
    updateTaskStatus: ({ updates }) => {
      const failure = this.down ?? this.refuseStatuses;
      if (failure !== undefined) return Promise.reject(failure);
      this.batches.push(updates);
      return Promise.resolve({});
    },
    assignments: (_request, { signal }) => this.#serve(this.#assignments, signal),
    stream: (requests, { signal }) => this.#stream(requests, signal),
    taskFiles: async function* () {},
    reportVolumes: () => Promise.resolve({ stored: true }),
    reportTrash: () => Promise.resolve({ stored: true }),
    armVolumeLease: () => Promise.resolve({}),
    disarmVolumeLease: () => Promise.resolve({ replaced: false }),
    reportVolumeJobs: () => Promise.resolve({}),
    reportHost: () => Promise.resolve({}),
    reportHostPaths: () => Promise.resolve({ paths: [] }),
    neededVolumes: () => Promise.resolve({ names: [] }),
    leave: () => {
      this.onFarewell();
      if (this.down !== undefined) return Promise.reject(this.down);
      this.farewells += 1;
      return Promise.resolve({ warnings: [] });
    },
  };

  async *#serve<T>(queue: Queue<T>, signal: AbortSignal): AsyncGenerator<T, void, undefined> {
    if (this.down !== undefined) throw this.down;
    const cancel = (): void => queue.end({ error: new SwarmError("Cancelled", "the call was cancelled") });
    signal.addEventListener("abort", cancel, { once: true });
    try {
      yield* queue;
    } finally {
      signal.removeEventListener("abort", cancel);
      // A cancelled queue cannot be reused, so the next call gets a new one.
      if (Object.is(queue, this.#messages)) this.#messages = new Queue(100);
      if (Object.is(queue, this.#assignments)) this.#assignments = new Queue(100);
    }
  }

  async *#stream(
    requests: AsyncIterable<StreamFrame>,
    signal: AbortSignal,
  ): AsyncGenerator<StreamFrame, void, undefined> {
    const over = new Queue<StreamFrame>(1);
    void (async () => {
      let id = "";
      for await (const frame of requests) {
        if (frame.frame?.$case === "accept") id = frame.frame.value;
        this.frames.set(id, [...(this.frames.get(id) ?? []), frame]);
      }
      this.input.end();
      over.end();
    })();
    signal.addEventListener("abort", () => this.input.end(), { once: true });
    yield* this.input;
    yield* over;
  }

  #assign(
    type: AssignmentsMessage_Type,
    change: { readonly updated?: readonly NormalizedTask[]; readonly removed?: readonly string[] },
  ): void {
    const appliesTo = String(this.#sequence);
    this.#sequence += 1;
    const changes = [
      ...(change.updated ?? []).map((task) => ({
        action: AssignmentChange_Action.UPDATE,
        item: { $case: "task" as const, value: task },
      })),
      ...(change.removed ?? []).map((id) => ({
        action: AssignmentChange_Action.REMOVE,
        item: { $case: "task" as const, value: Task.create({ id }) },
      })),
    ];
    void this.#assignments.put(
      { type, appliesTo, resultsIn: String(this.#sequence), changes },
      new AbortController().signal,
    );
  }
}
