// The inventory of this node's named volumes: which exist, which contain files, and their sizes.

import { DIRECTORY_LABEL, SEED_LABEL, changedAtOf } from "../../proto/model/volume/directory.ts";
import type { StreamFrame } from "../../proto/gen/streams.ts";
import {
  HostStorage,
  NodeVolume,
  type VolumeDisk,
  type VolumeReport,
  type VolumesOpen,
} from "../../proto/gen/volumes.ts";
import { byLabels, compileFilters } from "../../proto/model/filters.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { batchesOf } from "../../proto/rpc/pages.ts";
import { hasLocalDevice, isFileServerType, localDeviceOf } from "../../proto/model/volume/host-path.ts";
import { isExternal } from "./backends.ts";
import type { LocalVolumes } from "./local.ts";
import { noteOwnDisk } from "./own-disk.ts";
import type { VolumeRecord } from "./record.ts";
import type { Removal } from "./removals.ts";
import { fileExportOf } from "./file-export.ts";
import { readHostMounts } from "./host-mounts.ts";
import { examineHostPath, hostStorageOf } from "./host-storage.ts";

/** Limit on previously empty volumes to recheck in one pass. Beyond it, they are rechecked in rotation. */
const RECHECKS_MAX = 256;

export interface Inventory {
  /** Sorted by name. */
  readonly reports: readonly VolumeReport[];
  readonly removals: ReadonlyMap<string, Removal>;
}

export class VolumeInventory {
  readonly #volumes: LocalVolumes;
  readonly #filled = new WeakSet<VolumeRecord>();
  /** The number of the check that last found the volume empty. */
  readonly #emptyAt = new WeakMap<VolumeRecord, number>();
  readonly #noted = new WeakSet<VolumeRecord>();
  #checks = 0;

  constructor(volumes: LocalVolumes) {
    this.#volumes = volumes;
  }

  /** The volumes and removals form a consistent snapshot. */
  async take(signal: AbortSignal): Promise<Inventory> {
    await this.#volumes.rescan(signal);
    const removals = new Map(this.#volumes.removals().map((removal) => [removal.name, removal]));
    const records = new Map(this.#volumes.named().map((record) => [record.name, record]));
    await this.#check([...records.values()], signal);
    await this.#noteDisks([...records.values()].filter((record) => !this.#noted.has(record)));
    const disks = new Map<string, VolumeDisk | undefined>();
    for (const [name, record] of records) disks.set(name, await this.#volumes.diskOf(record));
    const devices = await deviceStorage([...records.values()]);
    const reports = [...new Set([...removals.keys(), ...records.keys()])].sort().map((name) => {
      const record = records.get(name);
      const disk = disks.get(name);
      const { [DIRECTORY_LABEL]: path, [SEED_LABEL]: content = "" } = record?.labels ?? {};
      const changedAtMs = record === undefined ? 0 : changedAtOf(record);
      return {
        name,
        removed: removals.has(name),
        present: record !== undefined,
        hasData: record !== undefined && this.#filled.has(record),
        shared: record !== undefined && isExternal(record),
        ...(record === undefined || isExternal(record) ? {} : { createdAtMs: Math.floor(record.createdAtMs) }),
        ...(record === undefined || isExternal(record) ? {} : { stack: record.labels[STACK_LABEL] ?? "" }),
        ...(disk === undefined ? {} : { disk }),
        ...devices.get(name),
        ...(record?.driver === undefined ? {} : { driver: record.driver }),
        ...(path === undefined ? {} : { directory: { path, content, ...(changedAtMs > 0 && { changedAtMs }) } }),
      };
    });
    return { reports, removals };
  }

  /** Sends the names first, so that the listing is complete even if measuring sizes outlasts the manager's timeout. */
  async *list(
    { drivers, files, labels, path, sizes }: VolumesOpen,
    signal: AbortSignal,
  ): AsyncGenerator<StreamFrame, void, undefined> {
    if (path !== undefined) {
      const isAbsent = (await hostStorageOf(path, await readHostMounts())) === HostStorage.ABSENT;
      yield frameOf(isAbsent ? [] : [{ name: path, shared: false, driver: "" }]);
      yield { frame: { $case: "exit", value: { code: 0 } } };
      return;
    }
    if (drivers === true) {
      const names = (await this.#volumes.plugins?.drivers()) ?? [];
      yield { frame: { $case: "volumes", value: { volumes: [], drivers: { names } } } };
    }
    const label = byLabels((record: VolumeRecord) => record.labels);
    const records = this.#volumes.named().filter(compileFilters([{ key: "label", values: labels }], { label }));
    const listed = records.map((record) => ({
      name: record.name,
      shared: isExternal(record),
      driver: record.driver ?? "",
    }));
    for (const volumes of batchesOf<NodeVolume>(listed, NodeVolume)) yield frameOf(volumes);
    for (const { name } of files === true ? records.filter((each) => !isExternal(each)) : []) {
      const { boundFileState } = await import("./bound-file.ts");
      const file = await boundFileState(this.#volumes.dirOf(name), signal);
      yield frameOf([NodeVolume.create({ name, file })]);
    }
    for (const record of sizes ? records.filter((each) => !isExternal(each)) : [])
      yield frameOf([
        { name: record.name, shared: false, driver: "", sizeBytes: await this.#volumes.sizeBytes(record, signal) },
      ]);
    yield { frame: { $case: "exit", value: { code: 0 } } };
  }

  /** A container may have started before this daemon, and may next start after a reboot. */
  async #noteDisks(records: readonly VolumeRecord[]): Promise<void> {
    const mounts = records.length === 0 ? [] : await readHostMounts();
    for (const record of records) {
      this.#noted.add(record);
      await noteOwnDisk(this.#volumes.stored(record), mounts);
    }
  }

  /** Never opens a shared volume, because its file server may hang. */
  async #check(records: readonly VolumeRecord[], signal: AbortSignal): Promise<void> {
    this.#checks += 1;
    const lastCheck = (record: VolumeRecord): number => this.#emptyAt.get(record) ?? 0;
    const open = records.filter((record) => !isExternal(record) && !this.#filled.has(record));
    const unchecked = open.filter((record) => lastCheck(record) === 0).length;
    for (const record of open.sort((a, b) => lastCheck(a) - lastCheck(b)).slice(0, unchecked + RECHECKS_MAX)) {
      signal.throwIfAborted();
      if (await this.#volumes.hasData(record)) this.#filled.add(record);
      else this.#emptyAt.set(record, this.#checks);
    }
  }
}

type DeviceStorage = Pick<VolumeReport, "fileExport" | "hostStorage">;

/** Maps the volumes on devices and file servers to where their data is. An absent device is still this node's own. */
async function deviceStorage(records: readonly VolumeRecord[]): Promise<ReadonlyMap<string, DeviceStorage>> {
  const local = records.filter(({ driver }) => driver === undefined);
  const mounts = local.some(({ options }) => hasLocalDevice(options)) ? await readHostMounts() : [];
  const found = new Map<string, DeviceStorage>();
  for (const { name, options } of local) {
    const { device = "", o = "", type = "" } = options;
    if (isFileServerType(type)) found.set(name, { fileExport: fileExportOf({ type, source: device, options: o }) });
    if (!hasLocalDevice(options)) continue;
    const path = localDeviceOf(options);
    const at = path === undefined ? { storage: HostStorage.LOCAL } : await examineHostPath(path, mounts);
    if (at?.fileExport !== undefined) found.set(name, { hostStorage: at.storage, fileExport: at.fileExport });
    else if (at !== undefined) found.set(name, { hostStorage: HostStorage.LOCAL });
  }
  return found;
}

function frameOf(volumes: readonly NodeVolume[]): StreamFrame {
  return { frame: { $case: "volumes", value: { volumes } } };
}
