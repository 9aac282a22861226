// Checks that an update stops at most half of the serving tasks, or its parallelism, until a new task has run for the
// monitoring period. It reads only the store, so any workload can call it after each commit.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { currentPlan, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { TaskState, isServing } from "../../../proto/model/task/state.ts";
import { takesTasks } from "./change.ts";

interface Tally {
  /** Counting starts again when this changes. */
  readonly key: string;
  serving: readonly NormalizedTask[];
  mostServing: number;
  stopped: number;
  isReleased: boolean;
}

export class ProbationChecks {
  readonly #onLimit: (() => void) | undefined;
  readonly #tallies = new Map<string, Tally>();
  readonly #fail: (violation: string) => void;
  #version = 0;

  /** `onLimit` is called when an update has stopped as many tasks as it may, and has more to replace. */
  constructor(fail: (violation: string) => void, onLimit?: () => void) {
    this.#onLimit = onLimit;
    this.#fail = fail;
  }

  look(view: ReadTx): void {
    if (view.version <= this.#version) return;
    this.#version = view.version;
    for (const service of view.services.all())
      if (isUpdateInProgress(service.updateStatus)) this.#check(view, service);
      else this.#tallies.delete(service.id);
  }

  #check(view: ReadTx, service: NormalizedService): void {
    const { id, spec, specVersion, updateStatus: status } = service;
    const { monitorMs, parallelism, startFirst } = currentPlan(service);
    const key = `${specVersion} ${replicasOf(spec)}`;
    const known = this.#tallies.get(id);
    const tally = known?.key === key ? known : { key, serving: [], mostServing: 0, stopped: 0, isReleased: false };
    this.#tallies.set(id, tally);
    const tasks = view.tasks.byService(id);
    const fresh = tasks.filter((task) => task.specVersion === specVersion);
    const nowMs = Math.max(...tasks.map(({ meta }) => meta.updatedAtMs));
    // The user's settings or commands have accepted a failure if the update goes on after it.
    tally.isReleased ||=
      (status?.failedSlots.length ?? 0) + (status?.forgivenSlots.length ?? 0) > 0 ||
      fresh.some((task) => task.runningAtMs > 0 && Math.abs((task.endedAtMs || nowMs) - task.runningAtMs) >= monitorMs);
    // A slot that loses its node cannot prove the version, so another one is tried.
    if (
      fresh.some(({ nodeId, status: { error } }) =>
        nodeId === "" ? error !== "" : !takesTasks(view.nodes.get(nodeId)),
      )
    )
      tally.stopped = 0;
    const stopped = tally.serving.filter((old) => {
      const task = view.tasks.get(old.id);
      if (task?.desiredState !== TaskState.SHUTDOWN || task.status.state !== TaskState.RUNNING) return false;
      const isReplaced = fresh.some(({ cause, replaces }) => cause === "update" && replaces === old.id);
      return isReplaced && takesTasks(view.nodes.get(old.nodeId));
    });
    tally.serving = tasks.filter(isServing).filter((task) => task.specVersion !== specVersion);
    tally.stopped += stopped.length;
    tally.mostServing = Math.max(tally.mostServing, tally.serving.length + tally.stopped);
    if (tally.isReleased || stopped.length === 0) return;
    const limit = Math.max(parallelism, Math.floor(tally.mostServing / 2));
    if (tally.stopped === limit && tally.serving.length > 0) this.#onLimit?.();
    if (tally.stopped > limit)
      this.#fail(
        `unproven release: the ${startFirst ? "start" : "stop"}-first update of ${spec.name} stopped ${tally.stopped} of ${tally.mostServing} serving tasks before a new one had run for ${monitorMs} ms`,
      );
  }
}
