// Encodes logs as Redis records: a series of numbered lines per task, and a series per service name that lists its
// tasks.

import type { UnixMs } from "../../base/clock.ts";
import type { LogLine } from "../../gen/streams.ts";
import { recordNumber, recordText } from "./helpers.ts";
import type { RedisRecord, StoredRedisRecord, Series } from "./sink.ts";

/** The metadata that labels a task's lines after the task has been removed from the store. */
export interface LoggedTask {
  readonly id: string;
  readonly serviceName: string;
  readonly slot: number;
  readonly nodeId: string;
  readonly nodeName: string;
  /** Absent outside a stack. */
  readonly stack?: string | undefined;
}

const HOUR_MS = 3_600_000;

/** A task is listed once for each hour in which it logs, at the time of that hour's first line. */
export function hourOf(atMs: UnixMs): UnixMs {
  return atMs - (atMs % HOUR_MS);
}

export function listingSeries(serviceName: string): Series {
  return { topic: "logs", part: `service:${serviceName}` };
}

export function listingRecord(
  { id, nodeId, nodeName, serviceName, slot, stack }: LoggedTask,
  atMs: UnixMs,
): RedisRecord {
  const fields = { task: id, service: serviceName, slot: String(slot), node: nodeId, hostname: nodeName };
  return { atMs, fields: stack === undefined ? fields : { ...fields, stack } };
}

export function taskFromListing(record: StoredRedisRecord): LoggedTask {
  return {
    id: recordText(record, "task"),
    serviceName: recordText(record, "service"),
    slot: recordNumber(record, "slot") >>> 0,
    nodeId: recordText(record, "node"),
    nodeName: recordText(record, "hostname"),
    ...("stack" in record.fields ? { stack: recordText(record, "stack") } : {}),
  };
}

export function lineSeries(taskId: string): Series {
  return { topic: "logs", part: `task:${taskId}` };
}

export function lineRecord({ atUs, data, number = 0, partial, stderr }: LogLine, atMs: UnixMs): RedisRecord {
  const fields = { n: String(number), us: String(atUs), stream: stderr ? "stderr" : "stdout", line: data };
  return { atMs, fields: partial ? { ...fields, partial: "1" } : fields };
}

export function lineFromRecord(record: StoredRedisRecord): LogLine & { readonly number: number } {
  return {
    number: recordNumber(record, "n"),
    atUs: recordNumber(record, "us"),
    stderr: recordText(record, "stream") === "stderr",
    data: record.fields["line"] ?? new Uint8Array(0),
    partial: "partial" in record.fields,
  };
}
