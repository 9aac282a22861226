// Builds, as who asks for one sees them, and what the builder asks of contexts and of COPY. Knows nothing of HTTP or BuildKit's messages.

import type { RegistryLogin, Ulimit } from "../../proto/gen/specs.ts";
import type { Duplex } from "node:stream";
import type { Lines } from "./dockerfile/types.ts";

export interface Builder {
  /** Rejects with a SwarmError; a BuildError where lines of the Dockerfile are to blame. Nothing of it runs when it has settled. */
  build(request: BuildRequest, signal: AbortSignal): Promise<BuildResult>;
  cacheRecords(): Promise<readonly CacheRecord[]>;
  /** Answers what went. What a build uses stays. */
  prune(options: CachePruning): Promise<readonly CacheRecord[]>;
}

export interface BuildRequest {
  readonly context: ContextSource;
  /** `name` is a path in `from`, or in the context. */
  readonly dockerfile: { readonly name: string; readonly from?: ContextSource | undefined };
  readonly output: BuildOutput;
  /** A step's output waits for what this answers; it does not reject. */
  readonly progress: (event: BuildEvent) => Promise<void> | undefined;
  readonly namedContexts?: ReadonlyMap<string, ContextSource | { readonly kind: "image"; readonly ref: string }>;
  /** Empty, as the texts below: the default. */
  readonly target?: string;
  readonly platform?: string;
  readonly args?: ReadonlyMap<string, string>;
  readonly labels?: ReadonlyMap<string, string>;
  /** For all stages, or those named. */
  readonly noCache?: boolean | readonly string[];
  readonly pull?: boolean;
  /** Names of images or caches, here or in registries. */
  readonly cacheFrom?: readonly string[];
  readonly cacheTo?: readonly CacheExport[];
  readonly run?: RunOptions;
  /** Undefined: there is none of that id. */
  readonly secret?: (id: string, signal: AbortSignal) => Promise<Uint8Array | undefined>;
  readonly ssh?: (id: string, signal: AbortSignal) => Promise<SshAgent | undefined>;
  /** `registry`: "docker.io", "localhost:5000". It is tried before the node's own logins. */
  readonly login?: (registry: string, signal: AbortSignal) => Promise<RegistryLogin | undefined>;
}

/** Leads one connection to the agent, until either end closes. */
export type SshAgent = (connection: Duplex, signal: AbortSignal) => Promise<void>;

export type BuildOutput =
  | { readonly kind: "image"; readonly tags: readonly string[] }
  /** The target's file system as a plain tar. */
  | { readonly kind: "files"; readonly take: (tar: AsyncIterable<Uint8Array>) => Promise<void> }
  /** "check" runs no step. */
  | { readonly kind: "cache" | "check" };

export type CacheExport =
  | { readonly kind: "inline" }
  /** `isAll`: mode=max, the steps of other stages too. */
  | { readonly kind: "registry"; readonly ref: string; readonly isAll: boolean; readonly ignoresErrors?: boolean };

/** For the containers of RUN. */
export interface RunOptions {
  /** "default", "none", "host", or a network of this machine. */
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
  /** Empty where the output is no image. */
  readonly imageId: string;
  /** In familiar form: "app:latest". */
  readonly tags: readonly string[];
}

/** The same object in all its events. Steps of several stages come mixed. */
export interface BuildStep {
  /** "sha256:<hex>", unique in its build. */
  readonly id: string;
  /** "[web 2/4] RUN make", "[internal] load build context". Empty for ENV and the like, which BuildKit does not show. */
  readonly name: string;
  /** For "Step 2/7 : RUN make"; absent for what is internal. */
  readonly instruction?: { readonly number: number; readonly count: number; readonly text: string };
}

export interface StepStatus {
  /** "transferring context:", "naming to docker.io/library/app"; the same text is the same line. */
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
  | { readonly kind: "warning"; readonly text: string; readonly source?: SourcePlace }
  /** `resultId`: "sha256:<hex>" of the state after it, which is no image's id; empty for what is internal. */
  | { readonly kind: "done"; readonly isCached: boolean; readonly resultId: string }
  /** "context canceled" where it was broken off. */
  | { readonly kind: "failed"; readonly message: string }
);

export interface SourcePlace {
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
  /** An image has its layer too: removing it frees nothing. */
  readonly isShared: boolean;
  readonly createdAtMs: number;
  readonly lastUsedAtMs: number;
  readonly uses: number;
}

export interface CachePruning {
  /** What is shared goes too. */
  readonly all: boolean;
  /** The latest used stay, up to this. */
  readonly keepBytes?: number;
  readonly unusedForMs?: number;
  readonly matches?: (record: CacheRecord) => boolean;
}

export type ContextSource =
  /** Plain or compressed; read once. */
  | { readonly kind: "tar"; readonly stream: AsyncIterable<Uint8Array> }
  /** A git repository, or an archive by HTTP. */
  | { readonly kind: "url"; readonly url: string }
  /** At the client, who sends what is asked for. `sharedKey` is the same for the same folder; may be empty. */
  | {
      readonly kind: "remote";
      readonly sharedKey: string;
      readonly open: (selection: Selection, signal: AbortSignal) => Promise<FolderTransfer>;
    };

export interface Selection {
  /** With wildcards; what their links lead to comes too. None: all. */
  readonly paths: readonly string[];
  /** Lines of .dockerignore. */
  readonly excludes: readonly string[];
}

export interface FolderTransfer extends AsyncDisposable {
  /** A folder before what is in it. Nothing of it is checked but their number. */
  readonly entries: readonly RemoteEntry[];
  /** Once, of places in `entries`. Files come mixed; empty `data` ends one. */
  fetch(indexes: readonly number[]): AsyncIterable<{ readonly index: number; readonly data: Uint8Array }>;
}

export interface RemoteEntry {
  readonly path: string;
  /** As st_mode, with the type. */
  readonly mode: number;
  readonly sizeBytes: number;
  readonly mtimeNs: bigint;
  /** Of a symbolic link; of a regular file, the earlier path that it is a hard link to. */
  readonly linkPath: string;
  readonly xattrs: Readonly<Record<string, Uint8Array>>;
}

/** The files of one build. Disposing removes all that it has fetched or made. */
export interface BuildFiles extends AsyncDisposable {
  /** Fetches nothing yet. */
  context(source: ContextSource): BuildContext;
  /** Finds the sources, fetches URLs. Rejects where one is missing. */
  prepare(copy: Copy, tell: Tell, signal: AbortSignal): Promise<PreparedCopy>;
  /** A file or folder of a tree, for RUN --mount=type=bind. */
  select(tree: Tree, path: string, signal: AbortSignal): Promise<Selected>;
  /** WORKDIR: the layer that makes it, for `user` as in USER; undefined where it is there. */
  makeFolder(
    folder: { readonly path: string; readonly user: string },
    onto: Onto,
    signal: AbortSignal,
  ): Promise<LayerTar | undefined>;
}

export type Tell = (status: StepStatus) => void;

export interface BuildContext {
  /** Small files by their paths, ignored or not; those that are not there are left out. */
  read(paths: readonly string[], tell: Tell, signal: AbortSignal): Promise<ReadonlyMap<string, Uint8Array>>;
  /** Once, before it is used as a tree. */
  load(selection: Selection, tell: Tell, signal: AbortSignal): Promise<void>;
}

export type Tree =
  | { readonly kind: "context"; readonly context: BuildContext }
  /** Of a stage or image: folders in overlayfs' form, topmost first, perhaps none. A folder's content never changes. */
  | { readonly kind: "layers"; readonly layers: readonly string[] };

/** With its variables filled in. Flags are as written; empty: not given. */
export interface Copy {
  readonly isAdd: boolean;
  readonly from: Tree;
  /** Paths with wildcards, and URLs. */
  readonly sources: readonly string[];
  readonly heredocs: readonly { readonly name: string; readonly content: string }[];
  /** Absolute; ends in a slash where it is meant as a folder. */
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
  /** Of names, contents, modes and owners of what is copied, not of times. The builder adds flags, destination and what is below. */
  readonly key: string;
  layer(onto: Onto, signal: AbortSignal): LayerTar;
}

export interface Onto {
  /** As of a Tree. */
  readonly layers: readonly string[];
  /** SOURCE_DATE_EPOCH: no time in the layer is later, and what is made anew has this one. */
  readonly epochS: number | undefined;
}

/** Plain, with whiteouts. A piece need be valid only until the next is asked for. */
export type LayerTar = AsyncIterable<Uint8Array>;

export interface Selected {
  /** As of a PreparedCopy. */
  readonly key: string;
  /** Answers a path on this machine without links, to be bound. What is written to a writable one shows nowhere else. */
  place(options: { readonly isWritable: boolean }, signal: AbortSignal): Promise<string>;
}
