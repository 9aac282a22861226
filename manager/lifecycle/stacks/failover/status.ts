// Reports whether the volumes of a stack with x-tsswarm.failover are protected, so that a deploy's client can wait for it.

import type { StackVolumeProtection } from "../../../../proto/gen/stack-failover.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { hasFailed, isFinished } from "../../../../proto/model/volume/jobs.ts";
import { failsOver } from "../../../../proto/model/volume/sized.ts";
import { mountSourceForSlot } from "../../../../proto/model/volume/storage.ts";
import { deployedServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../../../mechanisms/volumes/copies.ts";
import { needsTask, slotsOf } from "../../../mechanisms/volumes/placement/slots.ts";
import { storedHomeOf } from "../../../mechanisms/volumes/requirements.ts";
import { homedMounts, nextTaskOf } from "../../../mechanisms/volumes/uses.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { withCause } from "../../../../proto/model/users/hidden.ts";
import { convertJobOf, isPlain, pendingConversionOf } from "../../../mechanisms/volumes/conversion/jobs.ts";

const VOLUMES_MAX = 200;

/** The unprotected volumes come first. One that no task has created or needs now is left out. */
export function protectionOf(view: ReadTx, stack: string): readonly StackVolumeProtection[] {
  const services = deployedServices(view).filter(({ spec }) => spec.failover !== undefined && belongsTo(spec, stack));
  const homes = new Map<string, NormalizedVolumeCopy | undefined>();
  for (const service of services)
    for (const user of slotsOf(view, service).filter((each) => needsTask(view, each)))
      for (const mount of homedMounts(service).filter(failsOver)) {
        const name = mountSourceForSlot(mount, nextTaskOf(service, user.slot));
        const home = storedHomeOf(view, service, name) ?? homes.get(name);
        if (home !== undefined || !isJob(service.spec)) homes.set(name, home);
      }
  return [...homes]
    .map(([volume, home]) => ({
      volume,
      problem: problemOf(view, home),
      standbyHostname: home?.protection?.standbyHostname ?? "",
      isCopying: home !== undefined && isCopying(view, home),
    }))
    .sort((a, b) => Number(a.problem === "") - Number(b.problem === "") || (a.volume < b.volume ? -1 : 1))
    .slice(0, VOLUMES_MAX);
}

function problemOf(view: ReadTx, home: NormalizedVolumeCopy | undefined): string {
  if (home?.protection === undefined) return "its node has not reported it yet";
  const job = isPlain(home) ? convertJobOf(view, home) : undefined;
  if (job === undefined) return home.protection.problem;
  return hasFailed(job) ? withCause("it could not be converted", job.status.error) : "it is being converted";
}

function isCopying(view: ReadTx, home: NormalizedVolumeCopy): boolean {
  const { id, name } = home;
  if (pendingConversionOf(view, home) !== undefined) return true;
  return view.volumeJobs.byOwner(id).some((job) => {
    const replica = view.volumes.get(copyId({ name, nodeId: job.nodeId }));
    const isFirst = job.work?.$case === "replicate" && (replica?.disk?.replicatedAtMs ?? 0) === 0;
    return isFirst && !isFinished(job) && job.status.error === "";
  });
}
