// Runs the checks of `--updates` on every commit, once, on whichever manager applies it first.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { UpdateStatus_State } from "../../../proto/gen/objects.ts";
import type { NormalizedService, NormalizedTaskSpec } from "../../../proto/model/objects.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { type Canaries, checkCanary } from "./canary-checks.ts";
import type { Change, Snapshot } from "./change.ts";
import type { Containers, Moment } from "./containers.ts";
import { describeChange } from "./describe-change.ts";
import { ProbationChecks } from "./probation-checks.ts";
import { ProgressChecks } from "./progress-checks.ts";
import { checkPause, checkReferences, checkRollback } from "./rollback-checks.ts";
import { SITUATIONS, type Situation } from "./situations.ts";
import { releaseOf } from "./specs.ts";
import { checkStops, countFailedSuccessors } from "./stop-checks.ts";
import { TrackRecord } from "./track-record.ts";

interface Parts {
  readonly containers: Containers;
  readonly now: () => Moment;
  readonly trace: (line: string) => void;
  readonly fail: (violation: string) => void;
}

interface Watched {
  readonly record: TrackRecord;
  snapshot: Snapshot;
  /** Whether it was scaled since its release last changed. */
  wasScaled: boolean;
}

export class UpdateChecks {
  readonly canaries: Canaries = new Map();
  readonly situations: Record<string, number> = Object.fromEntries(SITUATIONS.map((name) => [name, 0]));
  readonly #parts: Parts;
  readonly #probation: ProbationChecks;
  readonly #progress = new ProgressChecks();
  /** By service id. */
  readonly #watched = new Map<string, Watched>();
  #version = 0;
  #elections = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#probation = new ProbationChecks(parts.fail, () =>
      this.count("updates that waited for a new task to prove itself"),
    );
  }

  count(situation: Situation): void {
    this.situations[situation] = (this.situations[situation] ?? 0) + 1;
  }

  provenOf(serviceId: string): NormalizedTaskSpec | undefined {
    return this.#watched.get(serviceId)?.record.proven;
  }

  look(view: ReadTx, all: readonly NormalizedService[] = view.services.all()): void {
    if (view.version <= this.#version) return;
    this.#version = view.version;
    const { containers } = this.#parts;
    this.#probation.look(view);
    const now = this.#parts.now();
    const nodes = new Map(view.nodes.all().map((node) => [node.id, node]));
    const services = all.filter(({ pendingDelete }) => !pendingDelete);
    if (now.elections > this.#elections && services.some(({ updateStatus }) => isUpdateInProgress(updateStatus)))
      this.count("elections during an update");
    this.#elections = now.elections;
    for (const service of services) {
      const after = { service, nodes, tasks: new Map(view.tasks.byService(service.id).map((task) => [task.id, task])) };
      const watched = this.#watched.get(service.id) ?? { record: new TrackRecord(), snapshot: after, wasScaled: false };
      this.#watched.set(service.id, watched);
      const fail = (check: string, sentence: string): void =>
        this.#parts.fail(`${check}: service ${service.spec.name}: ${sentence}`);
      const count = (situation: Situation): void => this.count(situation);
      this.#judge({ before: watched.snapshot, after, view, now, containers, count, fail }, watched);
      watched.snapshot = after;
    }
  }

  #judge(change: Change, watched: Watched): void {
    const { record } = watched;
    for (const line of describeChange(change)) this.#parts.trace(line);
    record.advance(change);
    checkReferences(change);
    checkRollback(change, record, watched.wasScaled);
    checkPause(change, record);
    checkStops(change);
    checkCanary(change, record, this.canaries);
    this.#progress.look(change);
    record.record(change);
    countFailedSuccessors(change);
    const [before, after] = [change.before.service, change.after.service];
    if (releaseOf(before.spec.task) !== releaseOf(after.spec.task)) watched.wasScaled = false;
    else if (replicasOf(before.spec) !== replicasOf(after.spec)) watched.wasScaled = true;
    if (isUpdateInProgress(before.updateStatus) && after.updateStatus?.state === UpdateStatus_State.COMPLETED)
      this.count("completed updates");
  }
}
