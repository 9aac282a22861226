// Saves the capsule of an exited task: its exit status, its last health check results, and the tail of its log.

import { type ExitRecord, readLogs } from "../../native/index.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { type ContainerStatus, ContainerStatus_Health } from "../../proto/gen/objects.ts";
import { Capsule, type LogLine } from "../../proto/gen/streams.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { taskName } from "../../proto/model/task/name.ts";
import { exitError } from "../exec/exit-error.ts";
import type { HealthRecord } from "../container/health/file.ts";
import type { HealthResult } from "../container/health/log.ts";
import { withDeadline } from "../../proto/base/abort.ts";
import { errorText } from "../../proto/base/errors.ts";
import { because } from "../../proto/base/reason.ts";
import { offerCapsule } from "../../proto/model/monitoring/capsules.ts";
import { REDIS_DRIVER } from "../../proto/model/task/log-driver.ts";
import type { HealthMonitor } from "../container/health/monitor.ts";
import { CLEANUP_TIMEOUT_MS, type ContainerUnit } from "../container/unit.ts";
import type { TaskDeps } from "./deps.ts";

const LOG_BYTES_MAX = 65_536;
/** Lines to read from the end of the log. With very short lines, this limit is reached before the byte limit. */
const LOG_LINES_MAX = 4_096;

export interface CapsuleSource {
  readonly task: NormalizedTask;
  readonly exit: ExitRecord;
  readonly status: ContainerStatus | undefined;
  readonly checks: readonly HealthResult[];
  /** Why the node stopped the task, or empty if it did not. */
  readonly reason: string;
  readonly logPath: string;
  readonly clock: Clock;
}

interface ExitedTask extends Pick<CapsuleSource, "exit" | "status" | "task"> {
  readonly monitor: HealthMonitor | undefined;
  readonly unit: ContainerUnit;
}

/** Saves a capsule, so that users can investigate after the container is gone. */
export async function saveCapsule(deps: TaskDeps, { exit, monitor, status, task, unit }: ExitedTask): Promise<void> {
  const { redis, capsules, clock, logger, node } = deps;
  const isUnhealthy = monitor?.health === ContainerStatus_Health.UNHEALTHY;
  try {
    await withDeadline({ clock, ms: CLEANUP_TIMEOUT_MS, what: "reading the log tail" }, async (signal) => {
      const source = {
        task,
        exit,
        status,
        checks: monitor?.results ?? [],
        reason: isUnhealthy ? `unhealthy: ${monitor.reason}` : "",
        logPath: deps.logs.pathOf(unit),
        clock,
      };
      const capsule = { ...(await capsuleOf(source, signal)), why: isUnhealthy ? because("unhealthy") : undefined };
      const sent = task.spec.container.logDriver === REDIS_DRIVER ? capsule : withoutOutput(capsule);
      if (redis !== undefined) offerCapsule(redis, { capsule: sent, nodeId: task.nodeId, nodeName: node.hostname });
      await capsules.put(capsule);
    });
  } catch (error) {
    logger.warn("failed to save a task's capsule", { task: task.id, error: errorText(error) });
  }
}

/** A program may print its passwords, so its output leaves the node only if the service asks for that. */
function withoutOutput(capsule: Capsule): Capsule {
  return { ...capsule, log: [], checks: capsule.checks.map((check) => ({ ...check, output: "" })) };
}

async function capsuleOf(source: CapsuleSource, signal: AbortSignal): Promise<Capsule> {
  const { checks, exit, reason, status, task } = source;
  const error = exitError(status, task.spec.limits);
  return {
    ...identityOf(task),
    startedAtMs: exit.startedAtMs,
    endedAtMs: exit.exitedAtMs,
    exitCode: exit.code,
    signal: exit.signal,
    oomKilled: exit.oomKilled,
    error: [reason, error].filter((text) => text !== "").join("; "),
    checks: checks.map((check) => ({ ...check })),
    log: await endOfLog(source, signal),
  };
}

/** What is known of a task that still runs. */
export function runningCapsule(
  task: NormalizedTask,
  { checks, health }: { readonly health: HealthRecord | undefined; readonly checks: readonly HealthResult[] },
): Capsule {
  const capsule = Capsule.fromPartial({ ...identityOf(task), checks });
  if (health === undefined) return capsule;
  const { args, ...timing } = health.check;
  return { ...capsule, healthCheck: { ...timing, test: ["CMD", ...args] } };
}

function identityOf(
  task: NormalizedTask,
): Pick<Capsule, "taskId" | "taskName" | "serviceId" | "serviceName" | "stack" | "image"> {
  return {
    taskId: task.id,
    taskName: taskName(task),
    serviceId: task.serviceId,
    serviceName: task.serviceName,
    stack: task.serviceLabels[STACK_LABEL],
    image: task.spec.container.image,
  };
}

async function endOfLog({ clock, logPath }: CapsuleSource, signal: AbortSignal): Promise<readonly LogLine[]> {
  const lines: LogLine[] = [];
  let bytes = 0;
  const wanted = { path: logPath, follow: false, tail: LOG_LINES_MAX, sinceMs: 0, stdout: true, stderr: true };
  for await (const record of readLogs({ ...wanted, clock, ended: () => true }, signal)) {
    if (record.kind !== "line") continue;
    const { atUs, data, partial, stderr } = record;
    lines.push({ atUs, data, partial, stderr });
    bytes += data.length;
    while (bytes > LOG_BYTES_MAX) bytes -= lines.shift()?.data.length ?? 0;
  }
  return lines;
}
