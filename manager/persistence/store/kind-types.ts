// Each kind's object type and secondary indexes. `tx.services` reads and writes the kind `service`.

import type { Meta } from "../../../proto/gen/objects.ts";
import type { NormalizedCertificate, NormalizedIssuer } from "../../../proto/model/routes/certificates.ts";
import type { NormalizedJoinToken } from "../../../proto/model/stored-join-token.ts";
import type {
  NormalizedBackupDestination,
  NormalizedBackupState,
  NormalizedVolumeJob,
  NormalizedVolumeMove,
  NormalizedRestoreTest,
  NormalizedVolumeRestore,
} from "../../../proto/model/volume/objects.ts";
import type {
  NormalizedAttachment,
  NormalizedCluster,
  NormalizedFile,
  NormalizedFileVersion,
  NormalizedNetwork,
  NormalizedNode,
  NormalizedRedisSetting,
  NormalizedRegistryCredential,
  NormalizedRevision,
  NormalizedService,
  NormalizedTask,
  NormalizedVolumeCopy,
} from "../../../proto/model/objects.ts";
import type { NormalizedStackProject } from "../../../proto/model/service/project-identity.ts";
import type { NormalizedStackEnvironment } from "../../../proto/model/service/stack-variables.ts";
import type { NormalizedStackVersion } from "../../../proto/model/service/stack-versions.ts";
import type { NormalizedStep, NormalizedDeployment } from "../../../proto/model/service/stack.ts";
import type { ImageCheck } from "../../../proto/gen/alerts.ts";
import type { ClusterCheck } from "../../../proto/gen/readiness.ts";
import type {
  NormalizedAlert,
  NormalizedWebhook,
  NormalizedWebhookMessage,
} from "../../../proto/model/monitoring/webhook.ts";
import type { NormalizedSignIn, NormalizedSsoProvider } from "../../../proto/model/users/sso.ts";
import type { NormalizedUser, NormalizedUserCa } from "../../../proto/model/users/user.ts";
import type { NormalizedTrashItem } from "../../../proto/model/trash.ts";
import type { SlotName } from "./slot-name.ts";
import type { NormalizedExpiry } from "../../../proto/model/service/expiry.ts";
import type { StackProtection } from "../../../proto/gen/stack-protection.ts";
import type { TrashedObject } from "../../../proto/gen/trashed-stacks.ts";

export interface Types {
  readonly cluster: { readonly object: NormalizedCluster; readonly lookups: unknown };
  readonly node: {
    readonly object: NormalizedNode;
    readonly lookups: {
      /** The key "unreported" finds the nodes with `volumesUnreported`. */
      readonly byVolumeState: string;
      /** The key "down" finds the nodes that are down. */
      readonly byState: string;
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
      /** The key is one of `failoverGroupsOf`. */
      readonly byFailoverGroup: string;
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
  readonly stackVersion: {
    readonly object: NormalizedStackVersion;
    readonly lookups: { readonly byStack: string; readonly byRevision: string };
  };
  readonly stackEnvironment: {
    readonly object: NormalizedStackEnvironment;
    readonly lookups: { readonly byStack: string };
  };
  readonly stackProject: { readonly object: NormalizedStackProject; readonly lookups: { readonly byStack: string } };
  readonly stackProtection: {
    readonly object: StackProtection & { readonly meta: Meta };
    readonly lookups: { readonly byStack: string };
  };
  readonly expiration: { readonly object: NormalizedExpiry; readonly lookups: { readonly byStack: string } };
  readonly trashedObject: {
    readonly object: TrashedObject & { readonly meta: Meta };
    readonly lookups: { readonly byStack: string; readonly bySet: string; readonly byPayload: string };
  };
  readonly trashItem: {
    readonly object: NormalizedTrashItem;
    readonly lookups: {
      readonly byName: string;
      readonly byStack: string;
      /** Items other than volumes have the key "". */
      readonly byNode: string;
    };
  };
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
