// Describes every kind of stored object in one place. Tables, transactions, the log, snapshots, events, resyncs and
// watches all derive from it. Omitting a kind that control.proto defines is a compile error.

import {
  Attachment,
  Cluster,
  FileVersion,
  type Meta,
  Network,
  Node,
  RegistryCredential,
  Revision,
  Service,
  StoredFile,
  Task,
} from "../../proto/gen/objects.ts";
import { Certificate, Issuer } from "../../proto/gen/certificates.ts";
import { RestoreTest } from "../../proto/gen/restore-tests.ts";
import type { NormalizedCertificate, NormalizedIssuer } from "../../proto/model/routes/certificates.ts";
import { JoinToken } from "../../proto/gen/join-tokens.ts";
import type { NormalizedJoinToken } from "../../proto/model/stored-join-token.ts";
import { RedisSetting } from "../../proto/gen/redis.ts";
import { SignIn, SsoProvider } from "../../proto/gen/sso.ts";
import { User, UserCa } from "../../proto/gen/users.ts";
import { BackupDestination, BackupState, VolumeRestore } from "../../proto/gen/backups.ts";
import { VolumeJob } from "../../proto/gen/volume-jobs.ts";
import { VolumeMove } from "../../proto/gen/volume-moves.ts";
import {
  type NormalizedBackupDestination,
  type NormalizedBackupState,
  type NormalizedVolumeJob,
  type NormalizedVolumeMove,
  type NormalizedRestoreTest,
  type NormalizedVolumeRestore,
  normalizeVolumeJob,
} from "../../proto/model/volume/objects.ts";
import { VolumeCopy } from "../../proto/gen/volumes.ts";
import {
  type NormalizedAttachment,
  type NormalizedCluster,
  type NormalizedFile,
  type NormalizedFileVersion,
  type NormalizedNetwork,
  type NormalizedNode,
  type NormalizedRedisSetting,
  type NormalizedRegistryCredential,
  type NormalizedRevision,
  type NormalizedService,
  type NormalizedTask,
  type NormalizedVolumeCopy,
  normalizeAttachment,
  normalizeCluster,
  normalizeFile,
  normalizeFileVersion,
  normalizeNetwork,
  normalizeNode,
  normalizeRedisSetting,
  normalizeRegistryCredential,
  normalizeRevision,
  normalizeService,
  normalizeTask,
} from "../../proto/model/objects.ts";
import { StackVersion } from "../../proto/gen/stack-versions.ts";
import type { NormalizedStackVersion } from "../../proto/model/service/stack-versions.ts";
import { Deployment, DeploymentStep, StackExpiry } from "../../proto/gen/stacks.ts";
import { type NormalizedStep, type NormalizedDeployment, withMeta } from "../../proto/model/service/stack.ts";
import { Alert, ImageCheck, Webhook, WebhookMessage } from "../../proto/gen/alerts.ts";
import { ClusterCheck } from "../../proto/gen/readiness.ts";
import type {
  NormalizedAlert,
  NormalizedWebhook,
  NormalizedWebhookMessage,
} from "../../proto/model/monitoring/webhook.ts";
import {
  type NormalizedSignIn,
  type NormalizedSsoProvider,
  normalizeSignIn,
  normalizeSsoProvider,
} from "../../proto/model/users/sso.ts";
import { type NormalizedUser, type NormalizedUserCa, normalizeUser } from "../../proto/model/users/user.ts";
import { routesOf } from "../../proto/model/routes/routes.ts";
import { type KindDescriptor, type KindName, by, byEach } from "./kind.ts";
import { type SlotName, isSameSlot, slotKey } from "./slot-name.ts";
import { Mount_Type } from "../../proto/gen/specs.ts";
import { isTemplate } from "../../proto/model/task/template.ts";
import type { NormalizedExpiry } from "../../proto/model/service/expiry.ts";
import { isOneOff } from "../../proto/model/service/one-off.ts";

export const ANY_TEMPLATE = "{{";

/** Each kind's object type and secondary indexes. `tx.services` reads and writes the kind `service`. */
interface Types {
  readonly cluster: { readonly object: NormalizedCluster; readonly lookups: unknown };
  readonly node: {
    readonly object: NormalizedNode;
    readonly lookups: {
      /** The key "unreported" finds the nodes with `volumesUnreported`. */
      readonly byVolumeState: string;
    };
  };
  readonly joinToken: { readonly object: NormalizedJoinToken; readonly lookups: { readonly byHash: string } };
  readonly network: {
    readonly object: NormalizedNetwork;
    readonly lookups: {
      /** Unique. */
      readonly byName: string;
    };
  };
  readonly redisSetting: { readonly object: NormalizedRedisSetting; readonly lookups: unknown };
  readonly secret: FileType;
  readonly config: FileType;
  readonly fileVersion: { readonly object: NormalizedFileVersion; readonly lookups: { readonly byFile: string } };
  readonly attachment: {
    readonly object: NormalizedAttachment;
    readonly lookups: { readonly byNode: string; readonly byNetwork: string };
  };
  readonly volume: {
    readonly object: NormalizedVolumeCopy;
    readonly lookups: {
      readonly byName: string;
      readonly byNode: string;
      /** By the names in `homeOf` and `needs`. */
      readonly byServiceName: string;
    };
  };
  readonly volumeMove: { readonly object: NormalizedVolumeMove; readonly lookups: { readonly bySource: string } };
  readonly backupDestination: {
    readonly object: NormalizedBackupDestination;
    readonly lookups: {
      /** Unique. */
      readonly byName: string;
    };
  };
  readonly backupState: { readonly object: NormalizedBackupState; readonly lookups: { readonly byVolume: string } };
  readonly restoreTest: { readonly object: NormalizedRestoreTest; readonly lookups: { readonly byVolume: string } };
  readonly volumeRestore: { readonly object: NormalizedVolumeRestore; readonly lookups: { readonly byVolume: string } };
  readonly volumeJob: {
    readonly object: NormalizedVolumeJob;
    readonly lookups: {
      readonly byVolume: string;
      readonly byOwner: string;
      readonly byNode: string;
      readonly byPeer: string;
    };
  };
  readonly service: {
    readonly object: NormalizedService;
    readonly lookups: {
      /** Unique, except while one of the services is being removed. */
      readonly byName: string;
      /** The key "removing" finds services with `pendingDelete`, and "routed" the others that have routes. */
      readonly byState: string;
      /** Omits services that are being removed. A wildcard is a key like any other. */
      readonly byRouteHost: string;
      /** By name, ignoring case. Omits services without networks. */
      readonly byDnsName: string;
      /** By the names of its volumes, or ANY_TEMPLATE. Omits services that are being removed, as does the next. */
      readonly byVolume: string;
      /** By the names of the services that it follows. */
      readonly byFollowed: string;
      /** By the networks on which the service has virtual IPs. */
      readonly byNetwork: string;
    };
  };
  readonly task: {
    readonly object: NormalizedTask;
    readonly lookups: {
      readonly byService: string;
      /** Unassigned tasks have the key "". */
      readonly byNode: string;
      /** By the networks on which the task has addresses. */
      readonly byNetwork: string;
      /** Accepts a slot name, or its key, which is cheaper if the caller already has it. */
      readonly bySlot: SlotName | string;
    };
  };
  readonly revision: { readonly object: NormalizedRevision; readonly lookups: { readonly byService: string } };
  readonly deployment: { readonly object: NormalizedDeployment; readonly lookups: { readonly byStack: string } };
  readonly deploymentStep: {
    readonly object: NormalizedStep;
    readonly lookups: { readonly byDeployment: string; readonly byObject: string; readonly byFollowed: string };
  };
  readonly stackVersion: { readonly object: NormalizedStackVersion; readonly lookups: { readonly byStack: string } };
  readonly expiration: { readonly object: NormalizedExpiry; readonly lookups: { readonly byStack: string } };
  readonly userCa: { readonly object: NormalizedUserCa; readonly lookups: unknown };
  readonly user: {
    readonly object: NormalizedUser;
    readonly lookups: { readonly byName: string; readonly byMatcher: string };
  };
  readonly ssoProvider: { readonly object: NormalizedSsoProvider; readonly lookups: unknown };
  readonly signIn: { readonly object: NormalizedSignIn; readonly lookups: unknown };
  readonly webhook: { readonly object: NormalizedWebhook; readonly lookups: unknown };
  readonly imageCheck: { readonly object: ImageCheck & { readonly meta: Meta }; readonly lookups: unknown };
  readonly clusterCheck: { readonly object: ClusterCheck & { readonly meta: Meta }; readonly lookups: unknown };
  readonly alert: { readonly object: NormalizedAlert; readonly lookups: { readonly byObject: string } };
  readonly webhookMessage: {
    readonly object: NormalizedWebhookMessage;
    readonly lookups: { readonly byWebhook: string };
  };
  readonly issuer: { readonly object: NormalizedIssuer; readonly lookups: unknown };
  readonly certificate: {
    readonly object: NormalizedCertificate;
    readonly lookups: {
      /** Unique. */
      readonly byHost: string;
    };
  };
  readonly registryCredential: {
    readonly object: NormalizedRegistryCredential;
    readonly lookups: {
      /** Cluster and service credentials, by the registry name used in image references. */
      readonly byRegistry: string;
      readonly byService: string;
      readonly byDeployment: string;
    };
  };
}

interface FileType {
  readonly object: NormalizedFile;
  readonly lookups: {
    /** Unique, ignoring case. */
    readonly byName: string;
  };
}

const FILE = {
  message: StoredFile,
  normalize: normalizeFile,
  lookups: {
    byName: {
      ...by(({ spec }: NormalizedFile) => spec.name.toLowerCase()),
      requestedKey: (name: string) => name.toLowerCase(),
    },
  },
  secrets: {},
};

export type Kind = KindName;
export type Objects = { readonly [K in Kind]: Types[K]["object"] };
export type Lookups = { readonly [K in Kind]: Types[K]["lookups"] };

/** In snapshot order: referenced objects come before the objects that refer to them. */
export const KINDS: { readonly [K in Kind]: KindDescriptor<K, Objects[K], Lookups[K]> } = {
  cluster: {
    message: Cluster,
    normalize: normalizeCluster,
    lookups: {},
    secrets: {
      "autolock.key": "never shown",
      "rootCa.caKeyPem": "never shown",
      "rootCa.rotation.caKeyPem": "never shown",
      "rootCa.joinTokenWorker": "shown to operators",
      "rootCa.joinTokenManager": "shown to operators",
    },
  },
  node: {
    message: Node,
    normalize: normalizeNode,
    lookups: { byVolumeState: by(({ volumesUnreported }) => (volumesUnreported ? "unreported" : "")) },
    secrets: {},
  },
  network: {
    message: Network,
    normalize: normalizeNetwork,
    lookups: { byName: by(({ spec }) => spec.name) },
    secrets: {},
  },
  secret: FILE,
  config: FILE,
  fileVersion: {
    message: FileVersion,
    normalize: normalizeFileVersion,
    lookups: { byFile: by(({ fileId }) => fileId) },
    secrets: { data: "never shown" },
  },
  attachment: {
    message: Attachment,
    normalize: normalizeAttachment,
    lookups: { byNode: by(({ nodeId }) => nodeId), byNetwork: by(({ networkId }) => networkId) },
    secrets: {},
  },
  volume: {
    message: VolumeCopy,
    normalize: withMeta,
    lookups: {
      byName: by(({ name }) => name),
      byNode: by(({ nodeId }) => nodeId),
      byServiceName: byEach({
        keyOf: ({ homeOf, needs }) => [...new Set([...homeOf, ...needs.map(({ service }) => service)])],
        isSame: (a, { b }) => a.homeOf === b.homeOf && a.needs === b.needs,
      }),
    },
    secrets: {},
  },
  volumeMove: {
    message: VolumeMove,
    normalize: withMeta,
    lookups: { bySource: by(({ sourceNodeId }) => sourceNodeId) },
    secrets: {},
  },
  backupDestination: {
    message: BackupDestination,
    normalize: withMeta,
    lookups: { byName: by(({ name }) => name) },
    secrets: {
      "repository.secretAccessKey": "never shown",
      "repository.ssh.privateKey": "never shown",
      "repository.password": "never shown",
      passphrase: "never shown",
    },
  },
  backupState: {
    message: BackupState,
    normalize: withMeta,
    lookups: { byVolume: by(({ volume }) => volume) },
    secrets: {},
  },
  restoreTest: {
    message: RestoreTest,
    normalize: withMeta,
    lookups: { byVolume: by(({ volume }) => volume) },
    secrets: {},
  },
  volumeRestore: {
    message: VolumeRestore,
    normalize: withMeta,
    lookups: { byVolume: by(({ volume }) => volume) },
    secrets: {},
  },
  volumeJob: {
    message: VolumeJob,
    normalize: normalizeVolumeJob,
    lookups: {
      byVolume: by(({ volume }) => volume),
      byOwner: by(({ ownerId }) => ownerId),
      byNode: by(({ nodeId }) => nodeId),
      byPeer: by(({ peerNodeId }) => peerNodeId),
    },
    secrets: {},
  },
  service: {
    message: Service,
    normalize: normalizeService,
    lookups: {
      byName: by(({ spec }) => spec.name),
      byState: by(({ pendingDelete, spec }) => {
        if (pendingDelete) return "removing";
        return isOneOff(spec) ? "one-off" : spec.routes === undefined ? "" : "routed";
      }),
      byRouteHost: byEach({
        keyOf: ({ pendingDelete, spec }) => (pendingDelete ? [] : routesOf(spec).flatMap(({ hosts }) => hosts)),
        isSame: (a, { b }) => a.spec.routes === b.spec.routes && a.pendingDelete === b.pendingDelete,
      }),
      byVolume: byEach({
        keyOf: ({ pendingDelete, spec }) =>
          spec.task.container.mounts
            .filter(({ type }) => type === Mount_Type.VOLUME && !pendingDelete)
            .map(({ source }) => (isTemplate(source) ? ANY_TEMPLATE : source)),
        isSame: (a, { b }) => a.spec === b.spec && a.pendingDelete === b.pendingDelete,
      }),
      byFollowed: byEach({
        keyOf: ({ pendingDelete, spec }) => (pendingDelete ? [] : spec.task.placement.follows),
        isSame: (a, { b }) => a.spec === b.spec && a.pendingDelete === b.pendingDelete,
      }),
      byDnsName: {
        keyOf: ({ spec }) => (spec.task.networks.length === 0 ? [] : [spec.name.toLowerCase()]),
        isSame: (a, { b }) => a.spec === b.spec,
        requestedKey: (name) => name.toLowerCase(),
      },
      byNetwork: byEach({
        keyOf: ({ endpoint }) => endpoint?.virtualAddresses.map(({ networkId }) => networkId) ?? [],
        isSame: (a, { b }) => a.endpoint === b.endpoint,
      }),
    },
    secrets: {},
    serviceId: ({ id }) => id,
  },
  task: {
    message: Task,
    normalize: normalizeTask,
    lookups: {
      byService: by(({ serviceId }) => serviceId),
      byNode: by(({ nodeId }) => nodeId),
      byNetwork: byEach({
        keyOf: ({ networks }) => networks.map(({ networkId }) => networkId),
        isSame: (a, { b }) => a.networks === b.networks,
      }),
      bySlot: {
        keyOf: slotKey,
        isSame: isSameSlot,
        requestedKey: (slot) => (typeof slot === "string" ? slot : slotKey(slot)),
      },
    },
    many: true,
    secrets: {},
    serviceId: ({ serviceId }) => serviceId,
  },
  revision: {
    message: Revision,
    normalize: normalizeRevision,
    lookups: { byService: by(({ serviceId }) => serviceId) },
    secrets: {},
    serviceId: ({ serviceId }) => serviceId,
  },
  deployment: { message: Deployment, normalize: withMeta, lookups: { byStack: by(({ stack }) => stack) }, secrets: {} },
  deploymentStep: {
    message: DeploymentStep,
    normalize: withMeta,
    lookups: {
      byDeployment: by(({ deploymentId }) => deploymentId),
      byObject: by(({ objectId }) => objectId),
      byFollowed: byEach({
        keyOf: ({ service }) => service?.task?.placement?.follows ?? [],
        isSame: (a, { b }) => a.service === b.service,
      }),
    },
    secrets: {},
  },
  stackVersion: {
    message: StackVersion,
    normalize: withMeta,
    lookups: { byStack: by(({ stack }) => stack) },
    secrets: { source: "never shown", fingerprints: "never shown" },
  },
  expiration: {
    message: StackExpiry,
    normalize: withMeta,
    lookups: { byStack: by(({ stack }) => stack) },
    secrets: {},
  },
  redisSetting: {
    message: RedisSetting,
    normalize: normalizeRedisSetting,
    lookups: {},
    secrets: { url: "never shown", workerUrl: "never shown" },
  },
  userCa: { message: UserCa, normalize: withMeta, lookups: {}, secrets: { keyPem: "never shown" } },
  user: {
    message: User,
    normalize: normalizeUser,
    lookups: {
      byName: by(({ spec }) => spec.name),
      byMatcher: byEach({ keyOf: ({ spec }) => spec.sso, isSame: (a, { b }) => a.spec === b.spec }),
    },
    secrets: {},
  },
  ssoProvider: {
    message: SsoProvider,
    normalize: normalizeSsoProvider,
    lookups: {},
    secrets: { clientSecret: "never shown" },
  },
  signIn: { message: SignIn, normalize: normalizeSignIn, lookups: {}, secrets: {} },
  joinToken: {
    message: JoinToken,
    normalize: withMeta,
    lookups: { byHash: by(({ hash }) => hash) },
    secrets: { hash: "never shown" },
  },
  webhook: {
    message: Webhook,
    normalize: withMeta,
    lookups: {},
    secrets: { url: "never shown", secret: "never shown" },
  },
  imageCheck: { message: ImageCheck, normalize: withMeta, lookups: {}, secrets: {} },
  clusterCheck: { message: ClusterCheck, normalize: withMeta, lookups: {}, secrets: { heartbeatUrl: "never shown" } },
  alert: { message: Alert, normalize: withMeta, lookups: { byObject: by(({ objectId }) => objectId) }, secrets: {} },
  webhookMessage: {
    message: WebhookMessage,
    normalize: withMeta,
    lookups: { byWebhook: by(({ webhookId }) => webhookId) },
    secrets: {},
  },
  issuer: { message: Issuer, normalize: withMeta, lookups: {}, secrets: { key: "never shown" } },
  certificate: {
    message: Certificate,
    normalize: withMeta,
    lookups: { byHost: by(({ host }) => host) },
    secrets: { keyPem: "never shown", "order.keyPem": "never shown" },
  },
  registryCredential: {
    message: RegistryCredential,
    normalize: normalizeRegistryCredential,
    lookups: {
      byRegistry: by(({ spec }) => spec.registry),
      byService: by(({ serviceId }) => serviceId),
      byDeployment: by(({ deploymentId }) => deploymentId),
    },
    secrets: {
      "spec.password": "never shown",
      "spec.identityToken": "never shown",
      "spec.registryToken": "never shown",
    },
  },
};

export const KIND_NAMES: readonly Kind[] = Object.keys(KINDS) as Kind[];
