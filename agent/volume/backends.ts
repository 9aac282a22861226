// Chooses the storage behind a volume from its record: a directory, a mounted file system, btrfs or a plugin.

import { join } from "node:path";
import { hasErrno, invalid } from "../../proto/base/errors.ts";
import { volumeMount } from "../../proto/model/volume/volume.ts";
import { type VolumeContent, isEmpty } from "./content.ts";
import { DATA, type VolumeRecord } from "./record.ts";
import { directoryBytes } from "./size.ts";
import type { VolumeBackend } from "./types.ts";

export type BackendKind = "directory" | "mount" | "plugin" | "sized";
/** Each is called once, when the first such volume is used. */
export type BackendLoaders = Readonly<Partial<Record<"plugin" | "sized", () => Promise<VolumeBackend>>>>;

export function kindOf({ driver, options }: Pick<VolumeRecord, "driver" | "options">): BackendKind {
  if (driver !== undefined) return "plugin";
  if (Object.hasOwn(options, "size")) return "sized";
  return Object.keys(options).length > 0 ? "mount" : "directory";
}

/** Whether the data is stored outside this node's directory of volumes. */
export function isExternal(record: Pick<VolumeRecord, "driver" | "options">): boolean {
  const kind = kindOf(record);
  return kind === "mount" || kind === "plugin";
}

const nothing = (): Promise<void> => Promise.resolve();

const DIRECTORY: VolumeBackend = {
  isMounted: false,
  create: nothing,
  mount: nothing,
  unmount: nothing,
  detach: nothing,
  sizeBytes: ({ path }, signal) => directoryBytes(join(path, DATA), signal),
  // An unreadable directory counts as having files, unless it does not exist.
  hasData: ({ path }) =>
    isEmpty(join(path, DATA)).then(
      (empty) => !empty,
      (error: unknown) => !hasErrno(error, "ENOENT"),
    ),
};

export class VolumeBackends {
  readonly #loaders: BackendLoaders;
  readonly #loaded = new Map<BackendKind, Promise<VolumeBackend>>();

  constructor(content: VolumeContent, loaders: BackendLoaders) {
    this.#loaders = loaders;
    this.#loaded.set("directory", Promise.resolve(DIRECTORY));
    this.#loaded.set("mount", Promise.resolve(mountBackend(content)));
  }

  of(record: VolumeRecord): Promise<VolumeBackend> {
    const kind = kindOf(record);
    const backend = this.#loaded.get(kind) ?? this.#loaders[kind === "plugin" ? kind : "sized"]?.();
    if (backend === undefined)
      return Promise.reject(invalid(`volume ${record.name}: ${kind} volumes are not supported here`));
    this.#loaded.set(kind, backend);
    return backend;
  }
}

/** Never opens the volume, because its file server may hang. Its data is not deleted with it. */
function mountBackend(content: VolumeContent): VolumeBackend {
  const unmount: VolumeBackend["unmount"] = ({ path, record }, signal) => content.unmount(record, path, signal);
  return {
    isMounted: true,
    create: ({ record }) => Promise.try(() => void volumeMount(record.options)),
    mount: ({ path, record }, signal) => content.mount(record, path, signal),
    unmount,
    detach: unmount,
    sizeBytes: () => Promise.resolve(0),
    hasData: () => Promise.resolve(false),
  };
}
