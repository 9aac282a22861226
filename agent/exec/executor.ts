// The interface through which the agent runs tasks, modeled on SwarmKit's agent/exec. The container executor implements
// it, and tests use a fake. A Controller performs one step at a time, and step.ts chooses the step.

import type { ContainerStatus, FileVersion, NodeDescription, TaskState } from "../../proto/gen/objects.ts";
import type { ClosedPorts } from "../../proto/gen/route-specs.ts";
import type { PortConfig } from "../../proto/gen/specs.ts";
import type { Capsule, CapsulesOpen, StreamFrame, StreamOpen } from "../../proto/gen/streams.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import type { ReportProgress } from "../../proto/model/task/status.ts";

/** Fetches a task's secrets and configs from the leader. */
export type ReadTaskFiles = (taskId: string, signal: AbortSignal) => AsyncIterable<FileVersion>;

/** Receives the routed ports that are closed, or undefined if none is. Reports can repeat. */
export type ReportPorts = (closed: ClosedPorts | undefined) => void;

/** Receives why a starting container is not healthy yet. */
export type ReportSlowStart = (error: string) => void;

export interface Executor {
  /** Describes this node's platform and resources. */
  describe(): Promise<NodeDescription>;
  /** A cheap way to get just this field of the description. */
  readonly isDiskNearlyFull?: (() => Promise<boolean>) | undefined;
  /**
   * Returns a task's controller, bound to its container if one exists in any state. The same call therefore serves new
   * and adopted tasks. It never starts anything.
   */
  controller(task: NormalizedTask, signal: AbortSignal): Promise<Controller>;
  /** Removes the containers, networks and directories of tasks that are not in `known`. */
  sweep(known: ReadonlySet<string>, signal: AbortSignal): Promise<void>;
  /** Yields the capsules of tasks that ended on this node, newest first. Absent if capsules are not stored. */
  capsules?(wanted: CapsulesOpen): AsyncIterable<Capsule>;
  /**
   * Called for each manager connection, and with undefined when it closes. If absent, tasks get no secrets or configs.
   */
  connect?(read: ReadTaskFiles | undefined): void;
}

export interface Controller {
  /** Accepts a newer version of the same task. Only `desired_state` may differ. */
  update(task: NormalizedTask): void;
  /**
   * Gets the image and creates the container, unless it uses a block device volume, in which case `start` creates it.
   * Rejects with AlreadyExists if it was already created. Any other SwarmError rejects the task. `report` receives
   * progress for the task's status message, at any rate.
   */
  prepare(signal: AbortSignal, report?: ReportProgress): Promise<void>;
  /**
   * Starts the container. Resolves when it has exited, or is running, healthy and accepting connections on its routed
   * ports. Rejects with AlreadyExists if it is already running.
   */
  start(signal: AbortSignal, report?: ReportPorts, onSlow?: ReportSlowStart): Promise<void>;
  /**
   * Resolves when the container has exited. Rejects with Unavailable if it was lost. If it becomes unhealthy, stops it
   * and then rejects.
   */
  wait(signal: AbortSignal, report?: ReportPorts): Promise<void>;
  /** Sends the stop signal, and SIGKILL after the grace period. Resolves when the container has exited. */
  shutdown(signal: AbortSignal): Promise<void>;
  /** Removes what `prepare` created. Idempotent, and allowed if the container has exited or never started. */
  remove(signal: AbortSignal, lastState?: TaskState): Promise<void>;
  /** The last known status, including the exit code and signal after an exit. */
  status(): { readonly container: ContainerStatus | undefined; readonly ports: readonly PortConfig[] };
  /** The process limit, if the container has hit it. `wait` then calls its `report`. */
  reachedPidsLimit?(): number | undefined;
  /** Serves one exec, logs or attach stream. The last output frame is `exit` or `error`. */
  stream(open: StreamOpen, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncIterable<StreamFrame>;
  /** Releases the controller. A running container keeps running. */
  close(): void;
}
