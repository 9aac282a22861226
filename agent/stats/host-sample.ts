// Samples the host's CPU, memory and disk capacity and usage.

import { readFileSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { freemem, totalmem } from "node:os";
import { TICK_MS } from "./container/proc.ts";
import type { HostSample } from "./types.ts";

export async function sampleHost(stateDir: string): Promise<HostSample> {
  const { bavail, bfree, blocks, bsize } = await statfs(stateDir);
  const stat = readFileSync("/proc/stat", "utf8");
  const [, user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0] = stat.split(/\s+/, 8).map(Number);
  const memoryBytes = totalmem();
  const diskUsedBytes = (blocks - bfree) * bsize;
  return {
    cpus: stat.match(/^cpu\d/gm)?.length ?? 1,
    cpuUs: (user + nice + system + irq + softirq) * TICK_MS * 1000,
    memoryBytes,
    memoryUsedBytes: memoryBytes - freemem(),
    // Excludes the blocks reserved for root, so that the used percentage matches df.
    diskBytes: diskUsedBytes + bavail * bsize,
    diskUsedBytes,
  };
}
