// Stored objects of replicas, backups and moves, for tests of what reports on them.

import { BackupState } from "../../proto/gen/backups.ts";
import { VolumeMove } from "../../proto/gen/volume-moves.ts";
import { VolumeCopy, VolumeDisk, VolumeDisk_State } from "../../proto/gen/volumes.ts";
import { withMeta } from "../../proto/model/service/stack.ts";

type Stored<T> = ReturnType<typeof withMeta<T & Pick<VolumeCopy, "meta">>>;

const DISK = { lineage: "lineage", epoch: 1, capacityBytes: 1e9, replicas: 2, replicaIntervalMs: 60_000 };

/** The volume "data" on n1, which should have one replica every minute. */
export function homeCopy(): Stored<VolumeCopy> {
  return withMeta(
    VolumeCopy.create({ id: "n1.data", name: "data", nodeId: "n1", hostname: "w1", reported: true, disk: DISK }),
  );
}

export function replicaCopy(replicatedAtMs: number): Stored<VolumeCopy> {
  const disk = VolumeDisk.create({ ...DISK, state: VolumeDisk_State.REPLICA, replicatedAtMs });
  return { ...homeCopy(), id: "n2.data", nodeId: "n2", hostname: "w2", disk };
}

export function backupState(fields: Partial<BackupState> = {}): Stored<BackupState> {
  return withMeta(BackupState.create({ id: "s3/data", volume: "data", destinationName: "s3", ...fields }));
}

export function volumeMove(fields: Partial<VolumeMove> = {}): Stored<VolumeMove> {
  return withMeta(
    VolumeMove.create({ id: "move", volumes: ["data"], sourceHostname: "w1", targetHostname: "w2", ...fields }),
  );
}
