// Describes health checks and capsules in plain words. Pure.

import { shellWord } from "../../../../../proto/base/shell.ts";
import { signalName } from "../../../../../proto/base/signals.ts";
import { count } from "../../../../../proto/base/text.ts";
import { printDuration } from "../../../../../proto/base/units.ts";
import { isReason } from "../../../../../proto/base/reason.ts";
import type { HealthConfig } from "../../../../../proto/gen/specs.ts";
import type { Capsule } from "../../../../../proto/gen/streams.ts";
import type { NormalizedCapsule } from "../../../../../proto/model/monitoring/capsules.ts";
import type { HealthResult, HealthSettings, TaskCapsule } from "../../../api/task.ts";
import { LineAssembler, plainText } from "../logs/lines.ts";

const CAPSULE_LINES_MAX = 200;

/** Quotes arguments as a shell needs them. */
export function commandText(args: readonly string[]): string {
  return plainText(args.map(shellWord).join(" "));
}

export function healthSettings(config: HealthConfig | undefined): HealthSettings | null {
  const [kind, ...args] = config?.test ?? [];
  if (config === undefined || kind === "NONE") return null;
  const duration = (name: string, ms = 0): readonly string[] => (ms === 0 ? [] : [`${name} ${printDuration(ms)}`]);
  const { retries = 0 } = config;
  const timing = [
    ...duration("every", config.intervalMs),
    ...duration("timeout", config.timeoutMs),
    ...duration("start period", config.startPeriodMs),
    ...(retries === 0 ? [] : [`unhealthy after ${count(retries, "failure")}`]),
  ];
  return { command: kind === "CMD" ? commandText(args) : plainText(args.join(" ")), timing: timing.join(", ") };
}

export function healthResults({ checks }: Capsule): readonly HealthResult[] {
  return checks.toReversed().map(({ endedAtMs, exitCode, output, startedAtMs }) => ({
    atMs: startedAtMs,
    durationMs: Math.max(0, endedAtMs - startedAtMs),
    status:
      exitCode === 0
        ? { tone: "ok", label: "Passed" }
        : { tone: "error", label: exitCode < 0 ? "Did not complete" : `Failed (exit ${exitCode})` },
    output: plainText(output.trim()),
  }));
}

function exitSummary({ exitCode, oomKilled, signal, why }: Capsule): string {
  const exit =
    signal === 0 ? `exited with code ${exitCode}` : `was killed by ${signalName(signal) ?? `signal ${signal}`}`;
  if (oomKilled) return `The task ran out of memory and ${exit}`;
  return isReason(why, "unhealthy") ? `The task failed its health check, was stopped and ${exit}` : `The task ${exit}`;
}

export function describeCapsule({ capsule, nodeId, nodeName }: NormalizedCapsule): TaskCapsule {
  const lines = new LineAssembler(() => "");
  const log = [...capsule.log.flatMap((line) => lines.take({ taskId: "", nodeId, line }) ?? []), ...lines.rest()];
  return {
    name: capsule.taskName,
    service: capsule.serviceName,
    node: nodeName,
    image: capsule.image,
    isFailure: capsule.error !== "",
    summary: exitSummary(capsule),
    error: plainText(capsule.error),
    startedAtMs: capsule.startedAtMs,
    exitedAtMs: capsule.endedAtMs,
    results: healthResults(capsule),
    log: log.slice(-CAPSULE_LINES_MAX),
    omittedLines: Math.max(0, log.length - CAPSULE_LINES_MAX),
  };
}
