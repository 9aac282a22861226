// Every kind of writable mount, as a user writes it on the command line and in a Compose file.

/** Who is promised a write: any task, those of the same slot, or those of a slot that keeps its anonymous volumes. */
export type Scope = "node" | "slot" | "anonymous" | "shared";

/** Where a cluster's nodes have their directories. Each has a subdirectory for every mount of a service. */
export interface Directories {
  /** Each node has its own, on a separate disk. */
  readonly local: string;
  /** Every node has the same files here, but cannot tell. */
  readonly shared: string;
  /** Every node has mounted a file server here. */
  readonly served: string;
  /** Tasks record here what they found. It is a system path, so it gives no task a home. */
  readonly journal: string;
}

export interface MountKind {
  readonly scope: Scope;
  readonly target: string;
  /** A volume's key or a host path. An image's VOLUME has none, and an anonymous volume an empty one. */
  readonly source?: (dirs: Directories) => string;
  readonly options?: (dirs: Directories) => Readonly<Record<string, string>>;
  readonly isDeclaredShared?: true;
  /** `up` gives all replicas one copy of it, without being asked. */
  readonly isSingleUnderUp?: true;
  /** It starts with a file of the project, so it needs `up`. */
  readonly projectFile?: string;
}

const KINDS = {
  "named volume": { scope: "node", target: "/named", source: () => "named", isSingleUnderUp: true },
  "per-slot volume": { scope: "slot", target: "/slot", source: () => "slot" },
  "volume with a size": {
    scope: "node",
    target: "/sized",
    source: () => "sized",
    options: () => ({ size: "128m" }),
    isSingleUnderUp: true,
  },
  "host path": { scope: "node", target: "/host", source: ({ local }) => `${local}/host` },
  "local device": {
    scope: "node",
    target: "/device",
    source: () => "device",
    options: ({ local }) => ({ type: "none", o: "bind", device: `${local}/device` }),
  },
  "NFS volume": {
    scope: "shared",
    target: "/nfs",
    source: () => "nfs",
    options: () => ({ type: "nfs", o: "addr=files.invalid", device: ":/export" }),
  },
  "host path on a file server": { scope: "shared", target: "/served", source: ({ served }) => `${served}/served` },
  "host path declared as shared": {
    scope: "shared",
    target: "/shared",
    source: ({ shared }) => `${shared}/shared`,
    isDeclaredShared: true,
  },
  "image's VOLUME": { scope: "anonymous", target: "/image" },
  "anonymous volume": { scope: "anonymous", target: "/anonymous", source: () => "" },
  "bound directory": {
    scope: "node",
    target: "/directory",
    source: () => "./directory",
    isSingleUnderUp: true,
    projectFile: "directory/rows",
  },
  "bound file": { scope: "node", target: "/file/rows", source: () => "./rows", projectFile: "rows" },
} as const satisfies Readonly<Record<string, MountKind>>;

export type MountName = keyof typeof KINDS;
export const MOUNTS: Readonly<Record<MountName, MountKind>> = KINDS;
export const MOUNT_NAMES = Object.keys(KINDS) as readonly MountName[];

export const PLAIN_IMAGE = "tsswarm/demo:1";
/** It has a VOLUME at the target of that kind of mount. */
export const VOLUME_IMAGE = "with-volume:1";
/** The one row of a project's file. */
export const SEED_ROW = "seed";

/** The file that tasks append their rows to. */
export function rowsFileOf({ target }: MountKind): string {
  return target.endsWith("/rows") ? target : `${target}/rows`;
}
