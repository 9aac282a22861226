// The cluster at the start of a run with backups. It has just been recovered, and one volume still waits for a node.

import { createService } from "../../../manager/lifecycle/services/services.ts";
import type { Store } from "../../../manager/persistence/store/store.ts";
import { copyId } from "../../../manager/mechanisms/volumes/copies.ts";
import { setRecovery } from "../../../manager/mechanisms/volumes/recovery/pass.ts";
import { BackupRepository, BackupRetention, BackupSchedule } from "../../../proto/gen/backup-specs.ts";
import { BackupDestination } from "../../../proto/gen/backups.ts";
import { RecoveredVolume, Recovery, RecoveryBackup } from "../../../proto/gen/recovery.ts";
import { VolumeCopy } from "../../../proto/gen/volumes.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { local, specOf } from "../../support/clusters/volume-cluster.ts";
import { EPOCH_MS } from "../process.ts";
import type { BackupWorld } from "./world.ts";

export const DESTINATION = "disk";
export const LOST_VOLUME = "lost";
/** The service of the lost volume needs a node with these labels. */
export const SPARE_LABELS = { spare: "yes" };
export const SERVICES: readonly { readonly name: string; readonly source: string; readonly replicas: number }[] = [
  { name: "db", source: "data", replicas: 1 },
  { name: "sidecar", source: "data", replicas: 1 },
  { name: "slots", source: "slot-{{.Task.Slot}}", replicas: 2 },
  { name: "recovered", source: LOST_VOLUME, replicas: 1 },
];

export function scheduleOf({ cron, volume }: Pick<BackupSchedule, "cron" | "volume">): BackupSchedule {
  return BackupSchedule.create({ cron, volume, destination: DESTINATION, keep: BackupRetention.create({ last: 1 }) });
}

export async function createDestination(store: Store): Promise<void> {
  const repository = BackupRepository.create({ url: "/backups", password: "key", series: "own" });
  const destination = BackupDestination.create({ id: DESTINATION, name: DESTINATION, passphrase: "hush", repository });
  await store.update((tx) => tx.backupDestinations.create(withMeta(destination)));
}

export async function createRecovering(store: Store, world: BackupWorld, services: typeof SERVICES): Promise<void> {
  for (const { name, replicas, source } of services) {
    const spec = specOf(name, [local(source)], {
      replicas,
      // Restores change where the data is, so checks.ts follows it instead of hosts.ts.
      labels: { exempt: "empty", scale: String(replicas) },
      constraints: [source === LOST_VOLUME ? "node.labels.spare==yes" : "node.labels.fit!=no"],
      backups: { schedules: [scheduleOf({ volume: source, cron: "* * * * *" })] },
    });
    // Services may share a volume only if their commands differ.
    const container = { ...spec.task.container, args: [name] };
    const task = { ...spec.task, container, restart: { ...spec.task.restart, delayMs: 1_000, maxDelayMs: 4_000 } };
    await createService({ store, random: world.fork() }, { spec: { ...spec, task } }, LOCAL);
  }
  await beginRecovery(store, world);
}

async function beginRecovery(store: Store, { repository }: BackupWorld): Promise<void> {
  const home = { name: LOST_VOLUME, nodeId: "gone", hostname: "gone", homeOf: ["recovered"] as readonly string[] };
  const id = repository.add({ volume: home.name, node: home.nodeId, series: "old", dataId: "old", scheduleIds: [] });
  const backup = RecoveryBackup.create({ id, destination: DESTINATION });
  const volumes = [RecoveredVolume.create({ name: home.name, services: home.homeOf, backup })];
  await store.update((tx) => {
    tx.volumes.create(withMeta({ ...VolumeCopy.create(), ...home, id: copyId(home), hasData: true, reported: true }));
    setRecovery(tx, { ...Recovery.create(), startedAtMs: EPOCH_MS, volumes });
  });
}
