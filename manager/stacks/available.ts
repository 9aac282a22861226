// Rejects a deploy that is sure to fail for a service that was unavailable before it, and records which services were.

import type { UnixMs } from "../../proto/base/clock.ts";
import { preconditionError } from "../../proto/base/errors.ts";
import { asWarning } from "../../proto/base/warning.ts";
import { NodeSpec_Availability } from "../../proto/gen/specs.ts";
import { isDown } from "../../proto/model/node.ts";
import { asMessage } from "../../proto/model/note.ts";
import { type NormalizedService, normalizeServiceSpec } from "../../proto/model/objects.ts";
import { routesOf } from "../../proto/model/routes/routes.ts";
import { IGNORE_UNAVAILABLE } from "../../proto/model/service/cluster-losses.ts";
import { isJob } from "../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../proto/model/service/placement.ts";
import { Action, type NormalizedStep, StepState, isRemoval, stepTitle } from "../../proto/model/service/stack.ts";
import { volumeErrorOf } from "../../proto/model/volume/wait.ts";
import { type Scope, changesRouting, prunesPortHolder } from "./reach-check.ts";
import { type ServiceProgress, serviceProgressOf } from "./service-progress.ts";
import { isRetried, shortfallNote } from "./unchanged.ts";
import {
  type NodeReports,
  closedPort,
  ingressPortsOf,
  routeProblem,
  routerProblem,
} from "../control/stack/unreachable.ts";
import { liveService } from "../store/lookups.ts";
import type { ReadTx } from "../store/tx.ts";
import type { Draft } from "../control/stack/draft.ts";

interface Trouble {
  readonly text: string;
  /** No change to another service can end it. */
  readonly isCertain: boolean;
  readonly running?: number | undefined;
}

interface Subject {
  readonly now: UnixMs;
  readonly scope: Scope;
  readonly service: NormalizedService;
  readonly step: NormalizedStep;
}

/** Call it once all steps are planned. Throws FailedPrecondition. */
export function checkAvailable(draft: Draft, reports: NodeReports, now: UnixMs): void {
  const isIgnored = draft.ignored.includes(IGNORE_UNAVAILABLE);
  const steps = draft.steps.map(({ step }) => step);
  const scope = {
    prunes: prunesPortHolder(draft.real, steps),
    reroutes: changesRouting(steps, ({ objectId, service }) => [liveService(draft.real, objectId)?.spec, service]),
  };
  for (const [index, planned] of draft.steps.entries()) {
    const { step } = planned;
    const service = isRemoval(step) ? undefined : liveService(draft.real, step.objectId);
    const trouble = service && troubleOf(draft.real, reports, { now, scope, service, step });
    if (trouble === undefined) continue;
    if (isIgnored) draft.warnings.push(asWarning("unavailable-ignored", trouble.text));
    else if (trouble.isCertain)
      throw preconditionError(
        `nothing was changed, because ${trouble.text}\nTo deploy anyway, add --ignore ${IGNORE_UNAVAILABLE}.`,
      );
    if (step.action !== Action.KEEP) continue;
    const state = isIgnored ? StepState.SKIPPED : step.state;
    draft.steps[index] = { ...planned, step: { ...step, state, runningBefore: trouble.running } };
  }
}

function troubleOf(view: ReadTx, reports: NodeReports, { now, scope, service, step }: Subject): Trouble | undefined {
  const { spec } = service;
  const after = step.service === undefined ? spec : normalizeServiceSpec(step.service);
  const ports = ingressPortsOf(spec).filter((port) => ingressPortsOf(after).includes(port));
  const staysRouted = routesOf(spec).length > 0 && routesOf(after).length > 0;
  const unreachable = (why: string): string => `${stepTitle(step)} cannot be reached: ${why}`;
  const closed = closedPort(view, reports, ports) ?? (staysRouted ? routerProblem(reports) : undefined);
  if (closed !== undefined) return { text: unreachable(closed), isCertain: !scope.prunes };
  const progress = step.action === Action.KEEP ? serviceProgressOf(view, service) : undefined;
  if (progress !== undefined && progress.ready < progress.wanted && (!isJob(spec) || progress.failure !== undefined)) {
    const text = asMessage(shortfallNote(step, service, progress)).message;
    return { text, isCertain: staysDown(view, service, progress), running: progress.ready };
  }
  const problem = routeProblem(view, reports, { now, service });
  return problem === undefined
    ? undefined
    : { text: unreachable(problem), isCertain: !scope.reroutes, running: progress?.ready };
}

/** A task that keeps crashing or lacks resources does not count, because this deploy may be the fix. */
function staysDown(view: ReadTx, { id, spec }: NormalizedService, { failure }: ServiceProgress): boolean {
  // A sidecar starts again with its target's next task.
  if (failure !== undefined) return !isRetried(view, failure) && spec.task.networkOf === undefined;
  const nodes = view.nodes.all();
  const usable = nodes.filter((node) => !isDown(node) && node.spec.availability === NodeSpec_Availability.ACTIVE);
  if (!usable.some((node) => meetsPlacement(node, spec.task.placement))) return true;
  return usable.length < nodes.length && view.tasks.byService(id).some((task) => volumeErrorOf(task) !== undefined);
}
