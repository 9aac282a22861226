// What a sequence needs from a cluster, which is either a model or a lab.

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import type { Directories } from "./mounts.ts";

/** A task reads each of its files and appends a row, once when it starts and once when it stops. */
export interface Access {
  readonly taskId: string;
  readonly node: string;
  readonly slot: number;
  /** A one-off command has only "run". The first task of a release that is named "bad..." has only "crash". */
  readonly phase: "start" | "stop" | "run" | "crash";
  readonly file: string;
  readonly found: readonly string[];
  /** Undefined if the file is read-only. */
  readonly wrote: string | undefined;
}

export interface Testbed {
  /** The name of the stack. */
  readonly name: string;
  readonly projectDir: string;
  readonly dirs: Directories;
  /** The host names of the nodes that run tasks. */
  readonly nodes: readonly string[];
  tsswarm(words: readonly string[]): Promise<{ readonly code: number; readonly output: string }>;
  /** Waits until the cluster does nothing more. Returns the accesses since the last call, in their order. */
  settle(): Promise<readonly Access[]>;
  /** Stops all tasks, and mounts the disks of `dirs.local` only once the cluster has come to rest. A lab cannot. */
  bootWithoutDisks?(): Promise<readonly Access[]>;
  specOf(service: string): Promise<NormalizedServiceSpec | undefined>;
}
