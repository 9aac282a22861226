// Describes this node's platform and resources to the managers. Values are read from the kernel on each call, so that
// changes are noticed.

import { readFile } from "node:fs/promises";
import { availableParallelism, release } from "node:os";
import { SwarmError } from "../proto/base/errors.ts";
import { HOST_ARCHITECTURE } from "../proto/base/host-architecture.ts";
import type { DataPath, NodeDescription, NodeFirewall, VolumeSupport } from "../proto/gen/objects.ts";
import type { GenericResource } from "../proto/gen/specs.ts";
import type { TunnelSupport } from "../proto/gen/tunnel.ts";

export interface DescribeOptions {
  readonly hostname: string;
  readonly engineVersion: string;
  readonly engineLabels: Readonly<Record<string, string>>;
  /** Resources declared by the operator. */
  readonly genericResources: readonly GenericResource[];
  /** Undefined if this node is not in a cluster. */
  readonly dataPath: DataPath | undefined;
  /** Undefined if this node is not in a cluster. */
  readonly tunnel?: TunnelSupport | undefined;
  readonly firewall?: NodeFirewall | undefined;
  readonly diskNearlyFull: boolean;
  readonly volumeSupport: VolumeSupport;
  readonly userNamespaces: boolean;
  readonly missingLimits: readonly string[];
  /** The process limit of containers that set none. */
  readonly defaultPids?: number;
}

export async function describeNode(options: DescribeOptions): Promise<NodeDescription> {
  return {
    hostname: options.hostname,
    platform: { architecture: HOST_ARCHITECTURE, os: "linux" },
    resources: {
      nanoCpus: availableParallelism() * 1_000_000_000,
      memoryBytes: memoryBytes(await readFile("/proc/meminfo", "utf8")),
      pids: options.defaultPids ?? 0,
      generic: options.genericResources,
    },
    engineVersion: options.engineVersion,
    engineLabels: options.engineLabels,
    kernelVersion: release(),
    dataPath: options.dataPath,
    tunnel: options.tunnel,
    diskNearlyFull: options.diskNearlyFull,
    firewall: options.firewall,
    shuttingDown: false,
    volumeSupport: options.volumeSupport,
    userNamespaces: options.userNamespaces,
    limitSupport: { missing: options.missingLimits },
  };
}

/** Parses MemTotal from the contents of /proc/meminfo. */
export function memoryBytes(meminfo: string): number {
  const total = /^MemTotal:\s+(\d+) kB$/m.exec(meminfo)?.[1];
  if (total === undefined) throw new SwarmError("Internal", "MemTotal is missing from /proc/meminfo");
  return Number(total) * 1024;
}
