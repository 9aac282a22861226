// The interface to a container's cgroup, shared by cgroup v1, v2 and hybrid hosts.

import type { SpecDeviceRule, SpecResources } from "../container/runtime-spec.ts";
import type { CgroupUsage, ControlReader } from "./usage.ts";

export type CgroupVersion = "v1" | "v2" | "hybrid";

/** Where the hierarchies are mounted. */
export interface CgroupLayout {
  readonly version: CgroupVersion;
  /**
   * The v1 mount point of each controller ("cpu", "memory", "name=systemd" and so on). Co-mounted controllers share
   * one. A container gets a cgroup in every hierarchy, or its cgroup namespace would expose the host's cgroups.
   */
  readonly v1: ReadonlyMap<string, string>;
  /** The v2 mount point. On a hybrid host it has none of our controllers, but provides race-free killing. */
  readonly v2: string | undefined;
}

/** Replaces the device rules of the v2 cgroup at `dir`. */
export type DeviceFilter = (dir: string, rules: readonly SpecDeviceRule[]) => void;

/** The files to watch for OOM kills. */
export type OomSource =
  | { readonly kind: "v1"; readonly controlPath: string; readonly eventControlPath: string }
  | { readonly kind: "v2"; readonly eventsPath: string };

/** Writing `text` to `file` thaws a cgroup. */
export interface ThawControl {
  readonly file: string;
  readonly text: string;
}

/** One cgroup. All methods throw SwarmError. */
export interface Cgroup {
  /** The path that was passed to create(), such as "/tsswarm/<id>". */
  readonly path: string;
  /** The cgroup.procs file of each v1 hierarchy. A process joins by writing "0" to each. Empty on v2. */
  readonly joinPaths: readonly string[];
  /** The v2 directory, for CLONE_INTO_CGROUP. On hybrid hosts it is used in addition to joinPaths. */
  readonly v2Dir: string | undefined;
  /** Undefined without the memory controller. */
  readonly oom: OomSource | undefined;
  /** Sets the limits in `resources` and leaves the others unchanged. */
  update(resources: SpecResources): void;
  /** Resolves when all processes are frozen. On a timeout, thaws them and rejects with DeadlineExceeded. */
  freeze(signal: AbortSignal): Promise<void>;
  thaw(): void;
  /** Lets another process do what `thaw` does. */
  thawControl(): ThawControl;
  isFrozen(): boolean;
  usage(read?: ControlReader): CgroupUsage;
  /** Sends SIGKILL to all processes in the subtree, including frozen ones. Does not wait for them to exit. */
  kill(): void;
  /** Removes the subtree if it exists. Waits a limited time for processes to exit, but does not kill them. */
  remove(signal: AbortSignal): Promise<void>;
  /** Returns the PIDs in the subtree. */
  procs(): readonly number[];
}

export interface CgroupDriver {
  readonly version: CgroupVersion;
  /**
   * Creates the cgroup and its parents in every hierarchy and sets its limits. Rolls back on failure. Memory and swap
   * limits that `missingLimits` lists are skipped, so that existing containers still start. The others are errors.
   */
  create(path: string, resources: SpecResources): Cgroup;
  /** Returns an existing cgroup, or undefined if no hierarchy has it. */
  find(path: string): Cgroup | undefined;
  /** Returns the sorted names of the direct children of `path`, or an empty list if it does not exist. */
  children(path: string): readonly string[];
  /** Kills all processes in the subtree and removes it. Succeeds if it does not exist. */
  removeTree(path: string, signal: AbortSignal): Promise<void>;
}
