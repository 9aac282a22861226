// A node's volume job runner with handlers, staging and a leader that the test controls.

import type { JobStore } from "../../../agent/volume/jobs/assigned.ts";
import { type DialPeer, VolumeJobs } from "../../../agent/volume/jobs/jobs.ts";
import type { JobHandler } from "../../../agent/volume/types.ts";
import { type Clock, systemClock } from "../../../proto/base/clock.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { AssignmentChange_Action, AssignmentsMessage_Type } from "../../../proto/gen/dispatcher.ts";
import { type VolumeJob, VolumeJobAssignment } from "../../../proto/gen/volume-jobs.ts";

export interface JobNode {
  readonly jobs: VolumeJobs;
  /** The staged IDs that each sweep kept. */
  readonly sweeps: (readonly string[])[];
  /** Replaces all of the node's jobs. */
  readonly assign: (jobs: readonly VolumeJob[], extra?: Partial<VolumeJobAssignment>) => void;
}

export function jobNode(
  handler: JobHandler = { run: () => Promise.resolve({}) },
  clock: Clock = systemClock,
  store?: JobStore,
): JobNode {
  const sweeps: JobNode["sweeps"] = [];
  const staging = { keepOnly: (ids: ReadonlySet<string>) => Promise.try(() => void sweeps.push([...ids].sort())) };
  const jobs = new VolumeJobs({
    handlerOf: () => Promise.resolve(handler),
    staging,
    store,
    clock,
    logger: silentLogger,
  });
  const assign: JobNode["assign"] = (all, extra) =>
    jobs.take({
      type: AssignmentsMessage_Type.COMPLETE,
      changes: all.map((job) => ({
        action: AssignmentChange_Action.UPDATE,
        item: { $case: "volumeJob", value: { ...VolumeJobAssignment.create(), ...extra, job } },
      })),
    });
  return { jobs, sweeps, assign };
}

/** Connects to the peer without a network, as the node with this ID. */
export function dialInMemory(peer: VolumeJobs, nodeId: string): DialPeer {
  const caller = { kind: "node", nodeId, role: "worker", clusterId: "cluster", addr: "" } as const;
  return () => ({
    client: { pipe: (requests, { signal }) => peer.handlers.pipe(requests, { caller, signal }) },
    close: () => undefined,
  });
}
