// Tracks which releases of a service really ran. Between "certainly ran" and "certainly did not" is a margin in which a
// manager may decide either way, because it learns of tasks late and may lose leadership before recording them.

import { revisionsOf } from "../../../manager/persistence/store/revisions.ts";
import { UpdateStatus_State } from "../../../proto/gen/objects.ts";
import type { NormalizedTaskSpec } from "../../../proto/model/objects.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { isPaused } from "../../../proto/model/service/update-plan.ts";
import { type Change, isHealthy, takesTasks, wanted } from "./change.ts";
import type { Moment } from "./containers.ts";
import { MONITOR_MS, releaseOf } from "./specs.ts";

/** Time for a leader with a slow disk to record that the monitoring period has ended. */
const MARGIN_MS = 4_000;

export class TrackRecord {
  /** The last release that certainly ran: in every slot, through the monitoring time. */
  proven: NormalizedTaskSpec | undefined;
  /** That release, the later ones that may count as having run, and those that a stack's rollback has restored. */
  readonly acceptable: Map<string, NormalizedTaskSpec> = new Map();
  /** Every release that was ever acceptable. */
  readonly #earlier = new Set<string>();
  /** Since when the service's release has run in every slot. */
  #whole: { readonly spec: NormalizedTaskSpec; readonly since: Moment } | undefined;

  /** Call before the checks. Accounts for the time up to this commit. */
  advance({ now }: Change): void {
    if (this.#whole === undefined) return;
    const { spec, since } = this.#whole;
    if (since.elections !== now.elections) this.#whole = { spec, since: now };
    else if (now.atMs - since.atMs >= MONITOR_MS + MARGIN_MS) this.#prove(spec);
  }

  /** Call after the checks. Records the commit. */
  record(change: Change): void {
    const { before, after, containers, now } = change;
    const { spec, updateStatus: status } = after.service;
    const release = releaseOf(spec.task);
    const all = wanted(after);
    const own = all.filter((task) => releaseOf(task.spec) === release);
    const isCompleted = status?.state === UpdateStatus_State.COMPLETED;
    const hasJustCompleted = isCompleted && before.service.updateStatus?.state !== status.state;
    const isEverywhere = all.every(
      (task) =>
        own.includes(task) || task.status.state !== TaskState.RUNNING || !takesTasks(after.nodes.get(task.nodeId)),
    );
    const mayHaveRun = own.some((task) => isHealthy(change, task) || containers.mayHaveRunFor(task.id, MONITOR_MS / 2));
    const hasEnded = isCompleted || status?.state === UpdateStatus_State.ROLLBACK_COMPLETED;
    if (mayHaveRun && (isEverywhere || hasEnded)) this.acceptable.set(release, spec.task);
    // A node that loses power reports no exit, and is marked down only later.
    const running = own.filter(
      (task) => task.status.state === TaskState.RUNNING && takesTasks(after.nodes.get(task.nodeId)),
    );
    if (hasJustCompleted && running.some(({ runningAtMs }) => status.completedAtMs - runningAtMs >= MONITOR_MS))
      this.acceptable.set(release, spec.task);
    // A failed deploy discards what ran since it began.
    if (this.#earlier.has(release) && isStackRollback(change)) this.acceptable.set(release, spec.task);
    for (const each of this.acceptable.keys()) this.#earlier.add(each);
    const isFull = all.length > 0 && own.length === all.length && all.length === (replicasOf(spec) ?? all.length);
    const isHeld = isPaused(status) || (status?.canary ?? 0) > 0;
    if (!isFull || isHeld || !own.every((task) => isHealthy(change, task))) this.#whole = undefined;
    else if (hasJustCompleted) this.#prove(spec.task);
    else if (this.#whole === undefined || releaseOf(this.#whole.spec) !== release)
      this.#whole = { spec: spec.task, since: now };
  }

  #prove(spec: NormalizedTaskSpec): void {
    this.proven = spec;
    this.acceptable.clear();
    this.acceptable.set(releaseOf(spec), spec);
  }
}

function isStackRollback({ after: { service }, view }: Change): boolean {
  return revisionsOf(view, service.id).some(
    ({ action, number }) => number === service.revision && action === "stack rollback",
  );
}
