// The uses of a volume's replication and failover options that the preceding release rejects.

import type { Mount, ServiceSpec } from "../../gen/specs.ts";
import type { Feature } from "../feature-finder.ts";
import { normalizeServiceSpec } from "../objects.ts";
import { isJob } from "../service/mode.ts";
import { failoverGroupOf, failsOver, sizedOptionsOf } from "./sized.ts";
import { impliesSingleCopy } from "./storage.ts";

const LEVEL_4_INTERVAL_MIN_MS = 10_000;
const LEVEL_4_LEASE_MS = 30_000;

export const FAILOVER_FEATURES: readonly Feature[] = [
  {
    level: 5,
    what: "the volume option failover-group",
    fields: [],
    isUsedByTask: ({ container }) => container?.mounts.some((mount) => failoverGroupOf(mount) !== undefined) === true,
    otherwise: "refuse",
    onNodes: true,
  },
  {
    level: 5,
    what: "such a short replica-interval or failover-max-loss",
    fields: [],
    isUsedByTask: ({ container }) => container?.mounts.some(hasShortTimes) === true,
    otherwise: "refuse",
    onNodes: true,
  },
  {
    level: 5,
    what: "automatic failover with several volumes or replicas",
    fields: [],
    isUsedBy: hasSeveral,
    otherwise: "refuse",
  },
];

function hasShortTimes(mount: Mount): boolean {
  const { maxLossMs = Infinity, replicaIntervalMs = LEVEL_4_INTERVAL_MIN_MS } = sizedOptionsOf(mount) ?? {};
  return replicaIntervalMs < LEVEL_4_INTERVAL_MIN_MS || maxLossMs < 2 * replicaIntervalMs + LEVEL_4_LEASE_MS;
}

function hasSeveral(requested: ServiceSpec): boolean {
  const written = requested.task?.container?.mounts.filter((mount) => !mount.readOnly && failsOver(mount)) ?? [];
  if (written.length === 0) return false;
  const spec = normalizeServiceSpec(requested);
  const isImplied = (mount: Mount): boolean => mount.volumeSingleCopy !== true && impliesSingleCopy(spec, mount);
  return !isJob(spec) && (new Set(written.map(({ source }) => source)).size > 1 || written.some(isImplied));
}
