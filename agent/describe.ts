// What this machine is and has, as managers need to know it: read from the kernel each time, so that a change is seen.

import { readFile } from "node:fs/promises";
import { availableParallelism, release } from "node:os";
import { SwarmError } from "../proto/base/errors.ts";
import { HOST_ARCHITECTURE } from "../proto/base/host-architecture.ts";
import type { DataPath, NodeDescription } from "../proto/gen/objects.ts";
import type { GenericResource } from "../proto/gen/specs.ts";

export interface DescribeOptions {
  readonly hostname: string;
  readonly engineVersion: string;
  readonly engineLabels: Readonly<Record<string, string>>;
  /** What the operator says this machine has: no kernel knows it. */
  readonly genericResources: readonly GenericResource[];
  /** Undefined: this machine belongs to no cluster. */
  readonly dataPath: DataPath | undefined;
  readonly diskNearlyFull: boolean;
}

export async function describeNode(options: DescribeOptions): Promise<NodeDescription> {
  return {
    hostname: options.hostname,
    platform: { architecture: HOST_ARCHITECTURE, os: "linux" },
    resources: {
      nanoCpus: availableParallelism() * 1_000_000_000,
      memoryBytes: memoryBytes(await readFile("/proc/meminfo", "utf8")),
      pids: 0,
      generic: options.genericResources,
    },
    engineVersion: options.engineVersion,
    engineLabels: options.engineLabels,
    kernelVersion: release(),
    dataPath: options.dataPath,
    diskNearlyFull: options.diskNearlyFull,
  };
}

/** The total of /proc/meminfo. */
export function memoryBytes(meminfo: string): number {
  const total = /^MemTotal:\s+(\d+) kB$/m.exec(meminfo)?.[1];
  if (total === undefined) throw new SwarmError("Internal", "/proc/meminfo names no MemTotal");
  return Number(total) * 1024;
}
