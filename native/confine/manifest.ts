// Walks directory trees in a confined process, so that the daemon's memory does not depend on their size. See
// native/volume/manifest.h for the manifests.

import { preconditionError } from "../../proto/base/errors.ts";
import { sanitizeLine } from "../../proto/base/sanitize.ts";
import { defaultVolumePath } from "../binaries.ts";
import { startConfined } from "./confine.ts";
import type { ConfinedMount } from "./policy.ts";

/** Files with several hard links count once. Mounts in the tree are left out. */
export interface TreeTotals {
  /** The length of the files. */
  readonly bytes: number;
  readonly allocatedBytes: number;
  readonly entries: number;
  readonly sparseFiles: number;
  /** Changes whenever an entry is added, removed or modified. */
  readonly digest: string;
}

type Consumer = (output: AsyncIterable<Buffer>) => Promise<void>;

export async function measureTree(dir: string, signal: AbortSignal): Promise<TreeTotals> {
  return totalsOf(await run({ args: ["measure", "/data"], mounts: [{ source: dir, target: "/data" }] }, signal));
}

/** `consume` must start reading the manifest at once. */
export async function scanTree(dir: string, consume: Consumer, signal: AbortSignal): Promise<TreeTotals> {
  return totalsOf(await run({ args: ["scan", "/data"], mounts: [{ source: dir, target: "/data" }], consume }, signal));
}

/** Deletes the files that differ between the manifests `older` and `newer` in `manifests.dir`, and measures the rest. */
export async function pruneTree(
  dir: string,
  manifests: { readonly dir: string; readonly older: string; readonly newer: string },
  signal: AbortSignal,
): Promise<TreeTotals> {
  const args = ["prune", "/data", `/manifests/${manifests.older}`, `/manifests/${manifests.newer}`];
  const mounts = [
    { source: dir, target: "/data", writable: true },
    { source: manifests.dir, target: "/manifests" },
  ];
  return totalsOf(await run({ args, mounts }, signal));
}

/** Writes the whole file system that contains `dir` to disk. */
export async function syncFileSystem(dir: string, signal: AbortSignal): Promise<void> {
  await run({ args: ["sync", "/data"], mounts: [{ source: dir, target: "/data" }] }, signal);
}

interface Command {
  readonly args: readonly string[];
  readonly mounts: readonly ConfinedMount[];
  readonly consume?: Consumer;
}

async function run({ args, consume, mounts }: Command, signal: AbortSignal): Promise<string> {
  const { exited, stdout } = startConfined({ path: defaultVolumePath(), args, mounts }, signal);
  try {
    await consume?.(stdout);
  } catch (error) {
    stdout.destroy();
    await exited;
    throw error;
  }
  const { code, stderr } = await exited;
  if (code === 0) return stderr;
  const reason = stderr === "" ? `tsswarm-volume ${args[0]} exited with status ${code}` : sanitizeLine(stderr);
  throw preconditionError(`${mounts[0]?.source}: ${reason}`);
}

function totalsOf(line: string): TreeTotals {
  const [bytes, allocated, entries, sparse, digest = ""] = line.split(" ");
  return {
    bytes: Number(bytes),
    allocatedBytes: Number(allocated),
    entries: Number(entries),
    sparseFiles: Number(sparse),
    digest,
  };
}
