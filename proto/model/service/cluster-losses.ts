// The names for `--ignore` whose loss depends on the cluster's networks, so that only the managers can find it.

export const CLUSTER_LOSSES = ["networks", "ports"] as const;

export type ClusterLoss = (typeof CLUSTER_LOSSES)[number];
