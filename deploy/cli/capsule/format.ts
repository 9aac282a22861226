// Formats a capsule as JSON or readable text. Pure.

import { endText } from "../../client/describe/service/summary.ts";
import type { NodeCapsule } from "../../../proto/gen/control.ts";
import { Capsule, type LogLine } from "../../../proto/gen/streams.ts";
import { type Json, isoTime } from "../../docker/json/value.ts";

export function capsuleJson({ capsule = Capsule.create(), nodeId, nodeName }: NodeCapsule): Json {
  return {
    ID: capsule.taskId,
    Name: capsule.taskName,
    ServiceID: capsule.serviceId,
    ServiceName: capsule.serviceName,
    NodeID: nodeId,
    Node: nodeName,
    Image: capsule.image,
    StartedAt: isoTime(capsule.startedAtMs),
    EndedAt: isoTime(capsule.endedAtMs),
    ExitCode: capsule.exitCode,
    Signal: capsule.signal,
    OOMKilled: capsule.oomKilled,
    Err: capsule.error,
    Health: capsule.checks.map((check) => ({
      Start: isoTime(check.startedAtMs),
      End: isoTime(check.endedAtMs),
      ExitCode: check.exitCode,
      Output: check.output,
    })),
    Log: linesOf(capsule.log),
  };
}

export function prettyCapsule({ capsule = Capsule.create(), nodeName }: NodeCapsule): string {
  const seconds = Math.max(0, capsule.endedAtMs - capsule.startedAtMs) / 1_000;
  const head = [
    ["Task:", `${capsule.taskName} (${capsule.taskId})`],
    ["Node:", nodeName],
    ["Image:", capsule.image],
    ["Ended:", `${isoTime(capsule.endedAtMs)}, after ${seconds} s`],
    ["End:", endText(capsule)],
    ["Error:", capsule.error],
  ];
  const checks = capsule.checks.map(
    ({ exitCode, output, startedAtMs }) => `  ${isoTime(startedAtMs)} exit ${exitCode}: ${output.trim()}`,
  );
  return [
    ...head.filter(([, value]) => value !== "").map(([name = "", value = ""]) => name.padEnd(8) + value),
    ...(checks.length === 0 ? [] : ["Health:", ...checks]),
    ...(capsule.log.length === 0 ? ["Log: (empty)"] : ["Log:", ...linesOf(capsule.log).map((line) => `  ${line}`)]),
  ].join("\n");
}

/** Joins partial log entries into lines. */
function linesOf(log: readonly LogLine[]): string[] {
  const lines: string[] = [];
  const open = new Map<boolean, string>();
  for (const { data, partial, stderr } of log) {
    const text = (open.get(stderr) ?? "") + Buffer.from(data).toString("utf8");
    open.delete(stderr);
    if (partial) open.set(stderr, text);
    else lines.push(text);
  }
  return [...lines, ...open.values()];
}
