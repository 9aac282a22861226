// Runs one backup or restore job as a daemon does after it starts, so that a test can kill it. It prints a line whenever
// the job has transferred data. The argument is a DaemonJob in JSON.

import { join } from "node:path";
import { backupJobs } from "../../../agent/volume/backup/jobs.ts";
import { Restic } from "../../../agent/volume/restic/restic.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { systemRandom as random } from "../../../proto/base/random.ts";
import type { BackupRepository } from "../../../proto/gen/backup-specs.ts";
import type { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import { testJobRun } from "./jobs.ts";
import { openVolumes } from "./plain-volumes.ts";

export interface DaemonJob extends Pick<VolumeJob, "volume" | "work"> {
  readonly stateDir: string;
  readonly resticPath: string;
  readonly repository: BackupRepository;
}

const { repository, resticPath: path, stateDir, volume, work } = JSON.parse(process.argv[2] ?? "") as DaemonJob;
const restic = new Restic({ dir: join(stateDir, "restic"), environment: {}, clock, random, path });
const volumes = await openVolumes(join(stateDir, "volumes"));
// Only a volume that is in use is copied first.
if (work?.$case === "backup") volumes.keep({ containerId: "c1", task: "db.1", volumes: [volume], hasEnded: false });
const jobs = await backupJobs({ volumes, containers: () => [], clock, restic: () => Promise.resolve(restic) });
await jobs[work?.$case === "backup" ? "backup" : "restore"].run({
  ...testJobRun({ volume, work }, { repository }),
  progress: ({ doneBytes = 0 }) => {
    if (doneBytes > 0) process.stdout.write("transferring\n");
  },
});
