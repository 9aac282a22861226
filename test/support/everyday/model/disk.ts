// What a modelled node stores, and what volume jobs do to it. It follows the protocol's description, and uses none of the
// code that classifies mounts or copies.

import type { Mount } from "../../../../proto/gen/specs.ts";
import type { VolumeJob } from "../../../../proto/gen/volume-jobs.ts";
import { HostStorage, VolumeDisk, VolumeDisk_State, type VolumeReport } from "../../../../proto/gen/volumes.ts";
import { DIRECTORY_LABEL } from "../../../../proto/model/volume/directory.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { type Directories, SEED_ROW } from "../mounts.ts";

const { ACTIVE, RETIRED, SEALED } = VolumeDisk_State;
const SIZE_BYTES = 128 * 2 ** 20;

export const DIRS: Directories = { local: "/srv", shared: "/mnt/san", served: "/mnt/nfs", journal: "/dev/shm/journal" };

export interface Volume {
  readonly rows: string[];
  readonly labels: Readonly<Record<string, string>>;
  /** The hash of the project's files that filled it. */
  readonly seed: string;
  options: Readonly<Record<string, string>>;
  disk: VolumeDisk;
}

export class Disk {
  readonly volumes: Map<string, Volume> = new Map();
  /** Without the disk, its paths are empty directories. */
  isMounted = true;
  readonly #paths = new Map<string, string[]>();
  readonly #staged = new Map<string, Volume>();
  readonly #network: Map<string, string[]>;

  /** All nodes have the same `network`. */
  constructor(network: Map<string, string[]>) {
    this.#network = network;
  }

  /** Creates it if necessary. */
  volume(name: string, { volumeLabels: labels, volumeOptions: options, volumeSeed }: Mount): Volume {
    const seed = volumeSeed?.files?.content ?? "";
    const created = { rows: seed === "" ? [] : [SEED_ROW], labels, seed, options, disk: VolumeDisk.create() };
    if (!this.volumes.has(name)) this.volumes.set(name, created);
    return this.volumes.get(name) ?? created;
  }

  rowsOf({ options: { device }, rows }: Volume): string[] {
    return device === undefined ? rows : this.rowsAt(device);
  }

  /** Every node has a directory at every path, so a task on the wrong node starts without an error. */
  rowsAt(path: string): string[] {
    if (!this.isMounted && path.startsWith(DIRS.local)) return [];
    const files = path.startsWith(DIRS.local) ? this.#paths : this.#network;
    if (!files.has(path)) files.set(path, []);
    return files.get(path) ?? [];
  }

  storageAt(path: string): HostStorage {
    return path.startsWith(DIRS.served) ? HostStorage.FILE_SERVER : HostStorage.LOCAL;
  }

  mountPointAt(path: string): string {
    return this.isMounted && path.startsWith(DIRS.local) ? DIRS.local : "/";
  }

  reports(): readonly VolumeReport[] {
    return [...this.volumes.keys()].sort().map((name) => {
      const { disk, labels, options, rows, seed } = this.volumes.get(name) as Volume;
      const { device, size } = options;
      const base = { name, removed: false, present: true, hasData: rows.length > 0, shared: device !== undefined };
      if (device !== undefined) return device.startsWith("/") ? { ...base, hostStorage: this.storageAt(device) } : base;
      const path = labels[DIRECTORY_LABEL];
      const isPlain = size === undefined && disk.state === ACTIVE && disk.epoch === 0;
      return {
        ...base,
        createdAtMs: 1,
        stack: labels[STACK_LABEL] ?? "",
        disk: isPlain ? undefined : { ...disk, capacityBytes: size === undefined ? 0 : SIZE_BYTES },
        directory: path === undefined ? undefined : { path, content: seed },
      };
    });
  }

  /** Returns the job's error, or "". A copy is made even while a task writes, so that a late write is missed. */
  run({ volume: name, work }: VolumeJob, peer: Disk | undefined): string {
    const own = this.volumes.get(name);
    if (work?.$case === "copy") {
      const source = peer?.volumes.get(name);
      if (source?.disk.epoch !== work.value.epoch) return "the peer's copy has another epoch";
      if (own !== undefined && own.disk.state !== RETIRED) return "the node has another copy";
      if (work.value.final) source.disk = { ...source.disk, state: SEALED };
      this.#staged.set(`${name}/${work.value.stagedId}`, { ...source, rows: [...source.rows] });
    } else if (work?.$case === "activate") {
      const { epoch, lineage, stagedId } = work.value;
      const volume = stagedId === "" ? own : this.#staged.get(`${name}/${stagedId}`);
      if (volume === undefined) return "the copy does not exist";
      volume.disk = VolumeDisk.create({ state: ACTIVE, epoch, lineage });
      this.volumes.set(name, volume);
    } else if (work?.$case === "retire") {
      const { epoch, lineage } = work.value;
      if (own !== undefined && own.disk.epoch < epoch) own.disk = { ...own.disk, state: RETIRED, lineage };
    } else if (work?.$case === "convert") {
      if (own === undefined) return "the volume does not exist";
      if (work.value.final) own.options = work.value.options;
    } else if (work?.$case !== "snapshot") throw new Error(`an everyday command has started a ${work?.$case} job`);
    return "";
  }
}
