// The workers' disks, the backup repository and the checks on them.

import type { Hosts } from "../hosts.ts";
import { WORKERS } from "../initial-objects.ts";
import type { WriteChecks } from "../mixed/write-checks.ts";
import type { WorkloadDeps } from "../workload.ts";
import { BackupChecks } from "./checks.ts";
import { NodeJobs } from "./node-jobs.ts";
import { SimRepository } from "./repository.ts";
import { type Situations, noSituations } from "./situations.ts";

interface Deps extends WorkloadDeps {
  /** What really runs on the workers. */
  readonly hosts: Hosts;
  /** For workloads in which no volume is shared or given up. */
  readonly writes?: WriteChecks;
}

export interface BackupWorld extends Deps {
  readonly checks: BackupChecks;
  /** By node ID. */
  readonly nodes: ReadonlyMap<string, NodeJobs>;
  readonly repository: SimRepository;
  readonly situations: Situations;
}

export function withBackups<T extends Deps>(deps: T, nodeIds: readonly string[] = WORKERS): BackupWorld & T {
  const situations = noSituations();
  const checks = new BackupChecks(deps, deps.hosts, situations);
  const nodes = new Map<string, NodeJobs>();
  const world = { ...deps, checks, nodes, repository: new SimRepository(deps, situations), situations };
  for (const id of nodeIds) nodes.set(id, new NodeJobs(id, world));
  return world;
}
