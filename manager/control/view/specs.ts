// What viewers see of specifications.

import { never } from "../../../proto/base/assert.ts";
import type {
  BackupRetention,
  BackupSchedule,
  BackupSchedules,
  PreCommand,
  RestoreTestSpec,
} from "../../../proto/gen/backup-specs.ts";
import type { RouteList } from "../../../proto/gen/route-specs.ts";
import type { ManagerPolicy } from "../../../proto/gen/managers.ts";
import type * as Specs from "../../../proto/gen/specs.ts";
import { containerSpec, logConfig } from "./container.ts";
import { type Mask, each, hiddenList, maskOf, omitted } from "./mask.ts";
import { acmeConfig, autoscalePolicy, routeConfig, routerConfig } from "./routes.ts";
import type { StackFailover } from "../../../proto/gen/stack-failover.ts";

export const platform: Mask<Specs.Platform> = maskOf<Specs.Platform>()(["architecture", "os"], {});

export const ports: Mask<readonly Specs.PortConfig[]> = each(
  maskOf<Specs.PortConfig>()(
    ["name", "protocol", "targetPort", "publishedPort", "publishMode", "hostIp", "keptOpen", "behindFirewall"],
    {},
  ),
);

export const genericResources: Mask<readonly Specs.GenericResource[]> = each(
  maskOf<Specs.GenericResource>()(["kind", "count", "names"], {}),
);

export const resources: Mask<Specs.Resources> = maskOf<Specs.Resources>()(
  ["nanoCpus", "memoryBytes", "pids", "memorySwapBytes", "memorySwappiness", "inheritsPids"],
  { generic: genericResources },
);

export const taskSpec: Mask<Specs.TaskSpec> = maskOf<Specs.TaskSpec>()(["forceUpdate", "composeLifecycle"], {
  volumeRenewal: (id) => id,
  container: containerSpec,
  discovery: maskOf<Specs.Discovery>()(["links", "containerName"], {}),
  oneOff: maskOf<Specs.OneOff>()(["serviceId", "serviceName", "serviceLabels", "stdin"], {
    claims: hiddenList,
    scratch: () => undefined,
  }),
  networkOf: maskOf<Specs.SharedNetwork>()(["service", "awaitsHealth"], {}),
  limits: resources,
  reservations: resources,
  restart: maskOf<Specs.RestartPolicy>()(["condition", "delayMs", "maxAttempts", "windowMs", "maxDelayMs"], {}),
  placement: maskOf<Specs.Placement>()(
    ["constraints", "maxReplicasPerNode", "strategy", "affinities", "follows", "beside"],
    {
      preferences: each(maskOf<Specs.PlacementPreference>()(["spread"], {})),
      platforms: each(platform),
      imagePlatforms: each(platform),
    },
  ),
  networks: each(maskOf<Specs.NetworkAttachmentConfig>()(["target", "aliases", "addresses", "driverOptions"], {})),
});

export const restoreTestSpec: Mask<RestoreTestSpec> = maskOf<RestoreTestSpec>()(
  ["cron", "timeZone", "timeoutMs", "service"],
  { command: hiddenList },
);

export const backupSchedule: Mask<BackupSchedule> = maskOf<BackupSchedule>()(
  ["volume", "destination", "cron", "timeZone"],
  {
    preCommand: maskOf<PreCommand>()(["service", "timeoutMs"], { args: hiddenList }),
    test: restoreTestSpec,
    keep: maskOf<BackupRetention>()(["last", "hourly", "daily", "weekly", "monthly", "yearly"], {}),
  },
);

const schedule = maskOf<Specs.CronSchedule>()(["expression", "timeZone", "concurrency"], {});
const replicated = maskOf<Specs.ReplicatedService>()(["replicas"], {});
const global = maskOf<Specs.GlobalService>()([], {});
const replicatedJob = maskOf<Specs.ReplicatedJob>()(["maxConcurrent", "totalCompletions"], { schedule });
const globalJob = maskOf<Specs.GlobalJob>()([], { schedule });

function mode(given: NonNullable<Specs.ServiceSpec["mode"]>): Specs.ServiceSpec["mode"] {
  switch (given.$case) {
    case "replicated":
      return { ...given, value: replicated(given.value) };
    case "global":
      return { ...given, value: global(given.value) };
    case "replicatedJob":
      return { ...given, value: replicatedJob(given.value) };
    case "globalJob":
      return { ...given, value: globalJob(given.value) };
    default:
      return never(given);
  }
}

const updateConfig = maskOf<Specs.UpdateConfig>()(
  ["parallelism", "delayMs", "monitorMs", "failureAction", "maxFailureRatio", "order", "progressDeadlineMs"],
  {},
);

export const serviceSpec: Mask<Specs.ServiceSpec> = maskOf<Specs.ServiceSpec>()(
  ["name", "labels", "minAvailable", "onVolumeUnavailable", "anonymousVolumes"],
  {
    task: taskSpec,
    mode,
    endpoint: maskOf<Specs.EndpointSpec>()(["mode", "bypassFirewall"], { ports }),
    update: updateConfig,
    rollback: updateConfig,
    onDisconnect: maskOf<Specs.DisconnectPolicy>()(["action", "replaceAfterMs"], {}),
    rebalance: maskOf<Specs.RebalancePolicy>()(["automatic", "movesPerMinute"], {}),
    // It holds values as a Docker client sent them, and fingerprints of the stored ones.
    dockerForm: omitted,
    routes: maskOf<RouteList>()([], { routes: each(routeConfig) }),
    autoscale: autoscalePolicy,
    // Like any command, it may hold a password.
    scrub: omitted,
    failover: maskOf<StackFailover>()(["maxLossMs"], {}),
    backups: maskOf<BackupSchedules>()([], {
      schedules: each(backupSchedule),
    }),
  },
);

export const ipam: Mask<readonly Specs.IpamConfig[]> = each(
  maskOf<Specs.IpamConfig>()(["subnet", "ipRange", "gateway"], {}),
);

export const networkSpec: Mask<Specs.NetworkSpec> = maskOf<Specs.NetworkSpec>()(
  ["name", "labels", "driver", "options", "internal", "attachable", "ingress", "ipv6"],
  { ipam, ipamOptions: maskOf<Specs.IpamOptions>()(["values"], {}) },
);

export const nodeSpec: Mask<Specs.NodeSpec> = maskOf<Specs.NodeSpec>()(
  ["name", "labels", "role", "availability", "drainForce", "drainMovesVolumes", "relay"],
  {},
);

export const fileSpec: Mask<Specs.FileSpec> = maskOf<Specs.FileSpec>()(["name", "labels", "templateDriver"], {});

export const addressPools: Mask<readonly Specs.AddressPool[]> = each(maskOf<Specs.AddressPool>()(["base", "size"], {}));

export const clusterSpec: Mask<Specs.ClusterSpec> = maskOf<Specs.ClusterSpec>()(
  [
    ...(["name", "taskHistoryLimit", "taskHistoryBytes", "taskHistoryAgeMs", "heartbeatPeriodMs"] as const),
    ...([
      "nodeCertExpiryMs",
      "nodePruneAfterMs",
      "dataPathPort",
      "onVolumeUnavailable",
      "networkIsolation",
      "autolock",
    ] as const),
    ...(["encryptDataPath", "tunnelPort", "imageCheck", "rebootWindow", "rebootTimeZone", "trashPeriodMs"] as const),
  ],
  {
    addressPools,
    defaultLog: logConfig,
    router: routerConfig,
    acme: acmeConfig,
    managers: maskOf<ManagerPolicy>()(["count", "constraints", "replaceAfterMs"], {}),
    labels: maskOf<Specs.SwarmLabels>()(["values"], {}),
    raft: maskOf<Specs.RaftSettings>()(
      ["snapshotInterval", "keepOldSnapshots", "logEntriesForSlowFollowers", "electionTick", "heartbeatTick"],
      {},
    ),
  },
);
