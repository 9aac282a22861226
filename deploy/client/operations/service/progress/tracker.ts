// Tracks a service and its tasks from watch events.

import { StoreChange_Action } from "../../../../../proto/gen/control.ts";
import type { UpdateStatus } from "../../../../../proto/gen/objects.ts";
import {
  type NormalizedService,
  type NormalizedTask,
  normalizeService,
  normalizeTask,
} from "../../../../../proto/model/objects.ts";
import { pendingCanary } from "../../../../../proto/model/routes/canary.ts";
import { DRAIN_CAUSE } from "../../../../../proto/model/service/move-plan.ts";
import { isRollback } from "../../../../../proto/model/service/update-plan.ts";
import { TaskState, isServing } from "../../../../../proto/model/task/state.ts";
import type { WatchUpdate } from "../../../follow.ts";

export interface ConvergeRequest {
  readonly serviceId: string;
  /** When the last update before this change started, or 0 if there was none. */
  readonly updateBeforeMs?: number;
  /** The user requested a rollback, so rolling back is not a failure. */
  readonly isRollback?: boolean;
  /** The change replaces no tasks, so an update that is paused is not its failure. */
  readonly ignoresPause?: boolean;
  /** When the change was stored, by the leader's clock. */
  readonly changedAtMs?: number;
  /** Replicas that the limit per node had no room for before the change either. */
  readonly surplus?: number;
  /** The change publishes a new port, so it fails if no node can. */
  readonly addsPort?: boolean;
  /** The run of a job that the change has forced. Without it, the wait is for the latest run of an unscheduled job. */
  readonly jobIteration?: number | undefined;
}

export class ServiceTracker {
  /** Undefined once it is removed. */
  service: NormalizedService | undefined;
  rolledBack: string | undefined;
  readonly #request: ConvergeRequest;
  readonly #tasks = new Map<string, NormalizedTask>();
  #canaryStartedAtMs: number | undefined;
  /** As of the last status that had a traffic canary. */
  #isCanaryPending = false;

  constructor(request: ConvergeRequest) {
    this.#request = request;
  }

  /** Leaves out what a drain cannot place while the slot's up-to-date task serves: no change has to wait for that. */
  get tasks(): readonly NormalizedTask[] {
    return [...this.#tasks.values()].filter(({ cause, replaces, status }) => {
      const old = cause === DRAIN_CAUSE && status.state < TaskState.ASSIGNED ? this.#tasks.get(replaces) : undefined;
      return old === undefined || !isServing(old) || old.specVersion !== this.service?.specVersion;
    });
  }

  get hadCanary(): boolean {
    return this.#canaryStartedAtMs !== undefined && this.service?.updateStatus?.startedAtMs === this.#canaryStartedAtMs;
  }

  /** Whether an update without a canary overtook a traffic canary, which therefore was never promoted. */
  get isCanarySuperseded(): boolean {
    const status = this.service?.updateStatus;
    return this.#isCanaryPending && status?.trafficCanary === undefined && !isRollback(status);
  }

  take({ changes, isSnapshot }: WatchUpdate): void {
    if (isSnapshot) {
      this.service = undefined;
      this.#tasks.clear();
    }
    for (const { action, object } of changes) {
      const gone = action === StoreChange_Action.REMOVE;
      if (object?.$case === "service") {
        this.service = gone || object.value.pendingDelete ? undefined : normalizeService(object.value);
        const { updateStatus: status } = object.value;
        this.#noteRollback(status);
        if (status?.trafficCanary !== undefined) this.#isCanaryPending = status.canary > 0;
        if (pendingCanary(status) !== undefined) this.#canaryStartedAtMs = status?.startedAtMs;
      } else if (object?.$case === "task") {
        if (gone) this.#tasks.delete(object.value.id);
        else this.#tasks.set(object.value.id, normalizeTask(object.value));
      }
    }
  }

  #noteRollback(status: UpdateStatus | undefined): void {
    const { isRollback: isMeant = false, updateBeforeMs = 0 } = this.#request;
    if (status === undefined || isMeant || !isRollback(status) || status.startedAtMs === updateBeforeMs) return;
    this.rolledBack = status.reason === "" ? status.message : status.reason;
  }
}
