// What viewers see of the stored objects other than services and tasks.

import type { Autolock } from "../../../proto/gen/autolock.ts";
import type { NodeCertificate, RootRotation } from "../../../proto/gen/ca-rotation.ts";
import type { ManagerPolicyStatus, ManagerReplacement, ManagerVacancy } from "../../../proto/gen/managers.ts";
import type { DrainStart, RoleChangeStart } from "../../../proto/gen/node-starts.ts";
import type * as Objects from "../../../proto/gen/objects.ts";
import type { TunnelSupport } from "../../../proto/gen/tunnel.ts";
import type { Deployment, DeploymentStep, StackExpiry, StepReach } from "../../../proto/gen/stacks.ts";
import type {
  LostWrites,
  VolumeActivation,
  VolumeCopy,
  VolumeDisk,
  VolumeProtection,
  VolumeRetirement,
} from "../../../proto/gen/volumes.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";
import { type Mask, each, maskOf, omitted } from "./mask.ts";
import { clusterSpec, fileSpec, ipam, networkSpec, nodeSpec, platform, resources, serviceSpec } from "./specs.ts";
import { progressText, reasonMask } from "./text.ts";
import { withoutCause } from "../../../proto/model/users/hidden.ts";
import type { Rewind } from "../../../proto/gen/release-data.ts";

export const meta: Mask<Objects.Meta> = maskOf<Objects.Meta>()(["version", "createdAtMs", "updatedAtMs"], {});

export const cluster: Mask<Objects.Cluster> = maskOf<Objects.Cluster>()(
  ["id", "needsLevel", "migratedLevel", "tunnelKeyGeneration"],
  {
    meta,
    spec: clusterSpec,
    managers: maskOf<ManagerPolicyStatus>()(["eligibleNodeIds"], {
      vacancy: maskOf<ManagerVacancy>()(["nodeId", "nodeName", "sinceAtMs", "problem", "locked"], {}),
      replacement: maskOf<ManagerReplacement>()(
        [
          "state",
          "oldNodeId",
          "oldNodeName",
          "newNodeId",
          "newNodeName",
          "startedAtMs",
          "promotedByUser",
          "reason",
          "warnings",
        ],
        {},
      ),
    }),
    autolock: maskOf<Autolock>()(["generation"], { key: () => "" }),
    rootCa: maskOf<Objects.RootCa>()(["caCertPem", "caDigest", "forceRotate"], {
      rotation: maskOf<RootRotation>()(["phase", "caCertPem", "caDigest", "endorsement", "author", "startedAtMs"], {
        caKeyPem: () => new Uint8Array(0),
      }),
      caKeyPem: () => new Uint8Array(0),
      joinTokenWorker: () => HIDDEN,
      joinTokenManager: () => HIDDEN,
    }),
    recovery: () => undefined,
    restoredProtection: () => undefined,
    removedManagers: () => undefined,
    maintenance: () => undefined,
    restore: maskOf<Objects.RestoreHold>()(
      ["restoredAtMs", "applying", "unreportedNodeIds", "nodeId", "replacedNodeIds", "unknownNodes"],
      {},
    ),
  },
);

export const tunnelSupport: Mask<TunnelSupport> = maskOf<TunnelSupport>()(
  ["implementation", "publicKey", "nextPublicKey", "localAddr", "ownAddrs"],
  {},
);

export const nodeDescription: Mask<Objects.NodeDescription> = maskOf<Objects.NodeDescription>()(
  [
    "hostname",
    "engineVersion",
    "engineLabels",
    "kernelVersion",
    "diskNearlyFull",
    "shuttingDown",
    "userNamespaces",
    "rejoinHash",
  ],
  {
    platform,
    resources,
    firewall: maskOf<Objects.NodeFirewall>()(["name", "error"], {
      allowed: each(maskOf<Objects.AllowedPorts>()(["protocol", "first", "last"], {})),
    }),
    limitSupport: maskOf<Objects.LimitSupport>()(["missing"], {}),
    dataPath: maskOf<Objects.DataPath>()(["addr", "mtu", "segmentsTunnels", "subnets"], {}),
    volumeSupport: maskOf<Objects.VolumeSupport>()(["rsync", "restic", "btrfs", "drivers"], {}),
    tunnel: tunnelSupport,
  },
);

export const node: Mask<Objects.Node> = maskOf<Objects.Node>()(
  [
    "id",
    "role",
    "certExpiresAtMs",
    "mayRejoin",
    "memoryNearlyFull",
    "volumesUnreported",
    "heldRootDigest",
    "ingressAddresses",
    "unlockKeyGeneration",
    "tunnelKeyGeneration",
  ],
  {
    meta,
    spec: nodeSpec,
    imageTags: () => [],
    hostOrder: () => undefined,
    host: () => undefined,
    readPaths: () => undefined,
    pathMounts: () => [],
    trashPressure: omitted,
    usedByDeployer: omitted,
    drainStart: maskOf<DrainStart>()(["author", "startedAtMs", "earlierAvailability"], {}),
    roleChangeStart: maskOf<RoleChangeStart>()(["author", "startedAtMs", "role"], {}),
    description: nodeDescription,
    certificate: maskOf<NodeCertificate>()(["keyHashes", "issuerDigest", "rootDigests"], {}),
    status: maskOf<Objects.NodeStatus>()(["state", "message", "addr", "downAtMs", "hostAnswers", "locked"], {
      why: reasonMask,
    }),
    managerStatus: maskOf<Objects.ManagerStatus>()(["addr", "isDiskFull", "leader", "reachability"], {}),
  },
);

export const network: Mask<Objects.Network> = maskOf<Objects.Network>()(["id", "vni", "mtu"], {
  sharedNames: () => undefined,
  formerDeployers: () => undefined,
  meta,
  spec: networkSpec,
  ipam,
});

export const file: Mask<Objects.StoredFile> = maskOf<Objects.StoredFile>()(
  ["id", "current", "newest", "toUpdate", "author"],
  { meta, spec: fileSpec },
);

export const protection: Mask<VolumeProtection> = maskOf<VolumeProtection>()(
  [
    "maxLossMs",
    "standbyNodeId",
    "standbyHostname",
    "sinceMs",
    "lost",
    "failoverAtMs",
    "shuttingDown",
    "group",
    "isBehind",
  ],
  { problem: withoutCause, disarmReason: () => "" },
);

export const volume: Mask<VolumeCopy> = maskOf<VolumeCopy>()(
  [
    "id",
    "name",
    "nodeId",
    "hostname",
    "homeOf",
    "expiryId",
    "stack",
    "hasData",
    "stale",
    "shared",
    "hostStorage",
    "driver",
    "reported",
    "missing",
    "inConflict",
    "undoneEpoch",
    "activationAuthor",
    "origin",
    "restoredFrom",
    "createdAtMs",
  ],
  {
    meta,
    needs: () => [],
    fileExport: omitted,
    markedRemoval: omitted,
    directory: ({ path }) => ({ path, content: "" }),
    disk: maskOf<VolumeDisk>()(
      [
        "state",
        "lineage",
        "epoch",
        "capacityBytes",
        "replicas",
        "replicaIntervalMs",
        "replicatedAtMs",
        "diverged",
        "nearlyFull",
        "growthLimitBytes",
        "growthObstacle",
      ],
      { kept: omitted },
    ),
    activation: maskOf<VolumeActivation>()(["lineage", "epoch", "stagedId", "overwrite", "awaitsLease"], {}),
    protection,
    lostWrites: maskOf<LostWrites>()(
      ["fromMs", "toMs", "failedOverAtMs", "standbyHostname", "epoch", "snapshotId", "group"],
      {},
    ),
    retirement: maskOf<VolumeRetirement>()(["lineage", "epoch", "diverged"], {}),
  },
);

export const deployment: Mask<Deployment> = maskOf<Deployment>()(
  [
    ...(["id", "stack", "number", "requestId", "author", "isRemoval", "state", "timeoutMs", "deadlineAtMs"] as const),
    ...(["hasDefaultTimeout", "noRollback", "failedTaskId", "trashItemId"] as const),
  ],
  {
    meta,
    reason: progressText,
    why: reasonMask,
    fill: () => undefined,
    gathering: () => [],
    rewind: maskOf<Rewind>()(["phase", "to", "before", "volumes", "wasMismatched"], {}),
  },
);

export const step: Mask<DeploymentStep> = maskOf<DeploymentStep>()(
  [
    ...(["id", "deploymentId", "position", "kind", "action", "name", "objectId", "after", "state", "halts"] as const),
    ...(["afterStart", "previousRevision", "runningBefore", "specVersion", "versionBefore", "labelsBefore"] as const),
  ],
  {
    meta,
    message: progressText,
    why: reasonMask,
    network: networkSpec,
    file: fileSpec,
    service: serviceSpec,
    specBefore: serviceSpec,
    specInterrupted: omitted,
    pauseInterrupted: omitted,
    sharedWith: () => [],
    sentFiles: () => [],
    inheritsMetadata: omitted,
    maintenance: omitted,
    backups: omitted,
    reach: maskOf<StepReach>()(["obstaclesBefore", "ignoresThose"], {}),
  },
);

export const expiry: Mask<StackExpiry> = maskOf<StackExpiry>()(
  [
    ...(["id", "stack", "state", "author", "byDeployer", "lifetimeMs", "remainingMs", "expiresAtMs"] as const),
    ...(["renewals", "deploymentId", "lifetimeBeforeMs", "sinceMs", "externalVolumes"] as const),
  ],
  { meta, images: () => [] },
);
