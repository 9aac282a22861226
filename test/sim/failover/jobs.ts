// Runs the jobs that involve a lease on a simulated worker. Renewals and grants are single messages, so unlike those of
// a real connection they can overtake each other and reach a later daemon.

import { createEpochHandlers } from "../../../agent/volume/epoch-jobs.ts";
import type { AssignedJob } from "../../../agent/volume/jobs/assigned.ts";
import { leaseIn, leasedVolumesIn } from "../../../agent/volume/lease/job.ts";
import type { JobRun, VolumeCopies } from "../../../agent/volume/types.ts";
import { isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import { retry } from "../../../proto/base/retry.ts";
import {
  type ExpireLeaseWork,
  type LeaseWork,
  type ReplicateWork,
  type VolumeJob,
  VolumeJobStatus_State as State,
} from "../../../proto/gen/volume-jobs.ts";
import { RENEW_MS } from "../../../proto/model/volume/lease.ts";
import type { Daemon } from "./daemon.ts";
import type { Host } from "./host.ts";
import type { World } from "./world.ts";

interface Run {
  readonly world: World;
  readonly host: Host;
  readonly daemon: Daemon;
  readonly job: VolumeJob;
  readonly signal: AbortSignal;
  readonly update: (change: Parameters<Host["jobs"]["update"]>[1]) => void;
}

/** Resolves when the node's ordinary handling of the job may continue. */
export async function runJob(world: World, host: Host, assigned: AssignedJob): Promise<void> {
  const {
    abort: { signal },
    job,
  } = assigned;
  const { daemon } = host;
  const { work } = job;
  if (daemon === undefined) return;
  const run: Run = { world, host, daemon, job, signal, update: (change) => host.jobs.update(assigned, change) };
  try {
    await daemon.loaded;
    signal.throwIfAborted();
    if (work?.$case === "lease" && work.value.isShort) await (job.nodeId === host.id ? grant : offer)(run, work.value);
    else if (work?.$case === "expireLease") await (job.nodeId === host.id && expire(run, work.value));
    else if (work?.$case === "lease" && job.peerNodeId === host.id) await renew(run, work.value);
    else if (work?.$case === "lease")
      daemon.answers.set(job.id, daemon.grantor.open(leasedVolumesIn(job, work.value), signal));
    else if (work?.$case === "replicate" && job.nodeId === host.id) await replicate(run, work.value);
    else if (work?.$case === "activate") {
      const activate: VolumeCopies["activate"] = (name, { epoch }) =>
        Promise.try(() => world.failovers.activated(name, epoch));
      await createEpochHandlers({ activate } as VolumeCopies, daemon.grantor).activate.run({ job, signal } as JobRun);
    }
  } catch (error) {
    if (!signal.aborted || !isSwarmError(error)) throw error;
  }
}

function offer({ daemon, host, job, signal }: Run, work: LeaseWork): Promise<never> {
  host.keeper.standbyIds.set(job.id, job.nodeId);
  return daemon.holder.offer(leaseIn(job, work), signal);
}

async function grant({ daemon, job, signal, update }: Run, work: LeaseWork): Promise<void> {
  const lease = { id: job.id, volumes: leasedVolumesIn(job, work), maxLossMs: work.maxLossMs };
  await daemon.standby
    .grant(lease, ({ isBehind }) => update({ isBehind }), signal)
    .catch((error: unknown) => fail({ update }, error));
  if (!isSwarmError(signal.reason, "Unavailable")) daemon.standby.release(job.id);
}

function expire({ daemon, signal, update }: Run, work: ExpireLeaseWork): Promise<void> {
  return daemon.standby.expire(work, signal).then(
    () => update({ state: State.SUCCEEDED }),
    (error: unknown) => fail({ update }, error),
  );
}

function fail({ update }: Pick<Run, "update">, error: unknown): void {
  if (!isSwarmError(error)) throw error;
  update({ state: State.FAILED, error: error.message });
}

async function renew({ daemon, host, job, signal, world }: Run, { maxLossMs }: LeaseWork): Promise<never> {
  const { id, nodeId, volume } = job;
  const exchange = async (): Promise<void> => {
    const renewal = daemon.holder.renewal();
    await world.links.cross([host.id, nodeId]);
    const standby = world.workers.get(nodeId)?.daemon;
    const grant = await standby?.process.ask(() => Promise.resolve(standby.answers.get(id)?.(renewal)));
    if (grant === undefined) return;
    await world.links.cross([nodeId, host.id]);
    const home = host.daemon;
    home?.process.run(() => home.holder.take({ id, volume, standbyNodeId: nodeId, maxLossMs }, grant));
  };
  for (;;) {
    void exchange();
    await daemon.process.clock.sleep(RENEW_MS, signal);
  }
}

/** The job of a group's first volume transfers them all, once the others have their jobs. */
async function replicate({ daemon, host, job, signal, world }: Run, work: ReplicateWork): Promise<never> {
  const { grantor, process, replicating } = daemon;
  const { clock } = process;
  const names = work.group.length > 0 ? work.group : [job.volume];
  replicating.add(job);
  signal.addEventListener("abort", () => replicating.delete(job));
  while (names[0] !== job.volume) await clock.sleep(3_600_000, signal);
  const round = async (): Promise<void> => {
    const members = [...replicating].flatMap((each) =>
      each.work?.$case === "replicate" && names.includes(each.volume)
        ? { job: each, epoch: each.work.value.epoch }
        : [],
    );
    if (members.length < names.length) throw unavailable("a volume of the group has no job");
    const pull = async (): Promise<void> => {
      const home = world.workers.get(job.peerNodeId)?.daemon;
      const { stores, takenMs } = await daemon.request(job.peerNodeId, home?.process, () => ({
        stores: members.map((each) => host.jobs.copies.beginTransfer(each.job, each.epoch)),
        takenMs: world.scheduler.nowMs,
      }));
      await clock.sleep(host.diskMs, signal);
      for (const store of stores) store();
      for (const name of names) host.snapshotTimes.set(name, takenMs);
      host.snapshotMs = takenMs;
    };
    await members.reduce((inner, each) => () => grantor.transfer(each.job.volume, each.epoch, inner), pull)();
  };
  for (;;) {
    const dueMs = clock.monotonicMs() + work.intervalMs;
    await retry({ clock, signal, delay: 1_000 }, round);
    await grantor.rest(job.volume, Math.max(1_000, dueMs - clock.monotonicMs()), signal);
  }
}
