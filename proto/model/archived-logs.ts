// Encodes logs as Redis records: a series of numbered lines per task, and a series per service name that lists its
// tasks.

import type { UnixMs } from "../base/clock.ts";
import type { LogLine } from "../gen/streams.ts";
import { numberIn, textIn } from "./archive-use.ts";
import type { ArchiveRecord, FoundRecord, Series } from "./archive.ts";

/** The metadata that labels a task's lines after the task has been removed from the store. */
export interface LoggedTask {
  readonly id: string;
  readonly serviceName: string;
  readonly slot: number;
  readonly nodeId: string;
  readonly nodeName: string;
}

const HOUR_MS = 3_600_000;

/** A task is listed once for each hour in which it logs, at the time of that hour's first line. */
export function hourOf(atMs: UnixMs): UnixMs {
  return atMs - (atMs % HOUR_MS);
}

export function listingSeries(serviceName: string): Series {
  return { topic: "logs", part: `service:${serviceName}` };
}

export function listingRecord({ id, nodeId, nodeName, serviceName, slot }: LoggedTask, atMs: UnixMs): ArchiveRecord {
  return { atMs, fields: { task: id, service: serviceName, slot: String(slot), node: nodeId, hostname: nodeName } };
}

export function listedTask(record: FoundRecord): LoggedTask {
  return {
    id: textIn(record, "task"),
    serviceName: textIn(record, "service"),
    slot: numberIn(record, "slot") >>> 0,
    nodeId: textIn(record, "node"),
    nodeName: textIn(record, "hostname"),
  };
}

export function lineSeries(taskId: string): Series {
  return { topic: "logs", part: `task:${taskId}` };
}

export function lineRecord({ atUs, data, number = 0, partial, stderr }: LogLine, atMs: UnixMs): ArchiveRecord {
  const fields = { n: String(number), us: String(atUs), stream: stderr ? "stderr" : "stdout", line: data };
  return { atMs, fields: partial ? { ...fields, partial: "1" } : fields };
}

export function archivedLine(record: FoundRecord): LogLine & { readonly number: number } {
  return {
    number: numberIn(record, "n"),
    atUs: numberIn(record, "us"),
    stderr: textIn(record, "stream") === "stderr",
    data: record.fields["line"] ?? new Uint8Array(0),
    partial: "partial" in record.fields,
  };
}
