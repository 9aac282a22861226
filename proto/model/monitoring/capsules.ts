// Matches capsules against a query and encodes them as Redis records. One series lists all capsules without their logs,
// and each task has a series for its complete capsule.

import type { NodeCapsule } from "../../gen/control.ts";
import { Capsule, type CapsulesOpen } from "../../gen/streams.ts";
import { recordText } from "../redis/helpers.ts";
import type { RecordSink, StoredRedisRecord, Series } from "../redis/sink.ts";
import { redactReason } from "./redact-reason.ts";

export type NormalizedCapsule = NodeCapsule & { readonly capsule: Capsule };

export const CAPSULE_LIST: Series = { topic: "capsules", part: "" };

export function capsuleSeries(taskId: string): Series {
  return { topic: "capsules", part: `task:${taskId}` };
}

export function matchesCapsuleQuery(capsule: Capsule, { service, task }: CapsulesOpen): boolean {
  const isTask = task === "" || capsule.taskId.startsWith(task) || capsule.taskName === task;
  return isTask && (service === "" || capsule.serviceName === service || capsule.serviceId.startsWith(service));
}

export function offerCapsule(redis: RecordSink, { capsule, nodeId, nodeName }: NormalizedCapsule): void {
  const { endedAtMs: atMs, exitCode, taskId, taskName } = capsule;
  const fields = { task: taskId, name: taskName, node: nodeId, hostname: nodeName, exit: String(exitCode) };
  const offer = (series: Series, kept: Capsule): void =>
    redis.offer(series, { atMs, fields: { ...fields, capsule: Capsule.encode(kept).finish() } });
  const error = redactReason(capsule.error);
  const checks = capsule.checks.map((check) => ({ ...check, output: redactReason(check.output) }));
  offer(CAPSULE_LIST, { ...capsule, error, checks: [], log: [] });
  offer(capsuleSeries(taskId), { ...capsule, error, checks });
}

export function capsuleFromRecord(record: StoredRedisRecord): NormalizedCapsule | undefined {
  const bytes = record.fields["capsule"];
  if (bytes === undefined) return undefined;
  try {
    return {
      nodeId: recordText(record, "node"),
      nodeName: recordText(record, "hostname"),
      capsule: Capsule.decode(bytes),
    };
  } catch {
    // Another program wrote this record.
    return undefined;
  }
}
