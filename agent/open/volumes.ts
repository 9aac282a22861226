// Creates this node's volumes, and the runner of the jobs that copy and back them up.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { errorText } from "../../proto/base/errors.ts";
import type { Repositories } from "../../proto/model/volume/repository.ts";
import type { EventBus } from "../engine/events.ts";
import type { JobStore } from "../volume/jobs/assigned.ts";
import { jobHandlers } from "../volume/jobs/handlers.ts";
import { VolumeJobs } from "../volume/jobs/jobs.ts";
import type { StoredJobsOptions } from "../volume/jobs/stored.ts";
import { VolumeLeases } from "../volume/lease/leases.ts";
import type { LeasesOptions } from "../volume/lease/paths.ts";
import { LocalVolumes } from "../volume/local.ts";
import { VolumePlugins } from "../volume/plugins/plugins.ts";
import { copyOf } from "../volume/record.ts";
import { VolumeReporter } from "../volume/reporter.ts";
import { lazyRestic } from "../volume/restic/lazy.ts";
import type { DockerCopies } from "../volume/rsync/docker-copies.ts";
import { HostPathReporter } from "../volume/host-path-reporter.ts";
import type { SubsystemOptions } from "./options.ts";

const EXPIRY_CHECK_MS = 60_000;

export interface VolumeComponents {
  /** The restic repositories of backup destinations. */
  readonly repositories: Repositories;
  readonly volumes: LocalVolumes;
  readonly volumeReporter: VolumeReporter;
  readonly hostPathReporter: HostPathReporter;
  readonly volumeJobs: VolumeJobs;
  readonly volumeLeases: VolumeLeases;
  readonly volumePlugins: VolumePlugins;
  /** Loads the code that copies volumes from and to dockerd. Call it once. */
  readonly openDockerCopies: () => Promise<DockerCopies>;
}

type ContainerAccess = Pick<
  Parameters<typeof jobHandlers>[0],
  "containers" | "fetchSeed" | "removeImages" | "runTestCommand"
> &
  Pick<LeasesOptions, "setRefusing">;

export function createVolumes(options: SubsystemOptions, events: EventBus, access: ContainerAccess): VolumeComponents {
  const { clock, isMember, random, runDir, signal, stateDir } = options;
  const logger = options.logger.child("volumes");
  const plugins = new VolumePlugins({
    dirs: options.pluginDirs,
    file: join(stateDir, "plugin-volumes.json"),
    clock,
    signal,
    logger,
  });
  const volumes: LocalVolumes = new LocalVolumes({
    dir: join(stateDir, "volumes"),
    storage: options.storage,
    isMember,
    // Only a cluster can restore a snapshot, and the preceding release would never delete one.
    keepsHistory: () => isMember() && !options.mayRollBack(),
    plugins,
    clock,
    random,
    logger,
    onSized: async (sized) => {
      const { HistoryKeeper } = await import("../volume/btrfs/history/keeper.ts");
      const { growthWatchers } = await import("../volume/btrfs/auto/watcher.ts");
      sized.watchGrowth = growthWatchers({ ...access, sized, clock, random, logger }, signal);
      // It rejects only when the daemon stops.
      new HistoryKeeper({ ...access, sized, volumes, clock, random, logger }).run(signal).catch(() => undefined);
    },
    onChange: ({ action, driver, name }) =>
      events.publish({ type: "volume", action, id: name, attributes: { driver } }),
  });
  const { environment } = options.registries;
  const { repositories, restic } = lazyRestic({
    dir: join(stateDir, "restic"),
    memoryDir: join(runDir, "restic"),
    environment,
    clock,
    random,
  });
  const leases = new VolumeLeases({ ...options, setRefusing: access.setRefusing, volumes, logger });
  const volumeReporter = new VolumeReporter({ volumes, fetchSeed: access.fetchSeed, clock, logger });
  const flushReports = (until: AbortSignal): Promise<void> => volumeReporter.flush(until);
  const jobDeps = { ...access, flushReports, volumes, leases, restic, stateDir, runDir, clock, random, logger };
  const store = lazyJobStore({
    path: join(stateDir, "agent", "volume-jobs.json"),
    copyNamed: (name) => {
      const record = volumes.named().find((each) => each.name === name);
      return record && copyOf(record);
    },
    holdsLease: (id) => leases.holds(id),
    clock,
    logger,
  });
  return {
    repositories,
    volumes,
    volumeLeases: leases,
    volumePlugins: plugins,
    openDockerCopies: async () => new (await import("../volume/rsync/docker-copies.ts")).DockerCopies(volumes, clock),
    volumeReporter,
    hostPathReporter: new HostPathReporter({ clock, logger }),
    volumeJobs: new VolumeJobs({ ...jobDeps, handlerOf: jobHandlers(jobDeps), staging: volumes.staging, store }),
  };
}

/** Most nodes never get a volume job, so they do not load this code. */
function lazyJobStore(options: StoredJobsOptions): JobStore {
  let store: Promise<JobStore> | undefined;
  const open = (isNeeded: boolean): Promise<JobStore> | undefined =>
    isNeeded ? (store ??= import("../volume/jobs/stored.ts").then(({ StoredJobs }) => new StoredJobs(options))) : store;
  return {
    load: async (owner) => (await open(existsSync(options.path)))?.load(owner) ?? [],
    save: async (jobs, owner) => (await open(jobs.length > 0))?.save(jobs, owner),
  };
}

/** In a cluster, only the leader purges. Runs until the daemon stops. */
export async function expireTrashOutsideCluster(
  { trash }: LocalVolumes,
  { clock, isMember, logger, signal }: SubsystemOptions,
): Promise<void> {
  for (;;)
    try {
      await clock.sleep(EXPIRY_CHECK_MS, signal);
      if (trash.list().length > 0 && !isMember())
        await (await import("../volume/trash/expiry.ts")).expireEntries(trash, clock.now(), signal);
    } catch (error) {
      if (signal.aborted) return;
      logger.warn("failed to purge the trash; retrying", { error: errorText(error) });
    }
}
