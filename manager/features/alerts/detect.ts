// Detects alert conditions from the stored state alone, so that every leader reaches the same result.

import type { UnixMs } from "../../../proto/base/clock.ts";
import {
  type Finding,
  crashLoop,
  deployFailed,
  diskFull,
  memoryFull,
  nodeDown,
  suggestsCrashLoop,
  updateFailed,
} from "../../../proto/model/monitoring/conditions.ts";
import {
  type NamedVolume,
  backupDamaged,
  backupFailed,
  backupOverdue,
  backupScheduleEnded,
  backupSeriesLeft,
  moveFailed,
  nextReplicaTrouble,
  replicaTrouble,
  restoreTestFailed,
  volumeFull,
} from "../../../proto/model/monitoring/volume-conditions.ts";
import type { AlertEvent } from "../../../proto/model/monitoring/webhook.ts";
import { overdueAtMs } from "../../../proto/model/volume/backup-health.ts";
import { sizedOptionsOf } from "../../../proto/model/volume/sized.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { shortList } from "../../../proto/base/text.ts";
import { redactReason } from "../../../proto/model/monitoring/redact-reason.ts";
import {
  nextUnprotected,
  volumeFailedOver,
  volumeUnprotected,
} from "../../../proto/model/monitoring/failover-conditions.ts";
import { isOnHost } from "../../../proto/model/volume/host-path.ts";
import { certificateTrouble, nextTrouble } from "../certificates/health.ts";
import { deploymentOf } from "../../lifecycle/stacks/deployments.ts";
import { maintenanceFailed, maintenanceRunning } from "../maintenance/alerts.ts";
import { imageOutdated } from "../image-checks/findings.ts";
import { managerMissing, managerReplaced } from "../../lifecycle/membership/replacement/alerts.ts";
import { riskFound, storedCheck } from "../readiness/stored.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isHome } from "../../mechanisms/volumes/copies.ts";
import { conflictText, conflictsOf } from "../../mechanisms/volumes/epochs/conflicts.ts";
import { lostHomes } from "../../mechanisms/volumes/remedies/lost-homes.ts";
import { lostWriters } from "../../mechanisms/volumes/remedies/lost-writers.ts";
import { choices } from "../../mechanisms/volumes/remedies/options.ts";
import { adviceText } from "../../mechanisms/volumes/remedies/remedies.ts";

const REASON_LENGTH_MAX = 1_000;
const VOLUMES_NAMED_MAX = 5;

export interface Check {
  readonly event: AlertEvent;
  /** Stacks and volumes are identified by name. */
  readonly objectType:
    | "cluster"
    | "node"
    | "service"
    | "stack"
    | "certificate"
    | "destination"
    | "backup"
    | "volume"
    | "risk";
  readonly find: (view: ReadTx, id: string, now: UnixMs) => Finding;
  /** How often to recheck a condition that can clear with time alone. */
  readonly everyMs?: number;
  /** When to recheck a condition that can begin with time alone. */
  readonly nextAtMs?: (view: ReadTx, id: string, now: UnixMs) => UnixMs | undefined;
}

export const CHECKS: readonly Check[] = [
  { event: "node-down", objectType: "node", find: nodeDownWithHomes },
  { event: "disk", objectType: "node", find: diskFullWithVolumes },
  { event: "memory", objectType: "node", find: (view, id) => memoryFull(view.nodes.get(id)) },
  { event: "volume-full", objectType: "volume", find: (view, name) => volumeFull(view.volumes.byName(name)) },
  { event: "maintenance", objectType: "cluster", find: maintenanceRunning },
  { event: "maintenance-failed", objectType: "cluster", find: maintenanceFailed, everyMs: 600_000 },
  { event: "image-outdated", objectType: "service", find: imageOutdated },
  { event: "risk", objectType: "risk", find: riskFound },
  {
    event: "crash-loop",
    objectType: "service",
    find: (view, id, now) => crashLoop(view.services.get(id), view.tasks.byService(id), now),
    everyMs: 30_000,
  },
  { event: "update-failed", objectType: "service", find: (view, id) => updateFailed(view.services.get(id)) },
  {
    event: "update-failed",
    objectType: "stack",
    find: (view, stack) => deployFailed(deploymentOf(view, { stack, requestId: "" })),
  },
  {
    event: "certificate",
    objectType: "certificate",
    find: (view, id, now) => certificateTrouble(view.certificates.get(id), now),
    nextAtMs: (view, id, now) => nextTrouble(view.certificates.get(id), now),
  },
  { event: "backup-series", objectType: "backup", find: (view, id) => backupSeriesLeft(view.backupStates.get(id)) },
  {
    event: "backup-unscheduled",
    objectType: "backup",
    find: (view, id) => backupScheduleEnded(view.backupStates.get(id)),
  },
  {
    event: "backup-damaged",
    objectType: "destination",
    find: (view, id) => backupDamaged(view.backupDestinations.get(id)),
  },
  {
    event: "backup-failed",
    objectType: "backup",
    find: (view, id) => backupFailed(view.backupStates.get(id)),
  },
  {
    event: "backup-overdue",
    objectType: "backup",
    find: (view, id, now) => backupOverdue(view.backupStates.get(id), now),
    nextAtMs: (view, id, now) => {
      const state = view.backupStates.get(id);
      const atMs = (state && overdueAtMs(state)) ?? 0;
      return atMs > now ? atMs : undefined;
    },
  },
  { event: "manager-missing", objectType: "cluster", find: managerMissing },
  { event: "manager-replacement", objectType: "cluster", find: managerReplaced, everyMs: 600_000 },
  { event: "volume-conflict", objectType: "volume", find: volumeConflict },
  {
    event: "volume-unprotected",
    objectType: "volume",
    find: (view, name, now) => volumeUnprotected(view.volumes.byName(name), now),
    nextAtMs: (view, name, now) => nextUnprotected(view.volumes.byName(name), now),
  },
  { event: "volume-failover", objectType: "volume", find: (view, name) => volumeFailedOver(view.volumes.byName(name)) },
  {
    event: "replica",
    objectType: "volume",
    find: (view, name, now) => replicaTrouble(volumeNamed(view, name), now),
    everyMs: 30_000,
    nextAtMs: (view, name, now) => nextReplicaTrouble(volumeNamed(view, name), now),
  },
  {
    event: "restore-test-failed",
    objectType: "volume",
    find: (view, name) => restoreTestFailed(view.restoreTests.byVolume(name)),
  },
  {
    event: "move-failed",
    objectType: "volume",
    find: (view, name) => moveFailed(name, view.volumes.byName(name).length === 0 ? [] : view.volumeMoves.all()),
  },
];

function nodeDownWithHomes(view: ReadTx, id: string): Finding {
  const finding = nodeDown(view.nodes.get(id));
  if (typeof finding === "string") return finding;
  const reasons = [finding.reason, ...lostWriters(view, id), ...lostHomes(view, view.volumes.byNode(id), 1)];
  return { ...finding, reason: reasons.filter((reason) => reason !== "").join("; ") };
}

/** A volume without a size is as full as its node's disk. */
function diskFullWithVolumes(view: ReadTx, id: string): Finding {
  const finding = diskFull(view.nodes.get(id));
  if (typeof finding === "string") return finding;
  const plain = view.volumes
    .byNode(id)
    .filter((copy) => !copy.shared && !isOnHost(copy) && !copy.stale && !copy.disk?.capacityBytes);
  const names = shortList(plain.map(({ name }) => name).sort(), VOLUMES_NAMED_MAX);
  return plain.length === 0 ? finding : { ...finding, reason: `these volumes may run out of space: ${names}` };
}

function volumeNamed(view: ReadTx, name: string): NamedVolume {
  const copies = view.volumes.byName(name);
  const services = copies.flatMap(({ homeOf }) => homeOf).flatMap((each) => liveServiceNamed(view, each) ?? []);
  return { copies, services, jobs: view.volumeJobs.byVolume(name) };
}

interface Subject {
  readonly type: string;
  readonly id: string;
}

/** The IDs of the objects that the checks apply to, by type. */
export function allSubjects(view: ReadTx): Readonly<Record<Check["objectType"], ReadonlySet<string>>> {
  const ids = (objects: readonly { readonly id: string }[]): ReadonlySet<string> =>
    new Set(objects.map(({ id }) => id));
  return {
    cluster: ids(view.clusters.all()),
    node: ids(view.nodes.all()),
    risk: ids(storedCheck(view).risks),
    service: ids(view.services.all()),
    certificate: ids(view.certificates.all()),
    destination: ids(view.backupDestinations.all()),
    stack: new Set(view.deployments.all().map(({ stack }) => stack)),
    backup: ids(view.backupStates.all()),
    volume: new Set([
      ...view.volumes.all().map(({ name }) => name),
      ...view.restoreTests.all().map(({ volume }) => volume),
    ]),
  };
}

/** A finding's reason as it may leave the cluster. */
export function alertReason(reason: string): string {
  return sanitizeLine(redactReason(reason)).slice(0, REASON_LENGTH_MAX).toWellFormed();
}

/** Returns the objects that must be rechecked after a change. */
export function affectedObjects({ kind, object, old }: StoreEvent): readonly Subject[] {
  const volume = (id: string): Subject => ({ type: "volume", id });
  if (kind === "cluster" || kind === "node" || kind === "certificate") return [{ type: kind, id: object.id }];
  if (kind === "service") {
    const sized = object.spec.task.container.mounts.filter((mount) => sizedOptionsOf(mount) !== undefined);
    return [{ type: kind, id: object.id }, ...sized.map(({ source }) => volume(source))];
  }
  if (kind === "imageCheck")
    return [...object.images, ...(old?.images ?? [])].map(({ serviceId }) => ({ type: "service", id: serviceId }));
  if (kind === "clusterCheck") return [...object.risks, ...(old?.risks ?? [])].map(({ id }) => ({ type: "risk", id }));
  if (kind === "backupDestination") return [{ type: "destination", id: object.id }];
  if (kind === "deployment") return [{ type: "stack", id: object.stack }];
  if (kind === "task") return suggestsCrashLoop(object) ? [{ type: "service", id: object.serviceId }] : [];
  if (kind === "backupState") return [{ type: "backup", id: object.id }];
  if (kind === "restoreTest") return [volume(object.volume)];
  if (kind === "volume") return [volume(object.name)];
  return kind === "volumeMove" ? object.volumes.map(volume) : [];
}

/** The alert for copies of a volume that may have changes that its home lacks. */
export function volumeConflict(view: ReadTx, name: string): Finding {
  const home = view.volumes.byName(name).find(isHome);
  const text = home && conflictText(view, home);
  if (home === undefined || text === undefined) return "well";
  const advice = adviceText(choices(view, [home, ...conflictsOf(view, name)]));
  return { objectName: name, reason: `${text}: compare them, then ${advice}` };
}
