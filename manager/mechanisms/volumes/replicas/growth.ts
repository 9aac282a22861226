// Finds the volumes that a service wants larger than they are, and decides when such a growth has failed. Read-only.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedService, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import type { NormalizedVolumeJob } from "../../../../proto/model/volume/objects.ts";
import { sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import { rejectsMount } from "../../../../proto/model/volume/storage.ts";
import type { Stalls } from "../../../operations/stall-clock.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { slotOfVolume } from "../backups/users.ts";
import { whyBlocked } from "../epochs/blocked.ts";
import { hasFailed } from "../jobs.ts";
import { CONFIRM_MS, sizeCheckOf } from "./size-check.ts";
import { volumeBlocker } from "../operations/sources.ts";
import { explain } from "../../../operations/blockers.ts";

const GROWTH_MAX_MS = 600_000;

export interface Growth {
  readonly home: NormalizedVolumeCopy;
  readonly mount: Mount;
  readonly fromBytes: number;
  readonly toBytes: number;
  /** Absent while another service requests even more. */
  readonly job: NormalizedVolumeJob | undefined;
  /** Present until the node has confirmed that a cancelled job had no effect. */
  readonly check: NormalizedVolumeJob | undefined;
}

export function growthsOf(tx: ReadTx, service: NormalizedService): readonly Growth[] {
  return service.spec.task.container.mounts.flatMap((mount) => {
    const toBytes = sizedOptionsOf(mount)?.capacityBytes;
    if (toBytes === undefined) return [];
    return (isTemplate(mount.source) ? tx.volumes.all() : tx.volumes.byName(mount.source)).flatMap((home) => {
      const fromBytes = home.disk?.capacityBytes ?? 0;
      if (fromBytes === 0 || fromBytes >= toBytes || !home.homeOf.includes(service.spec.name)) return [];
      const isLost = home.missing || tx.nodes.get(home.nodeId) === undefined || whyBlocked(tx, home) !== undefined;
      if (isLost || rejectsMount(home, mount) || slotOfVolume(service, mount, home.name) === undefined) return [];
      const job = tx.volumeJobs
        .byOwner(home.id)
        .find(({ work }) => work?.$case === "resize" && work.value.capacityBytes === toBytes);
      const check = job !== undefined && hasFailed(job) ? sizeCheckOf(tx, home) : undefined;
      return { home, mount, fromBytes, toBytes, job, check };
    });
  });
}

export function growthDeadlineOf({ check, job }: Growth, stalls: Stalls): UnixMs {
  if (check !== undefined) return stalls.deadline({ fromMs: check.meta.createdAtMs, limitMs: CONFIRM_MS });
  return stalls.deadline({ fromMs: job?.meta.createdAtMs ?? stalls.now, limitMs: GROWTH_MAX_MS });
}

/** Returns undefined while the growth may still succeed. */
export function growthErrorOf(tx: ReadTx, growth: Growth, stalls: Stalls): string | undefined {
  const { check, home, job } = growth;
  const isLate = stalls.now >= growthDeadlineOf(growth, stalls);
  if (job !== undefined && hasFailed(job)) return check === undefined || isLate ? job.status.error : undefined;
  if (isDown(tx.nodes.get(home.nodeId))) return "the node is down";
  if (isLate) return "timed out";
  const blocker = volumeBlocker(tx, { kind: "growth", volume: home.name });
  return blocker?.verdict === "rejected" ? explain(blocker) : undefined;
}
