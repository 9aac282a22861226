// The names for `--ignore` whose loss depends on the cluster's networks, so that only the managers can find it.

export const CLUSTER_LOSSES = ["networks", "ports"] as const;

export type ClusterLoss = (typeof CLUSTER_LOSSES)[number];

/** Deploys beside services that are already unavailable. It is not stored with the stack's files. */
export const IGNORE_UNAVAILABLE = "unavailable";
