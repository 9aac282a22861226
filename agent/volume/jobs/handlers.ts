// The handler for each kind of volume job. Each is loaded when its first job arrives.

import { seedOf } from "../../../proto/model/volume/jobs.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import type { VolumeLeases } from "../lease/leases.ts";
import type { LocalVolumes } from "../local.ts";
import type { Writer } from "../rsync/freeze.ts";
import type { Restic } from "../restic/restic.ts";
import type { FetchSeed } from "../seed.ts";
import type { JobHandler, RunTestCommand } from "../types.ts";
import type { RemoveImages } from "../remove-job.ts";

export interface JobDeps {
  readonly volumes: LocalVolumes;
  readonly leases: VolumeLeases;
  readonly containers: () => readonly Writer[];
  readonly restic: () => Promise<Restic>;
  readonly runTestCommand: RunTestCommand;
  readonly fetchSeed: FetchSeed;
  readonly removeImages: RemoveImages;
  /** Waits briefly for the leader to receive this node's volumes and trash. */
  readonly flushReports: (signal: AbortSignal) => Promise<void>;
  readonly stateDir: string;
  readonly runDir: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** "copy" is for plain volumes. */
type JobKind = NonNullable<VolumeJob["work"]>["$case"] | "replace" | "sizedCopy" | "trashRestore";

const LOADERS: { readonly [K in JobKind]?: (deps: JobDeps) => Promise<JobHandler> } = {
  backup: async (deps) => (await (await import("../backup/jobs.ts")).backupJobs(deps)).backup,
  restore: async (deps) => (await (await import("../backup/jobs.ts")).backupJobs(deps)).restore,
  replace: async (deps) => (await import("../seed.ts")).replaceHandler(deps),
  trashRestore: async ({ volumes }) => (await import("../trash/jobs.ts")).trashRestoreHandler(volumes),
  purge: async ({ volumes }) => (await import("../trash/jobs.ts")).purgeHandler(volumes),
  restoreTest: async (deps) => (await import("../backup/restore-test.ts")).restoreTestHandler(deps),
  scrub: async (deps) => (await import("../scrub-job.ts")).scrubHandler(deps),
  scratch: async (deps) => (await import("../scratch/job.ts")).scratchHandler(deps),
  copy: async (deps) => (await import("../rsync/copy-job.ts")).createCopyHandler(deps),
  activate: async ({ leases, volumes }) =>
    (await import("../epoch-jobs.ts")).createEpochHandlers(volumes.copies, leases.grantor).activate,
  retire: async ({ leases, volumes }) =>
    (await import("../epoch-jobs.ts")).createEpochHandlers(volumes.copies, leases.grantor).retire,
  settle: async (deps) => (await import("../sent/settle-job.ts")).settleHandler(deps),
  reserve: async ({ volumes }) => (await import("../reserve-job.ts")).reserveHandler(volumes),
  remove: async (deps) => (await import("../remove-job.ts")).removeHandler(deps),
  removeImages: async (deps) => (await import("../remove-job.ts")).removeImagesHandler(deps.removeImages),
  sizedCopy: async ({ volumes }) => (await import("../btrfs/jobs.ts")).copyHandler(await volumes.sized()),
  replicate: async ({ containers, leases, volumes }) =>
    (await import("../btrfs/jobs.ts")).replicateHandler(await volumes.sized(), leases.grantor, containers),
  lease: async ({ leases }) => (await leases.load()).handlers.lease,
  expireLease: async ({ leases }) => (await leases.load()).handlers.expireLease,
  snapshot: async (deps) => (await import("../btrfs/history/release-job.ts")).snapshotHandler(deps),
  convert: async (deps) => (await import("../convert.ts")).convertHandler(deps),
  limitGrowth: async ({ volumes }) => (await import("../btrfs/auto/grow.ts")).limitGrowthHandler(await volumes.sized()),
  resize: async ({ volumes }) => (await import("../btrfs/jobs.ts")).resizeHandler(await volumes.sized()),
};

/** Returns a function that finds a job's handler. There is one instance for each kind. */
export function jobHandlers(deps: JobDeps): (job: VolumeJob) => Promise<JobHandler> {
  const loaded = new Map<JobKind, Promise<JobHandler>>();
  return (job) => {
    const kind = kindOf(job);
    const load = kind && LOADERS[kind];
    if (kind === undefined || load === undefined)
      return Promise.reject(preconditionError("this node cannot run the volume job; upgrade it"));
    const handler =
      loaded.get(kind) ??
      load(deps)
        .then((each) => reportingTrash(each, deps))
        .catch((error: unknown) => {
          loaded.delete(kind);
          throw error;
        });
    loaded.set(kind, handler);
    return handler;
  };
}

/** A command that waits for a job then sees what the job did to the trash. */
function reportingTrash(handler: JobHandler, { flushReports, volumes }: JobDeps): JobHandler {
  const run: JobHandler["run"] = async (job) => {
    const before = volumes.trash.list();
    const result = await handler.run(job);
    if (volumes.trash.list() !== before) await flushReports(job.signal);
    return result;
  };
  return { ...handler, run };
}

function kindOf({ work }: VolumeJob): JobKind | undefined {
  if (seedOf({ work }) !== undefined) return "replace";
  if (work?.$case === "restore" && work.value.source?.data?.$case === "trashEntryId") return "trashRestore";
  return work?.$case === "copy" && work.value.sized ? "sizedCopy" : work?.$case;
}
