// Runs the busy week with its history in real files, and measures disk and memory use.

import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { nodeDisk } from "../../../manager/persistence/replication/storage/node-disk.ts";
import { FastCluster } from "./cluster.ts";
import { BUSY, type WeekRecord, liveWeek } from "./week.ts";

const MIB = 1_048_576;

export interface BusyWeek {
  readonly cluster: FastCluster;
  readonly record: WeekRecord;
  readonly diskMib: number;
  /** Memory growth over the week: the store, the passes, the history and the record. */
  readonly heldMib: () => number;
}

export async function withBusyWeek<T>(use: (week: BusyWeek) => Promise<T>, days?: number): Promise<T> {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-week-"));
  try {
    const beforeBytes = heldBytes();
    const cluster = await FastCluster.open({ disk: nodeDisk, dir });
    const record = await liveWeek(cluster, BUSY, days);
    const names = readdirSync(dir, { recursive: true, encoding: "utf8" });
    const diskMib = names.reduce((sum, name) => sum + statSync(join(dir, name)).size, 0) / MIB;
    return await use({ cluster, record, diskMib, heldMib: () => (heldBytes() - beforeBytes) / MIB });
  } finally {
    rmSync(dir, { recursive: true });
  }
}

function heldBytes(): number {
  setFlagsFromString("--expose-gc");
  // Buffers freed by one collection are still counted until the next.
  runInNewContext("gc(); gc()");
  const { arrayBuffers, heapUsed } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}
