// Rejects a deploy that is sure to leave a service unavailable, and records which services already are.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { isDown } from "../../../proto/model/node.ts";
import { asMessage } from "../../../proto/model/note.ts";
import {
  type NormalizedService,
  type NormalizedServiceSpec,
  normalizeServiceSpec,
} from "../../../proto/model/objects.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { IGNORE_UNAVAILABLE } from "../../../proto/model/service/cluster-losses.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import {
  Action,
  type NormalizedStep,
  StepKind,
  StepState,
  isRemoval,
  stepTitle,
} from "../../../proto/model/service/stack.ts";
import { volumeErrorOf } from "../../../proto/model/volume/wait.ts";
import { prunesPortHolder } from "./rollout/port-holders.ts";
import { mayBeTakenPort } from "./rollout/reach-check.ts";
import { type ServiceProgress, serviceProgressOf } from "./rollout/service-progress.ts";
import { isRetried, shortfallNote } from "./rollout/unchanged.ts";
import { type NodeReports, type Obstacle, ingressPortsOf, obstacleFinder } from "./unreachable.ts";
import { liveService } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { Draft } from "./plan/draft.ts";

interface Trouble {
  readonly text: string;
  /** No change to another service can end it. */
  readonly isCertain: boolean;
}

interface Scope {
  readonly prunesHolder: boolean;
  readonly reroutes: boolean;
}

/** Call it once all steps are planned. Throws FailedPrecondition. */
export function checkAvailable(draft: Draft, reports: NodeReports, now: UnixMs): void {
  const { real } = draft;
  const isIgnored = draft.ignored.includes(IGNORE_UNAVAILABLE);
  const steps = draft.steps.map(({ step }) => step);
  const scope = {
    prunesHolder: steps.some((step) => prunesPortHolder(real, step)),
    reroutes: steps.some((step) => changesRouting(real, step)),
  };
  const pruned = new Set(steps.filter(isRemoval).flatMap(({ kind, name }) => (kind === StepKind.SERVICE ? name : [])));
  const obstaclesOf = obstacleFinder(real, reports, now);
  for (const [index, planned] of draft.steps.entries()) {
    const { step } = planned;
    if (step.kind !== StepKind.SERVICE || isRemoval(step)) continue;
    const service = liveService(real, step.objectId);
    const after = normalizeServiceSpec(step.service ?? service?.spec);
    checkKeepsLogin(step, after, pruned);
    const obstacles = service === undefined ? [] : obstaclesOf(service);
    // A rollback with data restarts every service, and may be the repair of any.
    const isRestarted = draft.redeploy?.data !== undefined && !isIgnored;
    const shortfall = service === undefined || isRestarted ? undefined : shortfallOf(real, step, service);
    const troubles = obstacles.map((each) => ({
      text: `${stepTitle(step)} cannot be reached: ${each.text}`,
      isCertain: outlasts(each, after, scope),
    }));
    if (shortfall !== undefined) troubles.unshift(shortfall);
    const trouble = troubles.find(({ isCertain }) => isCertain) ?? troubles[0];
    if (trouble !== undefined && isIgnored) draft.warnings.push(asWarning("unavailable-ignored", trouble.text));
    else if (trouble?.isCertain === true && !isRestarted)
      throw preconditionError(
        `nothing was changed, because ${trouble.text}\nTo deploy anyway, add --ignore ${IGNORE_UNAVAILABLE}.`,
      );
    const isExposed = after.endpoint.ports.length > 0 || routesOf(after).length > 0;
    const reach = { obstaclesBefore: [...new Set(obstacles.map(({ key }) => key))], ignoresThose: isIgnored };
    const short = shortfall && { runningBefore: shortfall.running, ...(isIgnored && { state: StepState.SKIPPED }) };
    draft.steps[index] = { ...planned, step: { ...step, ...short, ...(isExposed && { reach }) } };
  }
}

/**
 * Throws if the deploy prunes the service that a route's forward-auth needs. The rollout would not notice, because
 * pruning comes after its check of the routes, and cannot be rolled back.
 */
function checkKeepsLogin(step: NormalizedStep, after: NormalizedServiceSpec, pruned: ReadonlySet<string>): void {
  const name = routesOf(after)
    .flatMap(({ options }) => options?.forwardAuth?.service ?? [])
    .find((each) => pruned.has(each));
  if (name !== undefined)
    throw preconditionError(
      `nothing was changed, because the forward-auth of ${stepTitle(step)} would admit nobody once service ${name} is pruned: keep that service in the file, or change the route`,
    );
}

function shortfallOf(
  view: ReadTx,
  step: NormalizedStep,
  service: NormalizedService,
): (Trouble & { readonly running: number }) | undefined {
  if (step.action !== Action.KEEP) return undefined;
  const progress = serviceProgressOf(view, service);
  if (progress.ready >= progress.wanted || (isJob(service.spec) && progress.failure === undefined)) return undefined;
  const text = asMessage(shortfallNote(step, service, progress)).message;
  return { text, isCertain: staysDown(view, service, progress), running: progress.ready };
}

/** Whether the deploy cannot end the obstacle. Any change may get a task to open its port. */
function outlasts(obstacle: Obstacle, after: NormalizedServiceSpec, { prunesHolder, reroutes }: Scope): boolean {
  const { key, kind, source } = obstacle;
  if (!mayBeTakenPort(obstacle)) return kind === "failure" && source === "route" && !reroutes;
  if (prunesHolder) return false;
  return source === "port" ? ingressPortsOf(after.endpoint.ports).includes(key) : routesOf(after).length > 0;
}

/** Whether the step may fix a route, which can name secrets, configs and another service's route. */
function changesRouting(view: ReadTx, { action, kind, objectId, service }: NormalizedStep): boolean {
  if (action === Action.KEEP || action === Action.REMOVE || kind === StepKind.NETWORK) return false;
  return kind !== StepKind.SERVICE || !equalValues(liveService(view, objectId)?.spec.routes, service?.routes);
}

/**
 * Whether the service is sure to stay down whatever the deploy does. A task that keeps crashing or lacks resources does
 * not count, because this deploy may be the fix.
 */
function staysDown(view: ReadTx, { id, spec }: NormalizedService, { failure }: ServiceProgress): boolean {
  // A sidecar starts again with its target's next task.
  if (failure !== undefined) return !isRetried(view, failure) && spec.task.networkOf === undefined;
  const nodes = view.nodes.all();
  const usable = nodes.filter((node) => !isDown(node) && node.spec.availability === NodeSpec_Availability.ACTIVE);
  if (!usable.some((node) => meetsPlacement(node, spec.task.placement))) return true;
  return usable.length < nodes.length && view.tasks.byService(id).some((task) => volumeErrorOf(task) !== undefined);
}
