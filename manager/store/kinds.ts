// Every kind of stored object, described in one place: tables, transactions, log, snapshots, events, what new leaders are shown and what
// those who watch see follow from it. A kind that control.proto has and this file has not does not compile.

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
} from "../../proto/gen/objects.ts";
import { RedisSetting } from "../../proto/gen/redis.ts";
import { VolumeCopy } from "../../proto/gen/volumes.ts";
import {
  type WholeAttachment,
  type WholeCluster,
  type WholeFile,
  type WholeFileVersion,
  type WholeNetwork,
  type WholeNode,
  type WholeRedisSetting,
  type WholeRegistryCredential,
  type WholeRevision,
  type WholeService,
  type WholeTask,
  type WholeVolumeCopy,
  wholeAttachment,
  wholeCluster,
  wholeFile,
  wholeFileVersion,
  wholeNetwork,
  wholeNode,
  wholeRedisSetting,
  wholeRegistryCredential,
  wholeRevision,
  wholeService,
  wholeTask,
} from "../../proto/model/objects.ts";
import { Deployment, DeploymentStep } from "../../proto/gen/stacks.ts";
import { type Step, type WholeDeployment, withMeta } from "../../proto/model/stack.ts";
import { Alert, Webhook, WebhookMessage } from "../../proto/gen/alerts.ts";
import type { WholeAlert, WholeWebhook, WholeWebhookMessage } from "../../proto/model/webhook.ts";
import { type KindDescriptor, type KindName, by } from "./kind.ts";
import { type SlotName, isSameSlot, slotKey } from "./slot-name.ts";

/** Kind by kind the type of its objects, and by what they are looked up besides their id. `tx.services` reads and writes the kind `service`. */
interface Types {
  readonly cluster: { readonly object: WholeCluster; readonly lookups: unknown };
  readonly node: { readonly object: WholeNode; readonly lookups: unknown };
  readonly network: {
    readonly object: WholeNetwork;
    readonly lookups: {
      /** One at most. */
      readonly byName: string;
    };
  };
  readonly redisSetting: { readonly object: WholeRedisSetting; readonly lookups: unknown };
  readonly secret: FileType;
  readonly config: FileType;
  readonly fileVersion: { readonly object: WholeFileVersion; readonly lookups: { readonly byFile: string } };
  readonly attachment: {
    readonly object: WholeAttachment;
    readonly lookups: { readonly byNode: string; readonly byNetwork: string };
  };
  readonly volume: {
    readonly object: WholeVolumeCopy;
    readonly lookups: { readonly byName: string; readonly byNode: string };
  };
  readonly service: {
    readonly object: WholeService;
    readonly lookups: {
      /** Several only while one of them is being removed. */
      readonly byName: string;
      /** Asked for "removing": those with `pendingDelete`. */
      readonly byState: string;
    };
  };
  readonly task: {
    readonly object: WholeTask;
    readonly lookups: {
      readonly byService: string;
      /** Those without a node under "". */
      readonly byNode: string;
      /** By the slot's name, or by its key, which costs less where it is at hand. */
      readonly bySlot: SlotName | string;
    };
  };
  readonly revision: { readonly object: WholeRevision; readonly lookups: { readonly byService: string } };
  readonly deployment: { readonly object: WholeDeployment; readonly lookups: { readonly byStack: string } };
  readonly deploymentStep: {
    readonly object: Step;
    readonly lookups: { readonly byDeployment: string; readonly byObject: string };
  };
  readonly webhook: { readonly object: WholeWebhook; readonly lookups: unknown };
  readonly alert: { readonly object: WholeAlert; readonly lookups: { readonly byObject: string } };
  readonly webhookMessage: { readonly object: WholeWebhookMessage; readonly lookups: { readonly byWebhook: string } };
  readonly registryCredential: {
    readonly object: WholeRegistryCredential;
    readonly lookups: {
      /** The cluster's login and those of services, by the name that images have for the registry. */
      readonly byRegistry: string;
      readonly byService: string;
      readonly byDeployment: string;
    };
  };
}

interface FileType {
  readonly object: WholeFile;
  readonly lookups: {
    /** One at most, whatever the case of its letters. */
    readonly byName: string;
  };
}

const FILE = {
  message: StoredFile,
  whole: wholeFile,
  lookups: {
    byName: { ...by(({ spec }: WholeFile) => spec.name.toLowerCase()), keyAsked: (name: string) => name.toLowerCase() },
  },
  secrets: {},
};

export type Kind = KindName;
export type Objects = { readonly [K in Kind]: Types[K]["object"] };
export type Lookups = { readonly [K in Kind]: Types[K]["lookups"] };

/** In the order in which snapshots hold them: what is referred to comes before what refers to it. */
export const KINDS: { readonly [K in Kind]: KindDescriptor<K, Objects[K], Lookups[K]> } = {
  cluster: {
    message: Cluster,
    whole: wholeCluster,
    lookups: {},
    secrets: {
      "rootCa.caKeyPem": "shown to nobody",
      "rootCa.joinTokenWorker": "shown to operators",
      "rootCa.joinTokenManager": "shown to operators",
    },
  },
  node: { message: Node, whole: wholeNode, lookups: {}, secrets: {} },
  network: { message: Network, whole: wholeNetwork, lookups: { byName: by(({ spec }) => spec.name) }, secrets: {} },
  secret: FILE,
  config: FILE,
  fileVersion: {
    message: FileVersion,
    whole: wholeFileVersion,
    lookups: { byFile: by(({ fileId }) => fileId) },
    secrets: { data: "shown to nobody" },
  },
  attachment: {
    message: Attachment,
    whole: wholeAttachment,
    lookups: { byNode: by(({ nodeId }) => nodeId), byNetwork: by(({ networkId }) => networkId) },
    secrets: {},
  },
  volume: {
    message: VolumeCopy,
    whole: withMeta,
    lookups: { byName: by(({ name }) => name), byNode: by(({ nodeId }) => nodeId) },
    secrets: {},
  },
  service: {
    message: Service,
    whole: wholeService,
    lookups: {
      byName: by(({ spec }) => spec.name),
      byState: by(({ pendingDelete }) => (pendingDelete ? "removing" : "")),
    },
    secrets: {},
    serviceId: ({ id }) => id,
  },
  task: {
    message: Task,
    whole: wholeTask,
    lookups: {
      byService: by(({ serviceId }) => serviceId),
      byNode: by(({ nodeId }) => nodeId),
      bySlot: {
        keyOf: slotKey,
        isSame: isSameSlot,
        keyAsked: (slot) => (typeof slot === "string" ? slot : slotKey(slot)),
      },
    },
    many: true,
    secrets: {},
    serviceId: ({ serviceId }) => serviceId,
  },
  revision: {
    message: Revision,
    whole: wholeRevision,
    lookups: { byService: by(({ serviceId }) => serviceId) },
    secrets: {},
    serviceId: ({ serviceId }) => serviceId,
  },
  deployment: { message: Deployment, whole: withMeta, lookups: { byStack: by(({ stack }) => stack) }, secrets: {} },
  deploymentStep: {
    message: DeploymentStep,
    whole: withMeta,
    lookups: { byDeployment: by(({ deploymentId }) => deploymentId), byObject: by(({ objectId }) => objectId) },
    secrets: {},
  },
  redisSetting: { message: RedisSetting, whole: wholeRedisSetting, lookups: {}, secrets: { url: "shown to nobody" } },
  webhook: {
    message: Webhook,
    whole: withMeta,
    lookups: {},
    secrets: { url: "shown to nobody", secret: "shown to nobody" },
  },
  alert: { message: Alert, whole: withMeta, lookups: { byObject: by(({ objectId }) => objectId) }, secrets: {} },
  webhookMessage: {
    message: WebhookMessage,
    whole: withMeta,
    lookups: { byWebhook: by(({ webhookId }) => webhookId) },
    secrets: {},
  },
  registryCredential: {
    message: RegistryCredential,
    whole: wholeRegistryCredential,
    lookups: {
      byRegistry: by(({ spec }) => spec.registry),
      byService: by(({ serviceId }) => serviceId),
      byDeployment: by(({ deploymentId }) => deploymentId),
    },
    secrets: {
      "spec.password": "shown to nobody",
      "spec.identityToken": "shown to nobody",
      "spec.registryToken": "shown to nobody",
    },
  },
};

export const KIND_NAMES: readonly Kind[] = Object.keys(KINDS) as Kind[];
