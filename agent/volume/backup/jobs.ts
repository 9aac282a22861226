// Connects the backup and restore jobs to this node's volumes.

import { hostname } from "node:os";
import { snapshotOf } from "../../../proto/model/volume/jobs.ts";
import { kindOf } from "../backends.ts";
import type { LocalVolumes } from "../local.ts";
import type { Restic } from "../restic/restic.ts";
import { type SnapshotDeps, plainSnapshots } from "../rsync/snapshot.ts";
import type { JobHandler, WithSnapshot } from "../types.ts";
import { backupHandler } from "./back-up.ts";
import { type FillRestore, download, volumeRestoreHandler } from "./restore.ts";

export interface BackupJobDeps extends SnapshotDeps {
  readonly volumes: LocalVolumes;
  readonly restic: () => Promise<Restic>;
}

export async function backupJobs(deps: BackupJobDeps): Promise<Readonly<Record<"backup" | "restore", JobHandler>>> {
  const { volumes } = deps;
  const { copies, staging } = volumes;
  const restic = await deps.restic();
  const plain = plainSnapshots(deps);
  const withSnapshot: WithSnapshot = async (name, read, signal) =>
    kindOf(copies.find(name).record) === "sized"
      ? (await volumes.sized()).withSnapshot(name, read, signal)
      : plain(name, read, signal);
  const restoreDeps = { restic, copies, staging, sized: () => volumes.sized() };
  const fill: FillRestore = async (run, work) => {
    const snapshot = snapshotOf(run.job);
    if (snapshot === undefined) return download(restoreDeps, run, work);
    const { fillFromSnapshot } = await import("../btrfs/history/restore.ts");
    return fillFromSnapshot({ sized: await volumes.sized(), run, work, snapshot });
  };
  const serve: JobHandler["serve"] = async (job, pipe, signal) =>
    (await import("../btrfs/history/transfer.ts")).serveSnapshot(await volumes.sized(), job, pipe, signal);
  return {
    backup: backupHandler({ ...deps, restic, copies, withSnapshot, hostname }),
    restore: { ...volumeRestoreHandler(restoreDeps, fill), serve },
  };
}
