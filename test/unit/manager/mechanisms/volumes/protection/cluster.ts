// A fake cluster of three managers, in which the service db runs on a protected volume on a, with its standby on b.

import { armLease, isLease } from "../../../../../../manager/mechanisms/volumes/failover/leases.ts";
import { NodeRole } from "../../../../../../proto/gen/specs.ts";
import { VolumeLeaseRequest } from "../../../../../../proto/gen/volume-jobs.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import { EpochCluster, replicated } from "../../../../../support/clusters/epoch-cluster.ts";
import type { SpecOptions } from "../../../../../support/clusters/volume-cluster.ts";

export function unarmedCluster(options: SpecOptions = {}, cluster = new EpochCluster()): EpochCluster {
  cluster.nowMs = Date.UTC(2030, 0, 1);
  for (const id of ["a", "b", "c"])
    cluster.changeNode(id, (node) => ({
      ...node,
      role: NodeRole.MANAGER,
      description: { ...node.description, engineVersion: "0.4.0" },
      spec: { ...node.spec, role: NodeRole.MANAGER },
    }));
  cluster.start("db", [replicated("data", { "replica-interval": "10s", "failover-max-loss": "1m" })], options);
  return cluster;
}

export function arm(cluster: EpochCluster): EpochCluster {
  for (const { id, peerNodeId, volume } of cluster.view.volumeJobs.all().filter(isLease))
    cluster.commit((tx) => armLease(tx, peerNodeId, VolumeLeaseRequest.create({ leaseId: id, volume })));
  cluster.settle();
  return cluster;
}

export function protectedCluster(options: SpecOptions = {}): EpochCluster {
  return arm(unarmedCluster(options));
}

/** Its nodes run this release, so its lease is short. */
export function upgradedCluster(): EpochCluster {
  const cluster = protectedCluster();
  for (const id of ["a", "b", "c"])
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  cluster.settle();
  return arm(cluster);
}
