// Holds a deployment whose services all run until clients can reach them, so that it can still be rolled back.

import type { UnixMs } from "../../proto/base/clock.ts";
import { equalValues } from "../../proto/base/equal.ts";
import type { ServiceSpec } from "../../proto/gen/specs.ts";
import { compose, quoted } from "../../proto/model/note.ts";
import { normalizeServiceSpec } from "../../proto/model/objects.ts";
import { routesOf } from "../../proto/model/routes/routes.ts";
import {
  Action,
  type NormalizedStep,
  StepKind,
  StepState,
  isRemoval,
  stepTitle,
} from "../../proto/model/service/stack.ts";
import { HOST_DRIVER } from "../../proto/model/network/driver.ts";
import type { ReadTx } from "../store/tx.ts";
import { failedDeployment } from "../control/stack/deployments.ts";
import { liveService } from "../store/lookups.ts";
import { type Turn, updateDeployment } from "./turn.ts";
import { failedForUnchanged } from "./unchanged.ts";
import {
  type NodeReports,
  closedPort,
  ingressPortsOf,
  routeProblem,
  routerProblem,
  unconfirmedRoute,
} from "../control/stack/unreachable.ts";

/** A report may be from before the change, until the node tries again. */
const PROBLEM_MS = 15_000;
const CONFIRM_MS = 45_000;

interface Obstacle {
  readonly step: NormalizedStep;
  readonly text: string;
  readonly limitMs: number;
}

export interface Scope {
  readonly prunes: boolean;
  readonly reroutes: boolean;
}

export class ReachCheck {
  readonly #reports: NodeReports;
  /** By deployment ID, and then by an obstacle's limit. It is not stored, because a new leader must first get reports. */
  readonly #sinceMs = new Map<string, Map<number, UnixMs>>();

  constructor(reports: NodeReports) {
    this.#reports = reports;
  }

  /** Fails the deployment if an obstacle lasts. */
  passes(turn: Turn): boolean {
    const { deployment, now } = turn;
    const steps = turn.steps();
    const scope = {
      prunes: prunesPortHolder(turn.tx, steps),
      reroutes: changesRouting(steps, ({ objectId, specBefore }) => [specBefore, liveService(turn.tx, objectId)?.spec]),
    };
    const obstacles = steps.flatMap((step) => this.#obstacle(turn, step, scope) ?? []);
    if (obstacles.length === 0) return true;
    const sinceMs = this.#sinceMs.getOrInsert(deployment.id, new Map());
    const lasting = obstacles.find(({ limitMs }) => now - sinceMs.getOrInsert(limitMs, now) >= limitMs);
    if (lasting !== undefined) {
      const reason = compose(`${stepTitle(lasting.step)} cannot be reached: `, quoted(lasting.text));
      const isKept = lasting.step.action === Action.KEEP;
      updateDeployment(
        turn,
        isKept ? failedForUnchanged(turn, lasting.step, reason) : failedDeployment(deployment, reason, now),
      );
    }
    return false;
  }

  forget(deploymentId: string): void {
    this.#sinceMs.delete(deploymentId);
  }

  /** The ports, routers and routes that a service already used were checked before the deployment began. */
  #obstacle({ now, tx }: Turn, step: NormalizedStep, { prunes, reroutes }: Scope): Obstacle | undefined {
    const service = isRemoval(step) || step.state === StepState.SKIPPED ? undefined : liveService(tx, step.objectId);
    if (service === undefined) return undefined;
    const { spec } = service;
    const reports = this.#reports;
    const before = step.action === Action.KEEP ? spec : normalizeServiceSpec(step.specBefore);
    const added = prunes ? [] : ingressPortsOf(spec).filter((port) => !ingressPortsOf(before).includes(port));
    const needsRouters = !prunes && routesOf(spec).length > 0 && !equalValues(spec.routes, before.routes);
    const text =
      closedPort(tx, reports, added) ??
      (needsRouters ? routerProblem(reports) : undefined) ??
      (reroutes ? routeProblem(tx, reports, { now, service }) : undefined);
    if (text !== undefined) return { step, text, limitMs: PROBLEM_MS };
    const unconfirmed = needsRouters ? unconfirmedRoute(reports, service) : undefined;
    return unconfirmed === undefined ? undefined : { step, text: unconfirmed, limitMs: CONFIRM_MS };
  }
}

type Routed = Pick<ServiceSpec, "routes"> | undefined;

/** Whether the steps may break or fix a route, which can name secrets, configs and another service's route. */
export function changesRouting(
  steps: readonly NormalizedStep[],
  versionsOf: (step: NormalizedStep) => readonly [before: Routed, after: Routed],
): boolean {
  return steps.some((step) => {
    // Pruning comes after this check, so it has no effect on it.
    if (step.action === Action.KEEP || step.action === Action.REMOVE || step.kind === StepKind.NETWORK) return false;
    const [before, after] = versionsOf(step);
    return step.kind !== StepKind.SERVICE || !equalValues(before?.routes, after?.routes);
  });
}

/** A service is pruned only after this check, and until then it may be the program that has a port. */
export function prunesPortHolder(tx: ReadTx, steps: readonly NormalizedStep[]): boolean {
  return steps.some((step) => step.action === Action.REMOVE && mayHoldPorts(tx, step));
}

function mayHoldPorts(tx: ReadTx, { objectId }: NormalizedStep): boolean {
  const spec = liveService(tx, objectId)?.spec;
  const isHost = (target: string): boolean => (tx.networks.get(target)?.spec.driver ?? target) === HOST_DRIVER;
  return (
    spec !== undefined && (spec.endpoint.ports.length > 0 || spec.task.networks.some(({ target }) => isHost(target)))
  );
}
