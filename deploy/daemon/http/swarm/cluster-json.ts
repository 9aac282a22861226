// The cluster in the JSON shape of Docker's Engine API.

import { NS_PER_MS } from "../../../../proto/base/units.ts";
import type { Cluster } from "../../../../proto/gen/objects.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { effectivePools } from "../../../../proto/model/network/pools.ts";
import { normalizeCluster } from "../../../../proto/model/objects.ts";
import { unlessDefault } from "../../../../proto/model/task/log-driver.ts";
import { metaFields } from "../../../docker/json/objects.ts";
import { swarmSettingsJson } from "../../../docker/json/swarm/swarm-settings.ts";
import { type Json, compact } from "../../../docker/json/value.ts";
import { tlsInfoJson } from "./cluster-ca.ts";

/** Omits the join tokens. */
export function clusterJson(cluster: Cluster): Readonly<Record<string, Json>> {
  const { id, meta, rootCa, spec } = normalizeCluster(cluster);
  const pools = effectivePools(spec);
  const log = unlessDefault(spec.defaultLog);
  const { EncryptionConfig, Labels, Raft } = swarmSettingsJson(spec);
  return {
    ID: id,
    ...metaFields(meta),
    Spec: {
      Name: spec.name,
      Labels,
      Orchestration: { TaskHistoryRetentionLimit: spec.taskHistoryLimit ?? DEFAULTS.taskHistoryLimit },
      Raft,
      Dispatcher: { HeartbeatPeriod: (spec.heartbeatPeriodMs ?? DEFAULTS.heartbeatPeriodMs) * NS_PER_MS },
      CAConfig: {
        NodeCertExpiry: (spec.nodeCertExpiryMs ?? DEFAULTS.nodeCertExpiryMs) * NS_PER_MS,
        ...compact({ ForceRotate: rootCa.forceRotate }),
      },
      TaskDefaults: log === undefined ? {} : { LogDriver: { Name: log.driver, ...compact({ Options: log.options }) } },
      EncryptionConfig,
    },
    TLSInfo: tlsInfoJson(cluster),
    RootRotationInProgress: rootCa.rotation !== undefined,
    DefaultAddrPool: pools.map(({ base }) => base),
    SubnetSize: pools[0]?.size ?? 0,
    DataPathPort: spec.dataPathPort || DEFAULTS.dataPathPort,
  };
}
