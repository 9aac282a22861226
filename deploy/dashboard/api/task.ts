// The views of the task page.

import type { Status, Stream, TaskRow, View } from "./common.ts";
import type { LogEntry, LogStreams, LogViews } from "./logs.ts";
import type { TerminalStreams } from "./terminal.ts";

export interface HealthSettings {
  /** Empty if it is the image's. */
  readonly command: string;
  /** Such as "every 30s, timeout 5s". */
  readonly timing: string;
}

export interface HealthResult {
  readonly atMs: number;
  readonly durationMs: number;
  readonly status: Status;
  readonly output: string;
}

export interface TaskDetails extends TaskRow {
  /** "running" includes a container that is not yet healthy. */
  readonly phase: "waiting" | "running" | "exited";
  readonly acceptsExec: boolean;
  /** The step that a task has reached before it runs. */
  readonly message: string;
  readonly desiredState: string;
  /** Empty outside a stack. */
  readonly stack: string;
  readonly command: string;
  readonly containerId: string;
  readonly addresses: readonly { readonly network: string; readonly address: string }[];
  readonly ports: readonly string[];
  readonly createdAtMs: number;
  /** Such as "exit 3". Empty if the container has not exited. */
  readonly exit: string;
  readonly restarts: number;
  /** Null without a health check. */
  readonly health: Status | null;
  /** As the service specifies it. */
  readonly healthCheck: HealthSettings | null;
  /** The nearest tasks of the same slot, including this one, newest first. */
  readonly slotTasks: readonly TaskRow[];
  readonly slotTaskCount: number;
}

export interface TaskCapsule {
  readonly name: string;
  readonly service: string;
  readonly node: string;
  readonly image: string;
  readonly isFailure: boolean;
  /** Why the task exited, as a sentence. */
  readonly summary: string;
  readonly error: string;
  readonly startedAtMs: number;
  readonly exitedAtMs: number;
  readonly results: readonly HealthResult[];
  readonly log: readonly LogEntry[];
  readonly omittedLines: number;
}

export interface TaskHealth {
  readonly check: HealthSettings | null;
  /** Newest first. */
  readonly results: readonly HealthResult[];
}

export interface NodeReport<T> {
  /** Null if no node reported the task. */
  readonly found: T | null;
  readonly warnings: readonly string[];
}

interface Ref {
  readonly id: string;
}

export interface TaskViews extends LogViews {
  /** Null if the store has no such task. Its capsule may still exist. */
  readonly task: View<Ref, TaskDetails | null>;
  readonly taskUsage: View<Ref, { readonly cpus: number; readonly bytes: number; readonly limitBytes: number } | null>;
}

/** Reports from nodes are streams, because a view would repeat a denied call, and each denial is audited. */
export interface TaskStreams extends LogStreams, TerminalStreams {
  readonly taskHealth: Stream<Ref, NodeReport<TaskHealth>>;
  readonly taskCapsule: Stream<Ref, NodeReport<TaskCapsule>>;
}
