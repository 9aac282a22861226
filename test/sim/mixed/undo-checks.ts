// Checks that nothing leaves the trash before its time, and that everything does once the period is short.
// A `service run --at` must reach no real volume, and leave nothing behind.

import { isVolumeItem } from "../../../manager/mechanisms/trash/items.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { VolumeRestore_Phase as Phase, type VolumeRestore } from "../../../proto/gen/backups.ts";
import { Remover_Role as Role } from "../../../proto/gen/trashed-volumes.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { trashPeriodOf } from "../../../proto/model/trash.ts";
import type { Feature, World } from "./feature.ts";
import { UNDO_VOLUMES } from "./stack.ts";

const RESTORE_KINDS = {
  "restore from the trash": ({ source }) => source?.data?.$case === "trashEntryId",
  "restore --at": ({ groupId, source }) => source?.data?.$case === "snapshot" && groupId === "",
  "rollback with data": ({ deploymentId, groupId, source }) =>
    source?.data?.$case === "snapshot" && groupId !== "" && deploymentId === undefined,
  "data-from": ({ deploymentId }) => deploymentId !== undefined,
} satisfies Record<string, (restore: VolumeRestore) => boolean>;

/** `purgedIds` are the items that an admin has asked to purge. */
export function undoChecks({ fail, nodes }: World, purgedIds: ReadonlySet<string>): Feature {
  const kinds = Object.entries(RESTORE_KINDS);
  const complete = new Map<string, VolumeRestore>();
  const purging = new Set<string>();
  const startedRuns = new Set<string>();
  return {
    look: (view) => {
      for (const { id, spec } of view.services.byState("one-off"))
        for (const { nodeId, spec: task, status } of view.tasks.byService(id)) {
          if (status.state !== TaskState.RUNNING) continue;
          startedRuns.add(id);
          if (task.container.mounts.some(({ source }) => source !== "")) fail(`${spec.name} mounts a real volume`);
          if (nodeId !== task.oneOff?.scratch?.nodeId) fail(`${spec.name} does not run on the node of its copy`);
        }
      for (const each of view.volumeRestores.all()) if (each.phase === Phase.COMPLETE) complete.set(each.id, each);
      for (const { volume, work } of UNDO_VOLUMES.flatMap((name) => view.volumeJobs.byVolume(name)))
        if (work?.$case === "remove" && work.value.skipsTrash === true) fail(`volume ${volume} skips the trash`);
      const periodMs = trashPeriodOf(view.clusters.all()[0]?.spec);
      for (const item of view.trashItems.all()) {
        const { id, isPurging, meta, name, removedAtMs } = item;
        if (!isPurging || purging.has(id) || !isVolumeItem(item)) continue;
        purging.add(id);
        const { remover, supersededBy } = item.content.value;
        const isRedundant = remover?.role === Role.REPLICA && complete.has(supersededBy);
        if (!isRedundant && !purgedIds.has(id) && meta.updatedAtMs - removedAtMs < periodMs)
          fail(`volume ${name} leaves the trash before its time`);
      }
    },
    restProblem: (view) => {
      if (hasScratchCopy(view)) return "the copy of a service run --at is left";
      const left = view.trashItems.all()[0] ?? [...nodes.values()].flatMap(({ copies }) => copies.past.entries())[0];
      return left && `the trash is not empty after its period: ${JSON.stringify(left)}`;
    },
    situations: () => ({
      ...Object.fromEntries(
        kinds.map(([name, is]) => [`volumes from ${name}`, [...complete.values()].filter(is).length]),
      ),
      "tasks of service run --at": startedRuns.size,
      "volumes purged": purging.size,
    }),
    phases: {
      ...Object.fromEntries(
        kinds.map(([name, is]) => [
          `${name}: restoring`,
          (view) => view.volumeRestores.all().some((each) => each.phase < Phase.COMPLETE && is(each)),
        ]),
      ),
      "release: taking snapshots": (view) => view.volumeJobs.all().some(({ work }) => work?.$case === "snapshot"),
      "service run --at: holding its copy": hasScratchCopy,
      "trash: purging": (view) => view.volumeJobs.all().some(({ work }) => work?.$case === "purge"),
    },
  };
}

function hasScratchCopy(view: ReadTx): boolean {
  return view.volumeJobs.all().some(({ work }) => work?.$case === "scratch");
}
