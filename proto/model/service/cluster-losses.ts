// The names for `--ignore` whose loss depends on the cluster's networks, so that only the managers can find it.

export const CLUSTER_LOSSES = ["networks", "ports"] as const;

export type ClusterLoss = (typeof CLUSTER_LOSSES)[number];

/** Lets services that need one host run on different nodes. */
export const SAME_NODE = "same_node";

/** Deploys beside services that are already unavailable. It is not stored with the stack's files. */
export const IGNORE_UNAVAILABLE = "unavailable";
