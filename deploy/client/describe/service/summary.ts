// Describes a service's replicas, ports and tasks, each in one line.

import { type PortConfig, PortConfig_PublishMode } from "../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import type { TaskCounts } from "../../../../proto/model/service/counts.ts";
import { completionsOf, isJob } from "../../../../proto/model/service/mode.ts";
import { protocolName, addressPrefix } from "../../../../proto/model/network/port.ts";
import type { TaskTurnover } from "../../../../proto/gen/past.ts";
import { signalName } from "../../../../proto/base/signals.ts";
import { Capsule } from "../../../../proto/gen/streams.ts";

/** "2/3", followed by a job's completions or the limit per node. */
export function replicasText(
  spec: NormalizedServiceSpec,
  { completedTasks, desiredTasks, runningTasks }: TaskCounts,
): string {
  const { maxReplicasPerNode: perNode } = spec.task.placement;
  const running = `${runningTasks}/${desiredTasks}`;
  const most = perNode > 0 ? ` (max ${perNode} per node)` : "";
  const done = ` (${completedTasks}/${completionsOf(spec) ?? desiredTasks + completedTasks} completed)`;
  return `${running}${isJob(spec) ? done : most}`;
}

/** `*:8080->80/tcp`, or `8080->80/tcp (host)` in host mode. */
export function portText(port: PortConfig): string {
  const host = port.publishMode === PortConfig_PublishMode.HOST;
  const published = port.publishedPort === 0 ? "*" : String(port.publishedPort);
  return `${host ? addressPrefix(port) : "*:"}${published}->${port.targetPort}/${protocolName(port.protocol)}${host ? " (host)" : ""}`;
}

export function tasksText({ created, failed, runningAfter, runningBefore }: TaskTurnover): string {
  const before = runningBefore === runningAfter ? "" : `${runningBefore} -> `;
  return `tasks: ${before}${runningAfter} running, ${created} created, ${failed} failed`;
}

/** For example "exit 3" or "killed by SIGKILL (out of memory)". */
export function endText({ exitCode, oomKilled, signal }: Pick<Capsule, "exitCode" | "oomKilled" | "signal">): string {
  const end = signal === 0 ? `exit ${exitCode}` : `killed by ${signalName(signal) ?? `signal ${signal}`}`;
  return oomKilled ? `${end} (out of memory)` : end;
}
