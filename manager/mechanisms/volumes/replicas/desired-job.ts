// A job that the pass of volume replicas wants a node to have.

import type { VolumeJob } from "../../../../proto/gen/volume-jobs.ts";

export type DesiredJob = Pick<VolumeJob, "nodeId" | "ownerId" | "peerNodeId" | "volume"> & {
  readonly work: NonNullable<VolumeJob["work"]>;
};
