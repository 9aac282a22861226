// Serves the views of volumes and their backups.

import type { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { isHostPath } from "../../../../proto/model/volume/host-path.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { BackupRow, VolumeList, VolumeStreams, VolumeViews } from "../../api/volumes.ts";
import type { Snapshot } from "../../../client/queries/snapshot.ts";
import type { StreamHandlers, ViewContext, ViewHandlers } from "../handlers.ts";
import { volumeActivity } from "./volumes/activity.ts";
import { backedUpRows, volumeRows } from "./volumes/rows.ts";

const VOLUMES_MAX = 2_000;
/** Each listing reads the repositories. */
const LISTING = { throttleMs: 2_000, everyMs: 300_000 } as const;

export const VOLUME_VIEWS: ViewHandlers<VolumeViews> = {
  // These two query every node.
  volumes: { load: (context) => listVolumes(context), throttleMs: 10_000, everyMs: 30_000 },
  volume: {
    load: (context, { name = "" }) => listVolumes(context, name),
    dependsOn: (snapshot, { name = "" }) => recordsOf(snapshot, name),
    throttleMs: 1_000,
    everyMs: 30_000,
  },
  // Replicas and backups also become late without a change.
  volumeActivity: {
    load: ({ nowMs, snapshot }, { name = "" }) => volumeActivity(snapshot, name, nowMs),
    everyMs: 10_000,
  },
  backedUpVolumes: {
    ...LISTING,
    dependsOn: () => [],
    async load({ control, signal }) {
      const { backups, errors, warnings } = await collectPages(control.listBackups({ destination: "" }, { signal }));
      return limited({ volumes: backedUpRows(backups), warnings: [...errors, ...warnings] });
    },
  },
  volumeBackups: {
    ...LISTING,
    dependsOn: ({ backupStates }, { name }) =>
      [...backupStates.values()].flatMap((state) =>
        state.volume === name ? [state.snapshotId, state.needsCleanup] : [],
      ),
    async load({ control, signal }, { name: volume = "" }) {
      checkVolumeName(volume);
      const listed = await collectPages(control.listBackups({ volume, destination: "" }, { signal }));
      return { backups: listed.backups.map(backupRow), warnings: [...listed.errors, ...listed.warnings] };
    },
  },
  backupDestinations: {
    dependsOn: () => [],
    everyMs: 10_000,
    async load({ control, signal }) {
      const { destinations } = await collectPages(control.listBackupDestinations({}, { signal }));
      return destinations.flatMap(({ destination }) => destination?.name ?? []);
    },
  },
};

export const VOLUME_STREAMS: StreamHandlers<VolumeStreams> = {
  async *volumeSizes({ client, signal }) {
    const control = await client.control();
    const { volumes, warnings } = await collectPages(
      control.listClusterVolumes({ filters: [], sizes: true }, { signal }),
    );
    const sizes = volumes.flatMap(({ name, nodeId, sizeBytes }) =>
      sizeBytes === undefined ? [] : [[`${nodeId}.${name}`, sizeBytes] as const],
    );
    yield { bytes: Object.fromEntries(sizes), warnings };
  },
};

async function listVolumes({ control, nowMs, signal, snapshot }: ViewContext, name?: string): Promise<VolumeList> {
  // A host path is not a valid pattern, so only the rows are filtered by it.
  const volume = name === undefined || isHostPath(name) ? undefined : name;
  if (volume !== undefined) checkVolumeName(volume);
  const filters = volume === undefined ? [] : [{ key: "name", values: [`^${volume}$`] }];
  const { volumes, warnings } = await collectPages(control.listClusterVolumes({ filters, sizes: false }, { signal }));
  const rows = volumeRows(snapshot, volumes, nowMs);
  return limited({ volumes: rows.filter((row) => name === undefined || row.name === name), warnings });
}

function limited({ volumes, warnings }: VolumeList): VolumeList {
  if (volumes.length <= VOLUMES_MAX) return { volumes, warnings };
  const cut = `only the first ${VOLUMES_MAX} of ${volumes.length} volumes are shown; "tsswarm volume ls --cluster" lists all`;
  return { volumes: volumes.slice(0, VOLUMES_MAX), warnings: [cut, ...warnings] };
}

function recordsOf(snapshot: Snapshot, name: string): readonly unknown[] {
  const { backupStates, nodes, restoreTests, volumeMoves, volumeRestores, volumes } = snapshot;
  const copies = [...volumes.values()].filter((copy) => copy.name === name);
  return [
    ...copies.flatMap((copy) => [copy, nodes.get(copy.nodeId)?.status.state]),
    ...volumeMoves.values().filter((move) => move.volumes.includes(name)),
    ...[...backupStates.values(), ...restoreTests.values(), ...volumeRestores.values()].filter(
      ({ volume }) => volume === name,
    ),
  ];
}

function backupRow({
  createdAtMs,
  destination,
  id,
  isDamaged,
  isEmpty,
  node,
  sizeBytes,
  stack,
}: ListedBackup): BackupRow {
  const flaw = isDamaged ? "Damaged" : isEmpty ? "Empty" : "";
  return { id, shortId: shortBackupId(id), destination, stack, node, createdAtMs, sizeBytes, flaw };
}
