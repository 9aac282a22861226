// Backups, restores of volumes and restore tests as long operations.

import { VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import type { RestoreTestRun } from "../../../../proto/gen/restore-tests.ts";
import { nodeName, nodeNameOf } from "../../../../proto/model/node.ts";
import { backupSubject } from "../../../../proto/model/volume/backup-health.ts";
import { restoreSourceText } from "../../../../proto/model/volume/restore-source.ts";
import { hasFailed } from "../../../../proto/model/volume/jobs.ts";
import type {
  NormalizedBackupState,
  NormalizedRestoreTest,
  NormalizedVolumeRestore,
} from "../../../../proto/model/volume/objects.ts";
import {
  type Described,
  type OperationSource,
  type Outcome,
  SCHEDULE_AUTHOR,
  type Subject,
  subject,
} from "../../../operations/source.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isRunning } from "../backups/runs.ts";
import { hostOf } from "../copies.ts";

export const backups: OperationSource = {
  kind: "backup",
  running: (view, about) =>
    (about?.kind === "volume" ? view.backupStates.byVolume(about.name) : view.backupStates.all())
      .filter(isRunning)
      .map((state) => {
        const [job] = view.volumeJobs.byOwner(state.id);
        return {
          ...describedBackup(view, state),
          startedAtMs: state.startedAtMs,
          author: state.manual === undefined ? SCHEDULE_AUTHOR : state.manual.author,
          waiting: job === undefined ? "" : `node ${nodeNameOf(view.nodes, job.nodeId)}`,
        };
      }),
  // The next run may start before a client has read the outcome, which the state keeps until that run ends.
  ended: (view) =>
    view.backupStates.all().flatMap((state) => {
      const runs = isRunning(state) ? state.runs - 1 : state.runs;
      return runs === 0 ? [] : { ...describedBackup(view, { ...state, runs }), outcome: backupOutcome(state) };
    }),
};

/** Its nodes are all that may have to read the data: the managers, or those with a copy of the volume. */
function describedBackup(view: ReadTx, state: NormalizedBackupState): Described {
  const { destinationName, id, runs, volume } = state;
  const nodes =
    volume === ""
      ? view.nodes.all().flatMap((node) => (node.managerStatus === undefined ? [] : nodeName(node)))
      : view.volumes.byName(volume).map((copy) => hostOf(view, copy));
  return {
    key: `${id}/${runs}`,
    subjects: [...(volume === "" ? [] : [subject("volume", volume)]), ...nodes.map((name) => subject("node", name))],
    summary: `${backupSubject(state)} is being backed up to ${destinationName}`,
  };
}

/** The error of a volume without a schedule is cleared after a while, but its time stays. */
function backupOutcome({ error, failedAtMs, succeededAtMs }: NormalizedBackupState): Outcome {
  return error === "" && succeededAtMs > failedAtMs ? "succeeded" : { error: error || "its error is no longer stored" };
}

export const restores: OperationSource = {
  kind: "restore",
  running: (view, about) =>
    (about?.kind === "volume" ? view.volumeRestores.byVolume(about.name) : view.volumeRestores.all())
      .filter(({ phase }) => phase < Phase.COMPLETE)
      .map((restore) => ({
        ...describedRestore(restore),
        waiting: restore.phase === Phase.DOWNLOADING ? "the download" : `node ${restore.hostname} to install it`,
        // Without its download, it has nothing left to install.
        isPassive: !view.volumeJobs.byOwner(restore.id).some((job) => job.work?.$case === "restore" && !hasFailed(job)),
        cancel: { method: "cancelVolumeRestore", request: { ref: restore.volume } },
      })),
  ended: (view) =>
    view.volumeRestores
      .all()
      .filter(({ phase }) => phase >= Phase.COMPLETE)
      .map((restore) => ({ ...describedRestore(restore), outcome: outcomeOf(restore) })),
};

function describedRestore({ author, hostname, id, meta, source, volume }: NormalizedVolumeRestore): Described {
  const summary = `volume ${volume} is being restored from ${restoreSourceText({ source })}`;
  return { key: id, subjects: volumeOn({ volume, hostname }), summary, author, startedAtMs: meta.createdAtMs };
}

export const restoreTests: OperationSource = {
  kind: "restore-test",
  running: (view, about) =>
    (about?.kind === "volume" ? view.restoreTests.byVolume(about.name) : view.restoreTests.all()).flatMap((test) => {
      const { running, volume } = test;
      if (running === undefined) return [];
      return {
        ...describedTest(test, running),
        startedAtMs: view.volumeJobs.byOwner(running.id)[0]?.meta.createdAtMs,
        waiting: `node ${running.hostname}`,
        cancel: { method: "cancelRestoreTest", request: { ref: volume } },
        advice: `wait, or run "tsswarm volume restore ${volume} --test --cancel"`,
      } as const;
    }),
  ended: (view) =>
    view.restoreTests
      .all()
      .flatMap((test) =>
        [test.ended, test.passed, test.failed].flatMap((run) =>
          run === undefined ? [] : { ...describedTest(test, run), outcome: outcomeOf(run) },
        ),
      ),
};

function describedTest({ volume }: NormalizedRestoreTest, { author, hostname, id }: RestoreTestRun): Described {
  return { key: id, subjects: volumeOn({ volume, hostname }), summary: `volume ${volume} is being tested`, author };
}

function volumeOn({ hostname, volume }: { readonly volume: string; readonly hostname: string }): readonly Subject[] {
  return [subject("volume", volume), subject("node", hostname)];
}

function outcomeOf({ error, isCancelled }: Pick<RestoreTestRun, "error" | "isCancelled">): Outcome {
  if (error === "") return "succeeded";
  return isCancelled === true ? "cancelled" : { error };
}
