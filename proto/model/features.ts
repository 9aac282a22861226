// Lists the features added to stored objects since the preceding release. The store checks every write
// (manager/persistence/store/transaction.ts). A test compares this list with the .proto files, so that no new field is missed.

import { Mount_Type } from "../gen/specs.ts";
import { type Feature, FeatureFinder } from "./feature-finder.ts";
import { LEVEL } from "./levels.ts";
import { MIGRATED_LEVEL } from "./migrated.ts";
import { LIMITED_VIEWERS } from "./users/stacks.ts";
import { FAILOVER_FEATURES } from "./volume/failover-features.ts";
import { growsAutomatically, sizedOptionsOf } from "./volume/sized.ts";

const SHARED_STORAGE: Feature = {
  level: 5,
  what: "the mount option shared-storage",
  fields: ["TaskSpec.container.mounts.sharedStorage?"],
  otherwise: "refuse",
};

/** An older leader would move a task and leave its record behind. Until it is stored, a home is derived from the tasks. */
export const HOST_PATH_HOMES: Feature = {
  level: 5,
  what: "the home of a host path",
  fields: [
    "Volume.hostStorage?",
    "Volume.fileExport?",
    "Volume.driver?",
    "Task.volumes.requiredPaths",
    "Task.volumes.servedPaths",
    "Task.volumes.pathMounts",
    "Node.readPaths?",
    "Node.pathMounts",
  ],
  otherwise: "leave out at first",
};

const PER_NODE: Feature = {
  level: 5,
  what: "the mount option per-node",
  fields: ["TaskSpec.container.mounts.volumePerNode?"],
  otherwise: "refuse",
};

/** Older managers would reject every later update of the service. */
const BIND_SHARING: Feature = {
  level: 5,
  what: "multi-writer or single-copy on a bind mount",
  fields: [],
  isUsedBy: ({ task }) =>
    task?.container?.mounts.some(
      (mount) => mount.type === Mount_Type.BIND && (mount.volumeShared === true || mount.volumeSingleCopy === true),
    ) === true,
  otherwise: "refuse",
};

export const VOLUME_CONVERSION: Feature = {
  level: 5,
  what: "converting a plain volume",
  fields: ["VolumeJob.work.convert", "TaskSpec.container.mounts.volumeStaysPlain?"],
  otherwise: "refuse",
};

/** Until it is stored, every `up` and `down` is compared with the stack's services. */
export const STACK_PROJECTS: Feature = {
  level: 5,
  what: "the project of a stack",
  fields: ["StackProject"],
  otherwise: "leave out at first",
};

export const TRASH: Feature = {
  level: 5,
  what: "the trash",
  fields: [
    "TrashItem",
    "Node.trashPressure?",
    "Cluster.spec.trashPeriodMs?",
    "VolumeJob.work.purge",
    "TrashedObject",
    "Deployment.trashItemId?",
    "StackVersion.releasedAtMs?",
  ],
  otherwise: "refuse",
};

export const RELEASE_SNAPSHOTS: Feature = {
  level: 5,
  what: "the snapshots of a release",
  fields: ["VolumeJob.work.snapshot", "StackVersion.snapshots?"],
  otherwise: "refuse",
};

export const DATA_ROLLBACK: Feature = {
  level: 5,
  what: "a rollback with data",
  fields: ["Deployment.rewind?", "StackVersion.undoes?"],
  otherwise: "refuse",
};

/** An older node would take such a restore for one from a backup. */
export const RESTORE_SOURCES: Feature = {
  level: 5,
  what: "restoring from a snapshot or the trash",
  fields: ["VolumeRestore.source?", "VolumeJob.work.restore.source?", "VolumeJob.work.restore.keepsHistory?"],
  otherwise: "refuse",
};

/** An older node would ignore what its jobs say about another stack's data. */
export const DATA_FROM: Feature = {
  level: 5,
  what: "--data-from",
  fields: [
    "Deployment.fill?",
    "VolumeRestore.deploymentId?",
    "VolumeJob.work.restore.isFromOtherStack?",
    "VolumeJob.work.scrub",
  ],
  otherwise: "refuse",
};

export const AUTOMATIC_SIZES: Feature = {
  level: 5,
  what: "the volume option size=auto",
  fields: ["VolumeJob.work.limitGrowth"],
  isUsedBy: ({ task }) => task?.container?.mounts.some(growsAutomatically) === true,
  otherwise: "refuse",
};

/** An older standby would grant such a lease for one volume, and could not tell whether it may take over. */
export const GROUP_FAILOVER: Feature = {
  level: 5,
  what: "short leases and the failover of a group",
  fields: [
    "VolumeJob.work.lease.others",
    "VolumeJob.work.lease.isShort?",
    "VolumeJob.work.expireLease",
    "VolumeJob.work.replicate.group",
    "VolumeJob.status.isBehind?",
    "VolumeMove.holdsTasks?",
  ],
  otherwise: "refuse",
};

/** A feature that code refers to (`tx.allows`, `tx.require`) is exported above and must be listed here too. */
export const FEATURES: readonly Feature[] = [
  MIGRATED_LEVEL,
  SHARED_STORAGE,
  HOST_PATH_HOMES,
  PER_NODE,
  BIND_SHARING,
  VOLUME_CONVERSION,
  LIMITED_VIEWERS,
  TRASH,
  RELEASE_SNAPSHOTS,
  DATA_ROLLBACK,
  GROUP_FAILOVER,
  ...FAILOVER_FEATURES,
  // If an older manager drops them, each volume of a group has its own alerts.
  {
    level: 5,
    what: "the status of a failover group",
    fields: ["Volume.protection.group", "Volume.protection.isBehind?", "Volume.lostWrites.group"],
    otherwise: "store",
  },
  // Each leader derives it again from Raft.
  { level: 5, what: "a manager's full disk", fields: ["Node.managerStatus.isDiskFull?"], otherwise: "store" },
  AUTOMATIC_SIZES,
  // Nodes report it again.
  {
    level: 5,
    what: "the growth of a volume",
    fields: ["volume.disk.growthLimitBytes?", "volume.disk.growthObstacle?"],
    otherwise: "store",
  },
  // If an older manager drops them, a rollback with data only has less to choose its snapshots by.
  {
    level: 5,
    what: "the effect of a release",
    fields: ["StackVersion.keepsServices?", "StackVersion.endedAtMs?"],
    otherwise: "store",
  },
  // Older managers would reject every later update of the service.
  {
    level: 5,
    what: "the volume option snapshots",
    fields: [],
    isUsedBy: ({ task }) =>
      task?.container?.mounts.some((mount) => sizedOptionsOf(mount) && "snapshots" in mount.volumeOptions) === true,
    otherwise: "refuse",
  },
  {
    level: 5,
    what: "service run --at",
    fields: ["TaskSpec.oneOff.scratch?", "VolumeJob.work.scratch"],
    otherwise: "refuse",
    onNodes: true,
  },
  // If an older manager drops them, the data goes to the trash without an author.
  {
    level: 5,
    what: "who removed a volume",
    fields: [
      "VolumeJob.remover?",
      "VolumeJob.work.remove.skipsTrash?",
      "Volume.markedRemoval?",
      "VolumeRestore.byDeployer?",
    ],
    otherwise: "store",
  },
  RESTORE_SOURCES,
  {
    level: 5,
    what: "keeping services on one node, which --ignore same_node turns off,",
    fields: ["TaskSpec.placement.beside?"],
    otherwise: "refuse",
  },
  { level: 5, what: "container_name", fields: ["TaskSpec.discovery.containerName?"], otherwise: "leave out at first" },
  STACK_PROJECTS,
  { level: 5, what: "protecting a stack", fields: ["StackProtection"], otherwise: "refuse" },
  { level: 5, what: "storing the variables of a stack", fields: ["StackEnvironment"], otherwise: "refuse" },
  // If an older manager drops them, the earlier releases can no longer be restored, and the next leader records the stack.
  {
    level: 5,
    what: "the releases of a stack",
    fields: ["StackVersion.note?", "StackVersion.services", "StackVersion.state?", "StackVersion.restores?"],
    otherwise: "store",
  },
  // An older leader would run an old migration.
  { level: 5, what: "a rollback of a stack with jobs", fields: ["DeploymentStep.halts?"], otherwise: "refuse" },
  // If an older manager drops it, scaling up again only needs the mount option per-node.
  {
    level: 5,
    what: "the volumes that replicas had on each node",
    fields: ["Service.spreadVolumes"],
    otherwise: "store",
  },
  // An older manager that drops them applies a schedule's retention to all of its backups in any case.
  {
    level: 5,
    what: "the history of backup schedules",
    fields: ["BackupState.endedSchedules", "BackupState.schedules.sinceMs?"],
    otherwise: "store",
  },
  // An older manager drops them, and its retention has no trash in any case.
  {
    level: 5,
    what: "the trash of a lowered retention",
    fields: ["BackupState.shortenedAtMs?", "BackupState.restoredIds"],
    otherwise: "store",
  },
  // An older manager drops it, and the node reports it again in its next session.
  {
    level: 5,
    what: "the limits that a node can enforce",
    fields: ["Node.description.limitSupport?"],
    otherwise: "store",
  },
  // An older manager drops them, and rolls back as it always did.
  {
    level: 5,
    what: "the versions that return after a failed deploy",
    fields: ["DeploymentStep.specInterrupted?", "DeploymentStep.pauseInterrupted?", "DeploymentStep.previousRevision?"],
    otherwise: "store",
  },
  // If an older manager drops it, deploying the stack again may need x-tsswarm.shared_volumes.
  { level: 5, what: "the data that a removed stack shared", fields: ["DeploymentStep.sharedWith"], otherwise: "store" },
  // An older leader drops it, and the client then checks for itself.
  { level: 5, what: "a deploy's check of ports and routes", fields: ["DeploymentStep.reach?"], otherwise: "store" },
  // Only a restore writes it, and a restored cluster starts at this release's level.
  { level: 5, what: "protection after a restore", fields: ["Cluster.restoredProtection?"], otherwise: "store" },
  { level: 5, what: "--allow-metadata", fields: ["TaskSpec.container.allowMetadata?"], otherwise: "refuse" },
  {
    level: 5,
    what: "blocking metadata services",
    fields: ["Service.inheritsMetadata?", "Task.blocksMetadata?", "DeploymentStep.inheritsMetadata?"],
    otherwise: "refuse",
  },
  { level: 5, what: "inherited registry credentials", fields: ["RegistryCredential.inherited"], otherwise: "refuse" },
  { level: 5, what: "shared DNS names of deployers", fields: ["Network.sharedNames?"], otherwise: "refuse" },
  { level: 5, what: "former deployers of a network", fields: ["Network.formerDeployers?"], otherwise: "refuse" },
  // Only a restore writes it.
  {
    level: 5,
    what: "the deployers of a kept task",
    fields: ["Task.kept.service.deployers?", "Task.kept.networks.deployers?", "Task.kept.networks.sharedNames?"],
    otherwise: "store",
  },
  {
    level: 5,
    what: "the names of a kept task's service",
    fields: ["Task.kept.service.discovery?"],
    otherwise: "store",
  },
  // If an older manager drops it, the order counts as old.
  { level: 5, what: "the age of an ACME order", fields: ["Certificate.order.createdAtMs?"], otherwise: "store" },
  // If an older manager drops it, `doctor --cluster` no longer lists these nodes.
  { level: 5, what: "removed managers", fields: ["Cluster.removedManagers?"], otherwise: "store" },
  // An older manager permits such a port anyway. If it drops the option, `doctor --cluster` lists the service.
  {
    level: 5,
    what: "the route option also-published",
    fields: [
      "ServiceSpec.routes.routes.options.alsoPublished?",
      "Cluster.spec.router.dashboard.options.alsoPublished?",
      "Cluster.spec.router.redirects.routes.options.alsoPublished?",
    ],
    otherwise: "store",
  },
  { level: 5, what: "logins over plain HTTP", fields: ["Service.plainLogins?"], otherwise: "refuse" },
  {
    level: 5,
    what: "ports that bypass the firewall",
    fields: ["ServiceSpec.endpoint.bypassFirewall?", "ServiceSpec.endpoint.ports.keptOpen?"],
    otherwise: "refuse",
  },
  {
    level: 5,
    what: "--router-behind-firewall",
    fields: ["Cluster.spec.router.behindFirewall?"],
    otherwise: "refuse",
  },
  // Ports have these only once the state is migrated, and a node reports its firewall again in its next session.
  {
    level: 5,
    what: "applying the nodes' firewalls to published ports",
    fields: [
      "Node.description.firewall?",
      "ServiceSpec.endpoint.ports.behindFirewall?",
      ...["Service.endpoint", "Task", "Task.status", "Task.kept.service"].flatMap((owner) => [
        `${owner}.ports.keptOpen?`,
        `${owner}.ports.behindFirewall?`,
      ]),
    ],
    otherwise: "store",
  },
  { level: 5, what: "limits that nodes may ignore", fields: ["Service.optionalLimits?"], otherwise: "refuse" },
  {
    level: 5,
    what: "pinning an image to its first pull",
    fields: ["TaskSpec.container.pinsLater?", "Task.status.container.pulledDigest?", "Service.firstPull?"],
    otherwise: "leave out",
  },
  {
    level: 5,
    what: "private secret files",
    fields: ["TaskSpec.container.secrets.access?", "TaskSpec.container.configs.access?"],
    otherwise: "leave out",
  },
  {
    level: 5,
    what: "a process limit of -1",
    fields: [],
    isUsedBy: ({ task }) => task?.limits?.pids === -1,
    otherwise: "refuse",
  },
  {
    level: 5,
    what: "an inherited process limit",
    fields: [
      "Service.unlimitedVersion?",
      "TaskSpec.limits.inheritsPids?",
      "TaskSpec.reservations.inheritsPids?",
      "Node.description.resources.inheritsPids?",
      "VolumeJob.work.restoreTest.command.limits.inheritsPids?",
    ],
    otherwise: "leave out at first",
  },
  // An older manager drops it, and the deploy then counts the time without a leader, as that manager does.
  { level: 5, what: "a deploy's default timeout", fields: ["Deployment.hasDefaultTimeout?"], otherwise: "store" },
  // An older manager drops it, and the cancelled operation then shows as failed.
  {
    level: 5,
    what: "the cancellation of an operation",
    fields: [
      "VolumeRestore.isCancelled?",
      "RestoreTest.running.isCancelled?",
      "RestoreTest.ended.isCancelled?",
      "RestoreTest.passed.isCancelled?",
      "RestoreTest.failed.isCancelled?",
      "Cluster.maintenance.isCancelled?",
    ],
    otherwise: "store",
  },
  // An older manager drops it, and a later leader derives it again from the node's tasks and volumes.
  { level: 5, what: "a deployer's use of a disk", fields: ["Node.usedByDeployer?"], otherwise: "store" },
  // An older manager drops it, and then limits the task's start as it always did.
  { level: 5, what: "a task's exclusive data", fields: ["Task.hasExclusiveData?"], otherwise: "store" },
  { level: 5, what: "--renew-anon-volumes", fields: ["TaskSpec.volumeRenewal?"], otherwise: "refuse", onNodes: true },
  { level: 5, what: "a task that renews its volumes", fields: ["Task.renewsVolumes?"], otherwise: "refuse" },
  { level: 5, what: "x-tsswarm.scrub", fields: ["ServiceSpec.scrub?"], otherwise: "refuse" },
  DATA_FROM,
  {
    level: 5,
    what: "x-tsswarm.failover",
    fields: ["ServiceSpec.failover?", "Deployment.gathering"],
    otherwise: "refuse",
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
    what: "sending a project's edits",
    fields: ["TaskSpec.container.mounts.filesChange?", "DeploymentStep.sentFiles", "VolumeJob.work.settle"],
    otherwise: "refuse",
    onNodes: true,
  },
  {
    level: 5,
    what: "remembering up --keep",
    fields: ["TaskSpec.container.mounts.keptPaths?"],
    otherwise: "leave out at first",
  },
  // An older manager drops it, and the node reports it again in its next session.
  { level: 5, what: "a directory's last change", fields: ["Volume.directory.changedAtMs?"], otherwise: "store" },
  {
    level: 5,
    what: "a volume for a project's writable file",
    fields: [],
    word: { list: "TaskSpec.container.mounts.volumeLabels.tsswarm-file", pattern: /^/ },
    otherwise: "refuse",
    onNodes: true,
  },
  {
    level: 5,
    what: "the authors and starts of long operations",
    fields: [
      "BackupState.manual.author?",
      "Cluster.maintenance.author?",
      "Cluster.rootCa.rotation.author?",
      "Cluster.rootCa.rotation.startedAtMs?",
      "Node.drainStart?",
      "Node.roleChangeStart?",
      "RestoreTest.running.author?",
      "RestoreTest.ended.author?",
      "RestoreTest.passed.author?",
      "RestoreTest.failed.author?",
      "Volume.activationAuthor?",
      "VolumeMove.author?",
      "VolumeRestore.author?",
    ],
    otherwise: "leave out",
  },
];

export const features: FeatureFinder = new FeatureFinder(FEATURES);

/** The level that a node needs to run a task with this spec. */
export function levelForTask(spec: object, finder: FeatureFinder = features): number {
  const needed = finder.in("task", { spec }).filter((feature) => feature.onNodes === true);
  return Math.min(LEVEL, Math.max(1, ...needed.map((feature) => feature.level)));
}
