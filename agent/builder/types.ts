// The builder's public interface, and the interfaces that it needs for contexts and COPY. Independent of HTTP and
// BuildKit's messages.

import type { ResolveImageResponse } from "../../proto/gen/local.ts";
import type { RegistryLogin, Ulimit } from "../../proto/gen/specs.ts";
import type { Duplex } from "node:stream";
import type { WarningText } from "../../proto/base/warning.ts";
import type { RestrictedImages } from "../image/restricted/restricted-images.ts";
import type { Lines } from "./dockerfile/types.ts";

export interface Builder {
  /**
   * Rejects with a SwarmError, or a BuildError if it points to Dockerfile lines. All work has stopped once it settles.
   */
  build(request: BuildRequest, signal: AbortSignal): Promise<BuildResult>;
  cacheRecords(): Promise<readonly CacheRecord[]>;
  /** Returns the removed records. Records in use by a build are not removed. */
  prune(options: CachePruneOptions): Promise<readonly CacheRecord[]>;
  /** Removes the records that only the builds of these removed images have used. */
  forget(images: readonly RemovedBuild[]): Promise<void>;
}

export interface RemovedBuild {
  /** Chain IDs. */
  readonly layers: readonly string[];
  /** When it was last built. */
  readonly cameAtMs: number;
}

export interface BuildRequest {
  readonly context: ContextSource;
  /** `name` is a path in `from`, or in the context. */
  readonly dockerfile: { readonly name: string; readonly from?: ContextSource | undefined };
  readonly output: BuildOutput;
  /** A step's output waits for the returned promise, which must not reject. */
  readonly progress: (event: BuildEvent) => Promise<void> | undefined;
  readonly namedContexts?: ReadonlyMap<string, ContextSource | { readonly kind: "image"; readonly ref: string }>;
  /** Empty means the default, here and in the string fields below. */
  readonly target?: string;
  /** A comma-separated list, such as "linux/amd64,linux/arm64". */
  readonly platform?: string;
  readonly args?: ReadonlyMap<string, string>;
  readonly labels?: ReadonlyMap<string, string>;
  /** Applies to all stages, or to the named ones. */
  readonly noCache?: boolean | readonly string[];
  readonly pull?: boolean;
  /** References to images or caches, local or in registries. */
  readonly cacheFrom?: readonly string[];
  readonly cacheTo?: readonly CacheExport[];
  readonly run?: RunOptions;
  /** Resolves to undefined if there is no secret with that ID. */
  readonly secret?: (id: string, signal: AbortSignal) => Promise<Uint8Array | undefined>;
  readonly ssh?: (id: string, signal: AbortSignal) => Promise<SshAgent | undefined>;
  /**
   * `registry` is a host such as "docker.io" or "localhost:5000". These credentials are tried before the node's own.
   */
  readonly login?: (registry: string, signal: AbortSignal) => Promise<RegistryLogin | undefined>;
  /** Set for a deployer's build. The daemon has already checked its options. */
  readonly restriction?: BuildRestriction;
}

export interface BuildRestriction {
  /** Builds share cached steps and cache mounts only within the same scope. */
  readonly cacheScope: string;
  readonly images: RestrictedImages;
  /** RUN steps get a user namespace, whatever the node's default. */
  readonly requiresUserns?: boolean;
  readonly share?: BuildShare;
}

/** The limits on all of a deployer's builds together. For CPU and memory, 0 means none. */
export interface BuildShare {
  readonly userId: string;
  readonly userName: string;
  readonly builds: number;
  readonly nanoCpus: number;
  readonly memoryBytes: number;
}

/** Forwards one connection to the agent until either end closes. */
export type SshAgent = (connection: Duplex, signal: AbortSignal) => Promise<void>;

export type BuildOutput =
  /** With `planId`, the image is only previewed (preview.ts). With `isForDeploy`, it is removed once no release needs it. */
  | {
      readonly kind: "image";
      readonly tags: readonly string[];
      readonly pushes?: boolean;
      readonly planId?: string;
      readonly isForDeploy?: boolean;
    }
  /** The target's file system as a plain tar. */
  | { readonly kind: "files"; readonly take: (tar: AsyncIterable<Uint8Array>) => Promise<void> }
  /** "check" runs no step. */
  | { readonly kind: "cache" | "check" };

export type CacheExport =
  | { readonly kind: "inline" }
  /** `isAll` is mode=max, which also exports the steps of other stages. */
  | { readonly kind: "registry"; readonly ref: string; readonly isAll: boolean; readonly ignoresErrors?: boolean };

/** Options for the containers of RUN steps. */
export interface RunOptions {
  /** "default", "none", "host", or a network on this node. */
  readonly network?: string;
  /** `address` may be "host-gateway". */
  readonly hosts?: readonly { readonly name: string; readonly address: string }[];
  readonly shmBytes?: number;
  readonly memoryBytes?: number;
  readonly ulimits?: readonly Ulimit[];
  readonly cgroupParent?: string;
  /** "security.insecure", "network.host". */
  readonly entitlements?: readonly string[];
}

export interface BuildResult {
  /** Empty if the output is not an image. */
  readonly imageId: string;
  /** In familiar form: "app:latest". */
  readonly tags: readonly string[];
  /** The digest in the registry, if the build pushed the image. */
  readonly pushedDigest?: string | undefined;
  /** What the tags of a preview would resolve to. */
  readonly preview?: ResolveImageResponse;
}

/** All events of a step share the same object. Steps of different stages are interleaved. */
export interface BuildStep {
  /** "sha256:<hex>", unique within the build. */
  readonly id: string;
  /** For example "[web 2/4] RUN make". Empty for instructions such as ENV, which BuildKit does not show. */
  readonly name: string;
  /** Shown even by clients that hide internal steps. */
  readonly isNotice?: boolean;
  /** For "Step 2/7 : RUN make". Absent for internal steps. */
  readonly instruction?: { readonly number: number; readonly count: number; readonly text: string };
}

export interface StepStatus {
  /** For example "transferring context:". Statuses with the same text update the same line. */
  readonly text: string;
  readonly doneBytes?: number;
  readonly totalBytes?: number;
  readonly isDone: boolean;
}

export type BuildEvent = { readonly step: BuildStep } & (
  | { readonly kind: "started" }
  | ({ readonly kind: "status" } & StepStatus)
  | { readonly kind: "running"; readonly containerId: string }
  | { readonly kind: "log"; readonly stream: "stdout" | "stderr"; readonly bytes: Uint8Array }
  | { readonly kind: "warning"; readonly text: WarningText; readonly source?: SourceLocation }
  /** `resultId` is the "sha256:<hex>" of the state after the step, not an image ID. It is empty for internal steps. */
  | { readonly kind: "done"; readonly isCached: boolean; readonly resultId: string }
  /** The message is "context canceled" if the step was canceled. */
  | { readonly kind: "failed"; readonly message: string }
);

export interface SourceLocation {
  readonly name: string;
  readonly bytes: Uint8Array;
  readonly lines: Lines;
}

export interface CacheRecord {
  readonly id: string;
  readonly type: "regular" | "exec.cachemount";
  readonly description: string;
  readonly sizeBytes: number;
  readonly isInUse: boolean;
  /** An image also uses the layer, so removing the record frees no space. */
  readonly isShared: boolean;
  readonly createdAtMs: number;
  readonly lastUsedAtMs: number;
  readonly uses: number;
}

export interface CachePruneOptions {
  /** Also removes shared records. */
  readonly all: boolean;
  /** Retains the most recently used records, up to this size. */
  readonly keepBytes?: number;
  readonly unusedForMs?: number;
  readonly matches?: (record: CacheRecord) => boolean;
}

export type ContextSource =
  /** Plain or compressed. Read only once. */
  | { readonly kind: "tar"; readonly stream: AsyncIterable<Uint8Array> }
  /** A git repository, or an archive served over HTTP. */
  | { readonly kind: "url"; readonly url: string }
  /** A directory on the client, which sends files on request. `sharedKey` identifies the directory and may be empty. */
  | {
      readonly kind: "remote";
      readonly sharedKey: string;
      readonly open: (selection: Selection, signal: AbortSignal) => Promise<DirectoryTransfer>;
    };

export interface Selection {
  /** May contain wildcards. Symlink targets are included. An empty list selects everything. */
  readonly paths: readonly string[];
  /** Lines of .dockerignore. */
  readonly excludes: readonly string[];
}

export interface DirectoryTransfer extends AsyncDisposable {
  /** Each directory precedes its contents. Only the number of entries has been validated. */
  readonly entries: readonly RemoteEntry[];
  /**
   * Call once, with indexes into `entries`. Chunks of different files are interleaved, and empty `data` ends a file.
   */
  fetch(indexes: readonly number[]): AsyncIterable<{ readonly index: number; readonly data: Uint8Array }>;
}

export interface RemoteEntry {
  readonly path: string;
  /** As in st_mode, including the file type. */
  readonly mode: number;
  readonly sizeBytes: number;
  readonly mtimeNs: bigint;
  /** The target of a symlink. For a regular file, the earlier path that it is a hard link to. */
  readonly linkPath: string;
  readonly xattrs: Readonly<Record<string, Uint8Array>>;
}

/** The files of one build. Disposing of it removes everything it has fetched or created. */
export interface BuildFiles extends AsyncDisposable {
  /** Does not fetch anything yet. */
  context(source: ContextSource): BuildContext;
  /** Finds the sources and fetches URLs. Rejects if a source is missing. */
  prepare(copy: Copy, report: ReportStatus, signal: AbortSignal): Promise<PreparedCopy>;
  /** Selects a file or directory of a tree, for RUN --mount=type=bind. */
  select(tree: Tree, path: string, signal: AbortSignal): Promise<SelectedPath>;
  /** Returns the layer that creates a WORKDIR, owned by `user` (as in USER), or undefined if the directory exists. */
  makeDirectory(
    dir: { readonly path: string; readonly user: string },
    onto: LayerBase,
    signal: AbortSignal,
  ): Promise<LayerTar | undefined>;
}

export type ReportStatus = (status: StepStatus) => void;

export interface BuildContext {
  /** Reads small files, even ignored ones. Missing files are omitted. */
  read(paths: readonly string[], report: ReportStatus, signal: AbortSignal): Promise<ReadonlyMap<string, Uint8Array>>;
  /**
   * The date of the commit, of the download, or else of the archive's newest file. A client's directory has no date.
   */
  dateS(report: ReportStatus, signal: AbortSignal): Promise<number | undefined>;
  /** Call once, before the context is used as a tree. */
  load(selection: Selection, report: ReportStatus, signal: AbortSignal): Promise<void>;
}

export type Tree =
  | { readonly kind: "context"; readonly context: BuildContext }
  /** The overlayfs directories of a stage or image, topmost first. There may be none. Their contents never change. */
  | { readonly kind: "layers"; readonly layers: readonly string[] };

/** A COPY or ADD with its variables expanded. Flags are unparsed, and empty if not set. */
export interface Copy {
  readonly isAdd: boolean;
  readonly from: Tree;
  /** URLs, and paths that may contain wildcards. */
  readonly sources: readonly string[];
  readonly heredocs: readonly { readonly name: string; readonly content: string }[];
  /** Absolute. A trailing slash means a directory. */
  readonly destination: string;
  readonly chown: string;
  readonly chmod: string;
  readonly checksum: string;
  readonly excludes: readonly string[];
  readonly link: boolean;
  readonly parents: boolean;
  readonly keepGitDir: boolean;
  readonly unpack: boolean | undefined;
}

export interface PreparedCopy {
  /**
   * Hashes the sources' names, contents, modes and owners, but not their timestamps. The builder adds the flags, the
   * destination and the previous state.
   */
  readonly key: string;
  layer(onto: LayerBase, signal: AbortSignal): LayerTar;
}

export interface LayerBase {
  /** Layer directories, as in Tree. */
  readonly layers: readonly string[];
  /** SOURCE_DATE_EPOCH. Timestamps in the layer are clamped to it, and newly created files get it. */
  readonly epochS: number | undefined;
}

/** An uncompressed tar with whiteouts. Each chunk need only be valid until the next one is read. */
export type LayerTar = AsyncIterable<Uint8Array>;

export interface SelectedPath {
  /** A content hash, as in PreparedCopy. */
  readonly key: string;
  /** Returns a symlink-free host path to bind-mount. Writes to a writable copy are not visible anywhere else. */
  place(options: { readonly isWritable: boolean }, signal: AbortSignal): Promise<string>;
}
