// Checks that every task runs on the files of its own release, that the volume ends with those of its services, and
// that a deploy deletes what `--replace` displaced. Only a job that has failed is an excuse.

import { isSpare } from "../../../agent/volume/copy-rules.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import type { FilesChange, TaskSpec } from "../../../proto/gen/specs.ts";
import { hasEnded } from "../../../proto/model/service/stack.ts";
import { SEED_LABEL, changedAtOf } from "../../../proto/model/volume/directory.ts";
import { hasFailed } from "../../../proto/model/volume/jobs.ts";
import type { Copy } from "../../support/volumes/node-disk.ts";
import type { Feature, World } from "./feature.ts";
import { PROJECT, PROJECT_VOLUME } from "./stack.ts";

/** The content of the files that the change sends. */
export function releaseOf(change: FilesChange | undefined): string {
  return `release ${change?.atMs ?? 0}`;
}

export function sentFileChecks({ fail, hosts, nodes }: World): Pick<Feature, "look" | "restProblem" | "situations"> {
  /** The releases whose job has failed. The rollback of a later one returns to files that stayed. */
  const [notUndone, notDeleted] = [new Set<string | undefined>(), new Set<string | undefined>()];
  const onEdited = new Set<string>();
  const onRestored = new Set<string>();
  let hasMoved = false;
  const mismatch = (spec: TaskSpec | undefined, copy: Copy): string | undefined => {
    const mount = spec?.container?.mounts.find(({ source }) => source === copy.name);
    const [expected, actual] = [mount?.volumeSeed?.files?.content, copy.labels[SEED_LABEL]];
    if (mount === undefined || expected === actual || notUndone.has(actual)) return undefined;
    return `is of ${expected ?? "no release"}, but volume ${copy.name} has the files of ${actual ?? "no release"}`;
  };
  const currentCopies = (): readonly { readonly nodeId: string; readonly copy: Copy }[] =>
    [...nodes].flatMap(([nodeId, { copies }]) => {
      const copy = copies.disk.copies.get(PROJECT_VOLUME);
      return copy === undefined || isSpare(copy) ? [] : { nodeId, copy };
    });
  const checkDeleted = (view: ReadTx): void => {
    hasMoved ||= view.volumeMoves.all().some(({ volumes }) => volumes.includes(PROJECT_VOLUME));
    const isSettling =
      view.volumeJobs.byVolume(PROJECT_VOLUME).length > 0 || !view.deployments.byStack(PROJECT).every(hasEnded);
    // The job may have gone to the other node of a move.
    if (isSettling || hasMoved) return;
    for (const { copy, nodeId } of currentCopies()) {
      const hasFailedJob = [notDeleted, notUndone].some((each) => each.has(copy.labels[SEED_LABEL]));
      if (nodes.get(nodeId)?.copies.directories.lastChange(copy)?.replaces === true && !hasFailedJob)
        fail(`${nodeId} keeps the files that were replaced in volume ${copy.name}`);
    }
  };
  return {
    look: (view) => {
      for (const { work } of view.volumeJobs.byVolume(PROJECT_VOLUME).filter(hasFailed))
        if (work?.$case === "settle") (work.value.undo ? notUndone : notDeleted).add(releaseOf(work.value.change));
      checkDeleted(view);
      for (const { id, nodeId, serviceName, spec } of hosts.usersOf(PROJECT_VOLUME)) {
        const copy = nodes.get(nodeId)?.copies.disk.copies.get(PROJECT_VOLUME);
        if (copy === undefined) continue;
        const problem = mismatch(spec, copy);
        if (problem !== undefined) fail(`task ${id} of ${serviceName} on ${nodeId} ${problem}`);
        const atMs = spec?.container?.mounts[0]?.filesChange?.atMs ?? 0;
        if (changedAtOf(copy) > atMs && !notUndone.has(copy.labels[SEED_LABEL])) onRestored.add(id);
        else if (atMs > 0) onEdited.add(id);
      }
    },
    // backups.ts checks that no job is left.
    restProblem: (view) => {
      for (const { copy, nodeId } of currentCopies())
        for (const { spec } of view.services.all()) {
          const problem = mismatch(spec.task, copy);
          if (problem !== undefined) return `service ${spec.name} ${problem} on ${nodeId}`;
        }
      return undefined;
    },
    situations: () => ({
      "tasks on edited files": onEdited.size,
      "tasks on files that a rollback restored": onRestored.size,
    }),
  };
}
