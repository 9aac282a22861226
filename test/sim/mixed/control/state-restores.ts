// In some runs, loses every manager and restores the cluster's state from an earlier backup, while the workers keep
// running. Tasks that the backup lacks must survive until the operator applies it.

import { encodeBackup } from "../../../../manager/features/state-backup/format.ts";
import { restoreGroup } from "../../../../manager/features/state-backup/restore.ts";
import { nodeReported } from "../../../../manager/mechanisms/dispatcher/restore/report-writes.ts";
import type { ReadTx } from "../../../../manager/persistence/store/tx.ts";
import { endReport } from "../../../../manager/mechanisms/volumes/reports.ts";
import { defined } from "../../../../proto/base/assert.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { NodeRole, NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { isAwaited, recoveryOf } from "../../../../proto/model/recovery.ts";
import { keptTasks, restoreHoldOf, unreportedNodes } from "../../../../proto/model/restore.ts";
import { wantsToRun } from "../../../../proto/model/task/state.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { WORKERS } from "../../initial-objects.ts";
import type { Running } from "../../machine.ts";
import type { Feature, World } from "../feature.ts";
import { type Identity, newRequest } from "./identity.ts";
import { everySecond } from "./leader-calls.ts";
import type { Router } from "./router.ts";
import { taskReporter } from "./task-reporter.ts";

const APPLY_RATE = 0.1;

export interface RestoreDeps {
  readonly routers: ReadonlyMap<string, Router>;
  readonly identities: ReadonlyMap<string, Identity>;
  /** Notifies all features. */
  readonly restored: (view: ReadTx) => void;
}

export function stateRestores(world: World, { identities, restored, routers }: RestoreDeps): Feature {
  const { admin, clusterId, fail, fork, isFaulty, machines, scheduler, seed, trace } = world;
  const random = fork();
  const backupMs = seed % 3 === 0 ? random.int(15_000, 60_000) : Infinity;
  let lossMs = backupMs + random.int(2_000, 30_000);
  let saved: readonly Uint8Array[] | undefined;
  let version = 0;
  /** As of the previous commit. Removing a service also stops its kept tasks. */
  let serviceIds: readonly string[] = [];
  let keptIds: readonly string[] = [];
  let unreportedIds: readonly string[] = [];
  const restore = async (
    { name: nodeId, process: { clock } }: Running,
    state: readonly Uint8Array[],
  ): Promise<void> => {
    const machine = defined(
      machines.find(({ name }) => name === nodeId),
      nodeId,
    );
    trace(`every manager is lost, and ${nodeId} restores the backup`);
    // The checks rely on growing versions, so the new log begins after the lost one.
    const header = { clusterId, index: version + 1_000, createdAtMs: clock.now() };
    const backup = ReadableStream.from(encodeBackup(header, state));
    const { draft, made } = await restoreGroup(
      { clock, random, advertiseAddr: machine.addr },
      { backup, nodeId, csrPem: newRequest().toString(), availability: NodeSpec_Availability.DRAIN },
    );
    const self = defined(identities.get(nodeId), nodeId);
    self.store({ ...made, role: NodeRole.MANAGER }, { isJoin: true });
    for (const other of identities.values())
      other.mustRejoin =
        !self.rootDigests.includes(other.issuerDigest) || !other.rootDigests.includes(self.issuerDigest);
    restored(draft.view());
    admin().restore(machine, draft);
  };
  everySecond(world, async ({ control, store }) => {
    // Only a worker can rejoin.
    for (const machine of machines) if (identities.get(machine.name)?.mustRejoin === true) admin().unwant(machine);
    const hold = restoreHoldOf(store.view());
    // A restore starts the wait for a dead node again, which would take a day.
    const dead = hold?.unreportedNodeIds.find((id) => !identities.has(id) && store.view().nodes.get(id));
    if (dead !== undefined) await control.removeNode({ ref: dead, force: true }, LOCAL);
    // Simulated managers have no agents that could report.
    for (const { name } of machines)
      if (store.view().nodes.get(name)?.volumesUnreported === true) await store.update((tx) => endReport(tx, name));
    const silent = machines.find(({ name }) => hold?.unreportedNodeIds.includes(name));
    if (silent !== undefined) await store.update(nodeReported(silent.name, []));
    else if (hold?.applying === false && (!isFaulty() || random.float() < APPLY_RATE)) {
      trace("apply the restored backup");
      await control.applyRestore({}, LOCAL);
    }
  });
  return {
    agent: (nodeId) => taskReporter(world, defined(routers.get(nodeId), nodeId), () => unreportedIds.includes(nodeId)),
    react: async ({ running, store }) => {
      if (saved === undefined && scheduler.nowMs > backupMs) {
        trace("back up the cluster's state");
        saved = [...store.save()];
      } else if (saved !== undefined && scheduler.nowMs > lossMs && isFaulty()) {
        lossMs = Infinity;
        await restore(running, saved);
      }
    },
    look: (view) => {
      unreportedIds = restoreHoldOf(view)?.unreportedNodeIds ?? [];
      version = view.version;
      for (const task of restoreHoldOf(view)?.applying === false ? keptTasks(view) : [])
        if (
          keptIds.includes(task.id) &&
          !wantsToRun(task.desiredState) &&
          !(view.services.get(task.serviceId)?.pendingDelete ?? serviceIds.includes(task.serviceId))
        )
          fail(`the kept task ${task.id} of ${task.serviceName} is stopped before the backup is applied`);
      serviceIds = view.services.all().map(({ id }) => id);
      keptIds = keptTasks(view).flatMap(({ desiredState, id }) => (wantsToRun(desiredState) ? id : []));
    },
    // A restore halts the recovery of a volume that no node has, and leaves the decision to the operator.
    repair: async ({ control, store }) => {
      const view = store.view();
      const halted = recoveryOf(view)?.volumes.filter((each) => isAwaited(each) && each.backup === undefined) ?? [];
      if (halted.length === 0) return;
      if (WORKERS.some((id) => view.nodes.get(id)?.volumesUnreported))
        throw preconditionError("a node does not report");
      await control.resumeRecovery({ skip: halted.map(({ name }) => name) }, LOCAL);
    },
    isRare: true,
    phases: {
      "state restore: awaiting reports": (view) => unreportedNodes(view).awaited.length > 0,
      "state restore: keeping tasks": (view) => restoreHoldOf(view)?.applying === false && keptIds.length > 0,
      "state restore: applying": (view) => restoreHoldOf(view)?.applying === true,
    },
    restProblem: (view) =>
      (restoreHoldOf(view) ?? keptTasks(view)[0]) ? "the state restore has not ended" : undefined,
  };
}
