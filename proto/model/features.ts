// Lists the features added to stored objects since the first release. The store checks every write
// (manager/store/transaction.ts). A test compares this list with the .proto files, so that no new field is missed.

import { CLUSTER_CHECK } from "./monitoring/risk.ts";
import { MAINTENANCE_FEATURES } from "./maintenance/features.ts";
import { AUTOLOCK_FEATURES } from "./autolock/features.ts";
import { CA_FEATURES } from "./ca-rotation.ts";
import { type Feature, FeatureFinder } from "./feature-finder.ts";
import { DISCOVERY, PORT_ADDRESS, TUNNEL_FEATURES } from "./network/features.ts";
import { USER_FEATURES } from "./users/features.ts";
import { VOLUME_FEATURES } from "./volume/features.ts";
import { ROUTE_FEATURES } from "./routes/features.ts";
import { NEWER_VALUES } from "./service/newer-values.ts";
import { HOST_GATEWAY } from "./task/host-name.ts";
import { LEVEL } from "./levels.ts";
import { MANAGER_POLICY } from "./manager-policy.ts";
import { RECOVERY } from "./recovery.ts";
import { STACK_VERSIONS } from "./service/stack-versions.ts";
import { STACK_EXPIRY } from "./service/expiry.ts";
import { ONE_OFF } from "./service/one-off.ts";
import { MIGRATED_LEVEL } from "./migrated.ts";

/** Older nodes use the image's name. */
export const IMAGE_DIGEST: Feature = {
  level: 2,
  what: "pinning an image by digest",
  fields: ["TaskSpec.container.imageDigest?", "TaskSpec.placement.imagePlatforms"],
  otherwise: "leave out at first",
};

/** Older nodes are sent no credentials. */
export const REGISTRY_CREDENTIALS: Feature = {
  level: 2,
  what: "storing registry credentials in the cluster",
  fields: ["RegistryCredential"],
  otherwise: "refuse",
};

/** Older nodes are sent one set of credentials per registry. */
export const SERVICE_CREDENTIALS: Feature = {
  level: 3,
  what: "storing registry credentials per service",
  fields: [
    "RegistryCredential.serviceId",
    "RegistryCredential.deploymentId",
    "RegistryCredential.state",
    "RegistryCredential.fromDeployer",
  ],
  otherwise: "refuse",
};

/** Older nodes are not sent the setting. */
export const REDIS: Feature = { level: 2, what: "using Redis", fields: ["RedisSetting"], otherwise: "refuse" };

/** Older nodes must read in order to write, and older leaders would send workers both URLs. */
export const REDIS_WORKER_URL: Feature = {
  level: 3,
  what: "a separate Redis user for workers",
  fields: ["RedisSetting.workerUrl?"],
  otherwise: "refuse",
};

const STACKS: Feature = {
  level: 2,
  what: "deploying or removing a stack",
  fields: ["Deployment", "DeploymentStep", "Service.jobStatus.halted"],
  otherwise: "refuse",
};

/** Older nodes treat them as tasks without a service, and resolve only their first name. */
const ATTACHMENTS: Feature = {
  level: 2,
  what: "a standalone container on a cluster network",
  fields: ["Attachment"],
  otherwise: "refuse",
};

export const USERS: Feature = { level: 3, what: "a user", fields: ["User", "UserCa"], otherwise: "refuse" };

const WEBHOOKS: Feature = {
  level: 2,
  what: "a webhook",
  fields: ["Webhook", "Alert", "WebhookMessage"],
  otherwise: "refuse",
};

/** Older nodes can join with one, because its text has the same format. */
export const JOIN_TOKENS: Feature = {
  level: 3,
  what: "a temporary join token",
  fields: ["JoinToken"],
  otherwise: "refuse",
};

const CERTIFICATES: Feature = {
  level: 3,
  what: "a certificate for a route",
  fields: ["Certificate", "Issuer"],
  otherwise: "refuse",
};

const NEARLY_FULL: Feature = {
  level: 2,
  what: "a node whose disk is nearly full",
  fields: ["Node.description.diskNearlyFull"],
  otherwise: "leave out at first",
};

/** Until it can be stored, no task moves ahead of a shutdown, and the node holds any new ones without starting them. */
const SHUTTING_DOWN: Feature = {
  level: 3,
  what: "a node that is shutting down",
  fields: ["Node.description.shuttingDown"],
  otherwise: "leave out at first",
};

const FILES: Feature = {
  level: 2,
  what: "a secret or a config",
  fields: ["Secret", "Config", "FileVersion", "TaskSpec.container.secrets", "TaskSpec.container.configs"],
  otherwise: "refuse",
  onNodes: true,
};

/** Older nodes would mount it as a file. */
const SECRET_VARIABLES: Feature = {
  level: 4,
  what: "a secret as an environment variable",
  fields: ["secrets", "configs"].flatMap((list) => [
    `TaskSpec.container.${list}.env?`,
    `ServiceSpec.task.container.${list}.env?`,
  ]),
  otherwise: "refuse",
  onNodes: true,
};

const GATEWAY_HOSTS: Feature = {
  level: 2,
  what: "host-gateway as a host address",
  fields: [],
  word: { list: "TaskSpec.container.hosts", pattern: HOST_GATEWAY },
  otherwise: "refuse",
  onNodes: true,
};

const REDIS_LOGS: Feature = {
  level: 2,
  what: "the redis log driver",
  fields: [],
  word: { list: "TaskSpec.container.logDriver", pattern: /^redis$/ },
  otherwise: "refuse",
  onNodes: true,
};

/** Older nodes report no volumes and ignore `Task.volumes`, so their homes are derived from their tasks. */
export const VOLUME_HOMES: Feature = {
  level: 3,
  what: "the home of a volume",
  fields: ["Volume", "Task.volumes?"],
  otherwise: "leave out at first",
};

export const VOLUME_POLICY: Feature = {
  level: 3,
  what: "--on-volume-unavailable",
  fields: ["ServiceSpec.onVolumeUnavailable?", "Cluster.spec.onVolumeUnavailable?"],
  otherwise: "refuse",
};

/** Older nodes ignore the setting. */
export const NETWORK_ISOLATION: Feature = {
  level: 3,
  what: "--network-isolation",
  fields: ["Cluster.spec.networkIsolation?"],
  otherwise: "refuse",
};

const HOST_ANSWERS: Feature = {
  level: 3,
  what: "a node whose host answers without its daemon",
  fields: ["Node.status.hostAnswers?"],
  otherwise: "leave out",
};

/** A restored cluster has one manager, and no older one joins during the hold. */
export const RESTORE_HOLD: Feature = {
  level: 3,
  what: "a held restore",
  fields: ["Cluster.restore", "Task.kept"],
  otherwise: "store",
};

const LOCAL_IMAGE: Feature = {
  level: 3,
  what: "the node that an image was built on",
  fields: [
    "TaskSpec.container.localImage?",
    "DeploymentStep.service.task.container.localImage?",
    "DeploymentStep.specBefore.task.container.localImage?",
  ],
  otherwise: "leave out at first",
};

/** An older leader would start a standby while its predecessor is still stopping. Nothing is stored. */
export const STANDBYS: Feature = {
  level: 3,
  what: "preparing a task before a stop-first update stops the old one",
  fields: [],
  otherwise: "leave out at first",
};

/** An older leader would start such a standby beside its predecessor. Nothing is stored. */
export const DRAIN_STANDBYS: Feature = {
  level: 4,
  what: "preparing a task before a stop-first drain stops the old one",
  fields: [],
  otherwise: "leave out at first",
};

const FOLLOWERS: Feature = {
  level: 4,
  what: "a service that follows another",
  fields: ["TaskSpec.placement.follows", "ServiceSpec.task.placement.follows"],
  otherwise: "refuse",
};

/** Older nodes would give the task a network of its own. */
const SIDECARS: Feature = {
  level: 4,
  what: "sharing another service's network",
  fields: ["TaskSpec.networkOf?", "ServiceSpec.task.networkOf?"],
  otherwise: "refuse",
  onNodes: true,
};

const COMPOSE_LIFECYCLE: Feature = {
  level: 4,
  what: "starting services as in Compose",
  fields: ["TaskSpec.composeLifecycle?", "ServiceSpec.task.composeLifecycle?", "DeploymentStep.afterStart"],
  otherwise: "refuse",
  onNodes: true,
};

const WORKING_SPEC: Feature = {
  level: 3,
  what: "the last version of a service that ran",
  fields: ["Service.workingSpec"],
  otherwise: "leave out at first",
};

/** Older nodes would run the task without them. */
export const ISOLATION_SETTINGS: readonly Feature[] = Object.entries({
  privileged: "--privileged",
  devices: "--device",
  shmBytes: "--shm-size",
  pidMode: "--pid",
  ipcMode: "--ipc",
  seccomp: "a seccomp profile for a service",
  usernsMode: "--userns",
}).map(([field, what]) => ({
  level: 3,
  what,
  fields: [
    `TaskSpec.container.${field}`,
    `DeploymentStep.service.task.container.${field}`,
    `DeploymentStep.specBefore.task.container.${field}`,
  ],
  otherwise: "refuse",
  onNodes: true,
}));

const APPARMOR: Feature = {
  level: 4,
  what: "--security-opt apparmor",
  fields: ["TaskSpec.container.apparmor", "ServiceSpec.task.container.apparmor"],
  otherwise: "refuse",
};

/** Older nodes run every task unconfined. */
const NAMED_APPARMOR: Feature = {
  ...APPARMOR,
  fields: [],
  word: { list: "TaskSpec.container.apparmor", pattern: /^(?!unconfined$)./ },
  onNodes: true,
};

/** Every node reports it, so it must not be what prevents a downgrade. */
export const USER_NAMESPACE_SUPPORT: Feature = {
  level: 3,
  what: "a node's support for user namespaces",
  fields: ["Node.description.userNamespaces?"],
  otherwise: "leave out",
};

/** Deployment steps hold service specs, which "TaskSpec" does not cover. */
function mountFields(...names: readonly string[]): readonly string[] {
  return names.flatMap((name) => [`TaskSpec.container.mounts.${name}`, `ServiceSpec.task.container.mounts.${name}`]);
}

export const MOUNT_OPTIONS: Feature = {
  level: 3,
  what: "an image mount, a tmpfs option or bind-recursive=writable",
  fields: mountFields("image?", "tmpfsOptions", "bindReadOnlyNonRecursive"),
  otherwise: "refuse",
  onNodes: true,
};

export const PROJECT_FILES: Feature = {
  level: 4,
  what: "a mount of project files",
  fields: mountFields("image.files?"),
  otherwise: "refuse",
  onNodes: true,
};

/** Older nodes would mount any stack's volume of that name. */
const VOLUME_STACK: Feature = {
  level: 3,
  what: "a deployer's volume",
  fields: mountFields("volumeStack?"),
  otherwise: "refuse",
  onNodes: true,
};

/** Older nodes bind the literal path. */
export const DOCKER_PATHS: Feature = {
  level: 3,
  what: "mapping a bind of /var/lib/docker",
  fields: mountFields("bindMapped"),
  otherwise: "leave out at first",
};

/** Until it can be stored, a service reads back as if `docker service create` had made it. */
const DOCKER_FORM: Feature = {
  level: 3,
  what: "the form in which a Docker client sent a service",
  fields: ["ServiceSpec.dockerForm?"],
  otherwise: "leave out at first",
};

const IPAM_OPTIONS: Feature = {
  level: 3,
  what: "the IPAM options of a network",
  fields: ["Network.spec.ipamOptions?", "DeploymentStep.network.ipamOptions?"],
  otherwise: "leave out at first",
};

/** Older nodes use only `logDriver` and `logOptions`. Nodes also wait for this level before they write JSON logs. */
export const LOG_CONFIG: Feature = {
  level: 3,
  what: "this log driver or log option",
  fields: [
    "TaskSpec.container.logConfig?",
    "DeploymentStep.service.task.container.logConfig?",
    "DeploymentStep.specBefore.task.container.logConfig?",
  ],
  otherwise: "leave out at first",
};

/** Older nodes ignore the setting. */
export const LOG_DEFAULT: Feature = {
  level: 3,
  what: "a default log driver",
  fields: ["Cluster.spec.defaultLog?"],
  otherwise: "refuse",
};

/** Every new task has it, so it must not prevent a downgrade. A stored default has already raised the level. */
const TASK_LOG_DEFAULT: Feature = {
  level: 3,
  what: "a task's default log driver",
  fields: ["Task.defaultLog?"],
  otherwise: "leave out",
};

/** An older manager may drop them, because older-reasons.ts derives the same from the text beside them. */
const REASONS: Feature = {
  level: 4,
  what: "the reason of a status",
  fields: [
    "Task.status.why?",
    "Node.status.why?",
    "Service.updateStatus.why?",
    "Service.updateStatus.whyStopped?",
    "Deployment.why?",
    "DeploymentStep.why?",
    "VolumeJob.status.why?",
    "VolumeMove.why?",
    "Webhook.why?",
  ],
  otherwise: "store",
};

/** An older manager may drop them, because nodes report them to each new leader. */
const USAGE_ALERTS: Feature = {
  level: 4,
  what: "an alert for memory or a volume's space",
  fields: ["Node.memoryNearlyFull?", "Volume.disk.nearlyFull?"],
  otherwise: "store",
};

const ROUTERS_WEBHOOK: Feature = {
  level: 4,
  what: "--webhook-events routers",
  fields: ["Webhook.routersDigest?"],
  otherwise: "refuse",
};

const IMAGE_CHECK: Feature = {
  level: 4,
  what: "--image-check",
  fields: ["Cluster.spec.imageCheck?", "ImageCheck"],
  otherwise: "refuse",
};

const NEWER_VALUE_FEATURES: readonly Feature[] = Object.entries(NEWER_VALUES).map(([what, uses]) => ({
  level: 3,
  what,
  fields: [],
  isUsedBy: (spec) => uses(spec) === true,
  otherwise: "refuse",
}));

const SHARED_STORAGE: Feature = {
  level: 5,
  what: "the mount option shared-storage",
  fields: ["TaskSpec.container.mounts.sharedStorage?", "ServiceSpec.task.container.mounts.sharedStorage?"],
  otherwise: "refuse",
};

/** An older leader would move a task and leave its record behind. Until it is stored, a home is derived from the tasks. */
export const HOST_PATH_HOMES: Feature = {
  level: 5,
  what: "the home of a host path",
  fields: ["Volume.hostStorage?", "Task.volumes.requiredPaths", "Task.volumes.servedPaths"],
  otherwise: "leave out at first",
};

/** A feature that code refers to (`tx.allows`, `tx.require`) is exported above and must be listed here too. */
export const FEATURES: readonly Feature[] = [
  SHARED_STORAGE,
  HOST_PATH_HOMES,
  // If an older manager drops it, scaling up again only needs the mount option per-node.
  {
    level: 5,
    what: "the volumes that replicas had on each node",
    fields: ["Service.spreadVolumes"],
    otherwise: "store",
  },
  { level: 5, what: "--anonymous-volumes", fields: ["ServiceSpec.anonymousVolumes?"], otherwise: "refuse" },
  // An older manager drops them, and the node reports them again in its next session.
  {
    level: 5,
    what: "a task's anonymous volumes",
    fields: ["Task.status.container.anonymousVolumes?"],
    otherwise: "store",
  },
  {
    level: 5,
    what: "a volume for a project's writable file",
    fields: [],
    word: { list: "TaskSpec.container.mounts.volumeLabels.tsswarm-file", pattern: /^/ },
    otherwise: "refuse",
    onNodes: true,
  },
  IMAGE_DIGEST,
  REGISTRY_CREDENTIALS,
  SERVICE_CREDENTIALS,
  REDIS,
  REDIS_WORKER_URL,
  FILES,
  SECRET_VARIABLES,
  GATEWAY_HOSTS,
  REDIS_LOGS,
  STACKS,
  STACK_EXPIRY,
  STACK_VERSIONS,
  NEARLY_FULL,
  SHUTTING_DOWN,
  WEBHOOKS,
  ROUTERS_WEBHOOK,
  USAGE_ALERTS,
  IMAGE_CHECK,
  CLUSTER_CHECK,
  MIGRATED_LEVEL,
  JOIN_TOKENS,
  MANAGER_POLICY,
  ...CA_FEATURES,
  USERS,
  ...USER_FEATURES,
  CERTIFICATES,
  ATTACHMENTS,
  RESTORE_HOLD,
  RECOVERY,
  VOLUME_HOMES,
  VOLUME_POLICY,
  ...VOLUME_FEATURES,
  NETWORK_ISOLATION,
  ...TUNNEL_FEATURES,
  DISCOVERY,
  PORT_ADDRESS,
  HOST_ANSWERS,
  LOCAL_IMAGE,
  STANDBYS,
  DRAIN_STANDBYS,
  FOLLOWERS,
  SIDECARS,
  ONE_OFF,
  COMPOSE_LIFECYCLE,
  LOG_CONFIG,
  LOG_DEFAULT,
  TASK_LOG_DEFAULT,
  MOUNT_OPTIONS,
  PROJECT_FILES,
  VOLUME_STACK,
  DOCKER_PATHS,
  WORKING_SPEC,
  ...NEWER_VALUE_FEATURES,
  DOCKER_FORM,
  IPAM_OPTIONS,
  ...ISOLATION_SETTINGS,
  APPARMOR,
  NAMED_APPARMOR,
  USER_NAMESPACE_SUPPORT,
  ...ROUTE_FEATURES,
  ...AUTOLOCK_FEATURES,
  ...MAINTENANCE_FEATURES,
  REASONS,
];

export const features: FeatureFinder = new FeatureFinder(FEATURES);

/** The level that a node needs to run a task with this spec. */
export function levelForTask(spec: object, finder: FeatureFinder = features): number {
  const needed = finder.in("task", { spec }).filter((feature) => feature.onNodes === true);
  return Math.min(LEVEL, Math.max(1, ...needed.map((feature) => feature.level)));
}
