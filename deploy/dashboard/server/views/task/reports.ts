// Reads what only a task's node knows: its health check results while it runs, and its capsule afterwards.

import { systemClock } from "../../../../../proto/base/clock.ts";
import { invalid } from "../../../../../proto/base/errors.ts";
import type { NormalizedCapsule } from "../../../../../proto/model/monitoring/capsules.ts";
import type { NodeReport, TaskCapsule, TaskHealth } from "../../../api/task.ts";
import type { StreamContext } from "../../handlers.ts";
import { describeCapsule, healthResults, healthSettings } from "./describe.ts";

const HEALTH_POLL_MS = 2_000;
const CAPSULE_RETRY_MS = 10_000;

export async function* streamHealth(
  context: StreamContext,
  { id = "" }: { readonly id?: string },
): AsyncGenerator<NodeReport<TaskHealth>> {
  for (;;) {
    const { found, warnings } = await readCapsule(context, { id, running: true });
    const health = found && { check: healthSettings(found.capsule.healthCheck), results: healthResults(found.capsule) };
    yield { found: health, warnings };
    await systemClock.sleep(HEALTH_POLL_MS, context.signal);
  }
}

/** Retries while a node that may have the capsule does not respond. */
export async function* streamCapsule(
  context: StreamContext,
  { id = "" }: { readonly id?: string },
): AsyncGenerator<NodeReport<TaskCapsule>> {
  for (;;) {
    const { found, warnings } = await readCapsule(context, { id, running: false });
    yield { found: found && describeCapsule(found), warnings };
    if (warnings.length === 0) return;
    await systemClock.sleep(CAPSULE_RETRY_MS, context.signal);
  }
}

async function readCapsule(
  context: StreamContext,
  { id, running }: { readonly id: string; readonly running: boolean },
): Promise<NodeReport<NormalizedCapsule>> {
  if (id === "") throw invalid("the address has no task ID");
  const { nodes, tasks } = await context.snapshot();
  const nodeRef = nodes.get(tasks.get(id)?.nodeId ?? "")?.id ?? "";
  const request = { task: id, service: "", nodeRef, withLog: !running, running };
  const warnings: string[] = [];
  const control = await context.client.control();
  for await (const { capsules, warning } of control.capsules(request, { signal: context.signal })) {
    const [first] = capsules;
    if (first?.capsule !== undefined) return { found: { ...first, capsule: first.capsule }, warnings: [] };
    if (warning !== "") warnings.push(warning);
  }
  return { found: null, warnings };
}
