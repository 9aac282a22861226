// Describes every kind of stored object in one place. Tables, transactions, the log, snapshots, events, resyncs and
// watches all derive from it. Omitting a kind that control.proto defines is a compile error.

import { followedNames } from "../../../proto/model/service/placement.ts";
import {
  Attachment,
  Cluster,
  FileVersion,
  Network,
  Node,
  RegistryCredential,
  Revision,
  Service,
  StoredFile,
  Task,
} from "../../../proto/gen/objects.ts";
import { Certificate, Issuer } from "../../../proto/gen/certificates.ts";
import { RestoreTest } from "../../../proto/gen/restore-tests.ts";
import { JoinToken } from "../../../proto/gen/join-tokens.ts";
import { RedisSetting } from "../../../proto/gen/redis.ts";
import { SignIn, SsoProvider } from "../../../proto/gen/sso.ts";
import { User, UserCa } from "../../../proto/gen/users.ts";
import { BackupDestination, BackupState, VolumeRestore } from "../../../proto/gen/backups.ts";
import { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import { VolumeMove } from "../../../proto/gen/volume-moves.ts";
import { normalizeVolumeJob } from "../../../proto/model/volume/objects.ts";
import { VolumeCopy } from "../../../proto/gen/volumes.ts";
import {
  type NormalizedFile,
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
} from "../../../proto/model/objects.ts";
import { StackProject } from "../../../proto/gen/stack-projects.ts";
import { StackProtection } from "../../../proto/gen/stack-protection.ts";
import { StackEnvironment } from "../../../proto/gen/stack-variables.ts";
import { StackVersion } from "../../../proto/gen/stack-versions.ts";
import { Deployment, DeploymentStep, StackExpiry } from "../../../proto/gen/stacks.ts";
import { TrashItem } from "../../../proto/gen/trash.ts";
import { TrashedObject } from "../../../proto/gen/trashed-stacks.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { Alert, ImageCheck, Webhook, WebhookMessage } from "../../../proto/gen/alerts.ts";
import { ClusterCheck } from "../../../proto/gen/readiness.ts";
import { normalizeSignIn, normalizeSsoProvider } from "../../../proto/model/users/sso.ts";
import { normalizeUser } from "../../../proto/model/users/user.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { type KindDescriptor, type KindName, by, byEach } from "./kind.ts";
import { isSameSlot, slotKey } from "./slot-name.ts";
import { Mount_Type } from "../../../proto/gen/specs.ts";
import { isTemplate } from "../../../proto/model/task/template.ts";
import { isDown } from "../../../proto/model/node.ts";
import { isOneOff } from "../../../proto/model/service/one-off.ts";
import { failoverGroupsOf } from "../../../proto/model/volume/failover-group.ts";
import { dataSourceOf, storageKindOf } from "../../../proto/model/volume/storage.ts";
import type { Types } from "./kind-types.ts";

export const ANY_TEMPLATE = "{{";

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
    lookups: {
      byVolumeState: by(({ volumesUnreported }) => (volumesUnreported ? "unreported" : "")),
      byState: by((node) => (isDown(node) ? "down" : "")),
    },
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
            .filter((mount) => (mount.type === Mount_Type.VOLUME || storageKindOf(mount) === "host") && !pendingDelete)
            .flatMap((mount) => [...new Set([mount.source, dataSourceOf(mount)])])
            .map((source) => (isTemplate(source) ? ANY_TEMPLATE : source)),
        isSame: (a, { b }) => a.spec === b.spec && a.pendingDelete === b.pendingDelete,
      }),
      byFollowed: byEach({
        keyOf: ({ pendingDelete, spec }) => (pendingDelete ? [] : followedNames(spec.name, spec.task.placement)),
        isSame: (a, { b }) => a.spec === b.spec && a.pendingDelete === b.pendingDelete,
      }),
      byFailoverGroup: byEach({
        keyOf: ({ pendingDelete, spec }) => (pendingDelete ? [] : failoverGroupsOf(spec)),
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
        keyOf: ({ name, service }) => followedNames(name, service?.task?.placement ?? { follows: [] }),
        isSame: (a, { b }) => a.service === b.service,
      }),
    },
    secrets: {},
  },
  stackVersion: {
    message: StackVersion,
    normalize: withMeta,
    lookups: {
      byStack: by(({ stack }) => stack),
      byRevision: byEach({
        keyOf: ({ services }) => services.map(({ revisionId }) => revisionId),
        isSame: (a, { b }) => a.services === b.services,
      }),
    },
    secrets: { source: "never shown", fingerprints: "never shown" },
  },
  stackEnvironment: {
    message: StackEnvironment,
    normalize: withMeta,
    lookups: { byStack: by(({ stack }) => stack) },
    secrets: { values: "never shown", valuesBefore: "never shown" },
  },
  stackProject: {
    message: StackProject,
    normalize: withMeta,
    lookups: { byStack: by(({ stack }) => stack) },
    secrets: {},
  },
  stackProtection: {
    message: StackProtection,
    normalize: withMeta,
    lookups: { byStack: by(({ stack }) => stack) },
    secrets: {},
  },
  trashedObject: {
    message: TrashedObject,
    normalize: withMeta,
    lookups: {
      byStack: by(({ stack }) => stack),
      bySet: by(({ setId }) => setId),
      byPayload: by(({ payloadId }) => payloadId),
    },
    secrets: { data: "never shown" },
  },
  trashItem: {
    message: TrashItem,
    normalize: withMeta,
    lookups: {
      byName: by(({ name }) => name),
      byStack: by(({ stack }) => stack),
      byNode: by(({ content }) => (content?.$case === "volume" ? content.value.nodeId : "")),
    },
    secrets: {},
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
