// Streams the logs of a service or of individual tasks: one stream per task, merged by time. A node that fails causes a
// warning and never fails the call. With `follow`, lines are sent as they arrive, new tasks are added, and broken
// streams resume where they stopped. For the redis log driver, Redis supplies the lines that nodes lack.

import { abortable, childSignal, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { MergedStream } from "../../../proto/base/merge.ts";
import { type DeferredStream, mergeByTime } from "../../../proto/base/merge-by-time.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { LogsMessage, LogsRequest, TaskLogLine } from "../../../proto/gen/control.ts";
import type { StreamFrame, StreamOpen } from "../../../proto/gen/streams.ts";
import { type RecordSink, NO_REDIS } from "../../../proto/model/redis/sink.ts";
import { hourOf } from "../../../proto/model/redis/logs.ts";
import { isDown, nodeName, nodeNameOf } from "../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { isOnDownNode } from "../../persistence/store/lookups.ts";
import type { Store } from "../../persistence/store/store.ts";
import { RedisLogs, type ListedTask } from "./redis/logs.ts";
import { JoinedLog, type Lines, type LogsFrom } from "./redis/task-log.ts";
import { emptyInput, type TaskStreams } from "../../mechanisms/calls/query-nodes.ts";
import { committedChanges } from "../../mechanisms/calls/changes.ts";
import { searchLogs } from "./log-search.ts";
import { type LogAccess, type LogSelection, hasLogs, logsToRedis, selectLogTasks } from "./log-selection.ts";

/** Maximum streams read and merged at once when not following. */
const STREAMS_MAX = 256;
/** Timeout for a node's next batch when not following. */
const RESPONSE_TIMEOUT_MS = 5_000;
/** Delay between attempts to resume a broken stream. */
const RETRY_DELAY_MS = 1_000;

export interface LogsDeps {
  readonly store: Store;
  readonly streams: TaskStreams;
  readonly clock: Clock;
  readonly redis?: RecordSink | undefined;
  readonly logAccess?: LogAccess | undefined;
}

type Reading = LogsFrom & { readonly follow: boolean };

/** Ends when every log has been read or, when following a service, when the service is removed. */
export async function* logs(
  deps: LogsDeps,
  request: LogsRequest,
  { signal }: CallContext,
): AsyncGenerator<LogsMessage, void, undefined> {
  using stop = childSignal(signal);
  const archived = new RedisLogs(deps.redis ?? NO_REDIS, request, stop.signal, deps.logAccess?.allowsListed);
  const reader = new TaskLogs({ ...deps, request, signal: stop.signal }, archived);
  try {
    const wanted = await selectLogTasks(deps, request, archived);
    if (request.search !== undefined) {
      yield* searchLogs(deps, { request, selection: wanted }, stop.signal);
      return;
    }
    // When following, only logs joined with Redis are sorted. All other lines are sent as they arrive.
    yield* reader.inOrder(
      wanted.now().filter((task) => !request.follow || logsToRedis(task)),
      wanted.listed ?? [],
    );
    if (!request.follow) return;
    const merge = new MergedStream<LogsMessage>();
    merge.add(reader.follow(wanted, merge));
    merge.seal();
    yield* merge;
  } catch (error) {
    // A NotFound may be caused by an unreachable Redis, so send the warnings first.
    yield* archived.notes;
    throw error;
  } finally {
    stop.abort(new SwarmError("Cancelled", "the log reader disconnected"));
  }
}

/** Tracks the position in a log, so that reading can resume after the last line. */
class LogCursor {
  #lastUs = -1;
  /** Lines seen with the timestamp `#lastUs`. */
  #atLast = 0;
  /** How many of those lines will be sent again after resuming. */
  #again = 0;
  readonly #first: LogsFrom;

  constructor(first: LogsFrom) {
    this.#first = first;
  }

  from(): LogsFrom {
    this.#again = this.#atLast;
    return this.#lastUs < 0 ? this.#first : { tail: undefined, sinceMs: Math.floor(this.#lastUs / 1_000) };
  }

  fresh(lines: readonly TaskLogLine[]): readonly TaskLogLine[] {
    return lines.filter(({ line }) => {
      const atUs = line?.atUs ?? 0;
      if (this.#again > 0) {
        if (atUs < this.#lastUs) return false;
        this.#again = atUs === this.#lastUs ? this.#again - 1 : 0;
        if (atUs === this.#lastUs) return false;
      }
      this.#atLast = atUs === this.#lastUs ? this.#atLast + 1 : 1;
      this.#lastUs = atUs;
      return true;
    });
  }
}

class TaskLogs {
  readonly #deps: LogsDeps;
  readonly #request: LogsRequest;
  readonly #signal: AbortSignal;
  /** Nodes already reported as down. */
  readonly #down = new Set<string>();
  /** Names of the nodes whose logs are incomplete. */
  readonly #silent = new Set<string>();
  readonly #archived: RedisLogs;
  /** Keyed by task ID. */
  readonly #joined = new Map<string, JoinedLog>();

  constructor(
    options: LogsDeps & { readonly request: LogsRequest; readonly signal: AbortSignal },
    archived: RedisLogs,
  ) {
    this.#archived = archived;
    this.#deps = options;
    this.#request = options.request;
    this.#signal = options.signal;
  }

  /** Yields lines sorted by time, within the limit on concurrent streams, then a warning about missing nodes. */
  async *inOrder(
    tasks: readonly NormalizedTask[],
    listed: readonly ListedTask[],
  ): AsyncGenerator<LogsMessage, void, undefined> {
    const oldest = [...tasks].sort((a, b) => a.meta.createdAtMs - b.meta.createdAtMs);
    const { notes } = this.#archived;
    const ids = new Set(tasks.map(({ id }) => id));
    const forgotten = listed.filter(({ id }) => !ids.has(id)).map((task) => this.#fromRedis(task));
    while (oldest.length + forgotten.length + notes.length > 0) {
      const sources = oldest.splice(0, STREAMS_MAX).map((task) => {
        const queryNode = (): Lines => this.#linesOf(task, notes);
        return logsToRedis(task) ? this.#join(task, this.#request.tail, listed).whole(queryNode) : queryNode();
      });
      for await (const lines of mergeByTime(sources, ({ line }) => line?.atUs ?? 0, forgotten.splice(0))) {
        yield* notes.splice(0);
        yield { lines, warning: "" };
      }
      yield* notes.splice(0);
    }
    if (this.#silent.size > 0 && !this.#request.follow)
      yield warning(`nodes that did not respond: ${[...this.#silent].sort().join(", ")}`);
  }

  #fromRedis(task: ListedTask): DeferredStream<TaskLogLine> {
    const { sinceMs, tail } = this.#request;
    const log = new JoinedLog(this.#archived, task, { tail, sinceMs: Math.max(sinceMs, hourOf(task.firstAtMs)) });
    this.#joined.set(task.id, log);
    return { at: task.firstAtMs * 1_000, source: log.rest() };
  }

  #join(task: NormalizedTask, tail: number | undefined, listed: readonly ListedTask[] = []): JoinedLog {
    const { sinceMs } = this.#request;
    const node = this.#deps.store.view().nodes.get(task.nodeId);
    const name = node === undefined ? listed.find(({ nodeId }) => nodeId === task.nodeId)?.nodeName : nodeName(node);
    const log =
      this.#joined.get(task.id) ??
      new JoinedLog(this.#archived, { ...task, nodeName: name ?? task.nodeId }, { sinceMs, tail });
    this.#joined.set(task.id, log);
    return log;
  }

  /** Yields only lines and appends warnings and attributes to `notes`. Ends early if the node times out. */
  async *#linesOf(task: NormalizedTask, notes: LogsMessage[]): Lines {
    const { clock } = this.#deps;
    const messages = this.#read(task, { tail: this.#request.tail, sinceMs: this.#request.sinceMs, follow: false });
    try {
      for (;;) {
        const what = "the next lines";
        const next = await withDeadline({ clock, ms: RESPONSE_TIMEOUT_MS, what, parent: this.#signal }, (soon) =>
          abortable(messages.next(), soon),
        );
        if (next.done === true) return;
        if (next.value.warning !== "" || next.value.attributes !== undefined) notes.push(next.value);
        if (next.value.lines.length > 0) yield next.value.lines;
      }
    } catch (error) {
      this.#signal.throwIfAborted();
      if (!isSwarmError(error, "DeadlineExceeded")) throw error;
      notes.push(this.#incomplete(task, error));
    } finally {
      void messages.return().catch(() => undefined);
    }
  }

  /** Adds each task's log to `merge` once the task has started. Yields nothing itself. */
  async *follow(wanted: LogSelection, merge: MergedStream<LogsMessage>): AsyncGenerator<LogsMessage, void, undefined> {
    const known = new Set<string>();
    const add = (task: NormalizedTask, tail: number | undefined): void => {
      if (known.has(task.id) || !hasLogs(task)) return;
      known.add(task.id);
      merge.add(this.#readOn(task, tail));
    };
    const changes = committedChanges(this.#deps.store, this.#signal);
    for (const task of wanted.now()) add(task, this.#request.tail);
    if (wanted.isOver()) return;
    for await (const batch of changes) {
      for (const { kind, object } of batch.events)
        if (kind === "task" && wanted.includes(object)) add(object, undefined);
      if (wanted.isOver()) return;
    }
    yield* [];
  }

  /** Follows the task's log to its end, resuming after interruptions. */
  async *#readOn(task: NormalizedTask, tail: number | undefined): AsyncGenerator<LogsMessage, void, undefined> {
    const seen = logsToRedis(task) ? this.#join(task, tail) : new LogCursor({ tail, sinceMs: this.#request.sinceMs });
    // An interruption is reported once, until lines arrive again.
    for (let isReported = this.#down.has(task.nodeId); ;) {
      let isBroken = isOnDownNode(this.#deps.store.view(), task);
      for await (const message of this.#read(task, { ...seen.from(), follow: true })) {
        if (message.attributes !== undefined) yield message;
        const lines = seen.fresh(message.lines);
        if (message.warning === "" && lines.length === 0) continue;
        if (lines.length > 0 || !isReported) yield { ...message, lines };
        isReported = message.warning !== "";
        isBroken ||= isReported;
      }
      if (isBroken && seen instanceof JoinedLog) {
        for await (const lines of seen.rest()) yield { lines, warning: "" };
        yield* this.#archived.notes.splice(0);
      }
      const { store, clock } = this.#deps;
      const now = store.view().tasks.get(task.id);
      if (!isBroken || now === undefined || store.view().nodes.get(task.nodeId) === undefined) return;
      await clock.sleep(RETRY_DELAY_MS, this.#signal);
      this.#down.delete(task.nodeId);
    }
  }

  #incomplete(task: NormalizedTask, error: unknown): LogsMessage {
    const name = nodeNameOf(this.#deps.store.view().nodes, task.nodeId);
    this.#silent.add(name);
    return warning(`logs of task ${taskName(task)} on node ${name} are incomplete: ${errorText(error)}`);
  }

  async *#read(task: NormalizedTask, from: Reading): AsyncGenerator<LogsMessage, void, undefined> {
    const isKept = logsToRedis(task) && this.#archived.answers;
    const node = this.#deps.store.view().nodes.get(task.nodeId);
    if (node === undefined) {
      if (!isKept)
        yield warning(`logs of task ${taskName(task)} are unavailable: its node was removed from the cluster`);
      return;
    }
    if (isDown(node)) {
      const reported = this.#down.has(node.id);
      this.#down.add(node.id);
      if (!isKept) this.#silent.add(nodeName(node));
      const outcome = isKept ? "are shown only if they reached Redis" : "are missing";
      if (!reported) yield warning(`node ${nodeName(node)} is down: the logs of its tasks ${outcome}`);
      return;
    }
    const target = { nodeId: node.id, nodeName: nodeName(node) };
    const input = emptyInput();
    try {
      const frames = this.#deps.streams.connect(target, { open: this.#open(task, from), input }, this.#signal);
      for await (const frame of frames) {
        const attributes = frame.frame?.$case === "logs" ? frame.frame.value.attributes : undefined;
        if (attributes !== undefined) yield { lines: [], warning: "", attributes: { ...attributes, taskId: task.id } };
        const message = messageOf(frame, { task, nodeName: target.nodeName });
        if (message !== undefined) yield message;
      }
    } catch (error) {
      this.#signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      yield this.#incomplete(task, error);
    }
  }

  #open(task: NormalizedTask, { follow, sinceMs, tail }: Reading): StreamOpen {
    const { stdout, stderr } = this.#request;
    return { taskId: task.id, kind: { $case: "logs", value: { follow, tail, sinceMs, stdout, stderr } } };
  }
}

function messageOf(
  { frame }: StreamFrame,
  { task, nodeName }: { readonly task: NormalizedTask; readonly nodeName: string },
): LogsMessage | undefined {
  switch (frame?.$case) {
    case "logs":
      return {
        lines: frame.value.lines.map((line) => ({ taskId: task.id, nodeId: task.nodeId, line })),
        warning: "",
      };
    case "dropped":
      return warning(`${frame.value.lines} lines of task ${taskName(task)} on node ${nodeName} were dropped`);
    case "error":
      return warning(`logs of task ${taskName(task)} on node ${nodeName}: ${frame.value.message}`);
    default:
      return undefined;
  }
}

function warning(text: string): LogsMessage {
  return { lines: [], warning: asWarning("records-missing", text) };
}
