// The stored fields of autolock, and the other cluster settings that Docker clients send with it.

import type { Feature } from "../feature-finder.ts";

export const AUTOLOCK: Feature = {
  level: 3,
  what: "autolock",
  fields: ["Cluster.spec.autolock?", "Cluster.autolock?", "Node.unlockKeyGeneration?"],
  otherwise: "refuse",
};

/** An older manager drops it, and the next leader probes again. */
const LOCKED_STATUS: Feature = {
  level: 4,
  what: "showing a manager as locked",
  fields: ["Node.status.locked?"],
  otherwise: "store",
};

const SWARM_LABELS: Feature = {
  level: 3,
  what: "a label on the swarm",
  fields: ["Cluster.spec.labels?"],
  otherwise: "refuse",
};

/** They have no effect, so they are not worth an error during an upgrade. */
export const RAFT_SETTINGS: Feature = {
  level: 3,
  what: "a Raft setting",
  fields: ["Cluster.spec.raft?"],
  otherwise: "leave out at first",
};

export const AUTOLOCK_FEATURES: readonly Feature[] = [AUTOLOCK, LOCKED_STATUS, SWARM_LABELS, RAFT_SETTINGS];
