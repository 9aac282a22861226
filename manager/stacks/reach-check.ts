// Holds a deployment whose services all run until clients can reach them, so that it can still be rolled back.

import type { UnixMs } from "../../proto/base/clock.ts";
import { equalValues } from "../../proto/base/equal.ts";
import { compose, quoted } from "../../proto/model/note.ts";
import { normalizeServiceSpec } from "../../proto/model/objects.ts";
import { routesOf } from "../../proto/model/routes/routes.ts";
import { Action, type NormalizedStep, StepState, isRemoval, stepTitle } from "../../proto/model/service/stack.ts";
import { HOST_DRIVER } from "../../proto/model/network/driver.ts";
import type { ReadTx } from "../store/tx.ts";
import { failedDeployment } from "../control/stack/deployments.ts";
import { liveService } from "../store/lookups.ts";
import { type Turn, updateDeployment } from "./turn.ts";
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

export class ReachCheck {
  readonly #reports: NodeReports;
  /** By deployment ID. It is not stored, because a new leader must first get its own reports. */
  readonly #sinceMs = new Map<string, UnixMs>();

  constructor(reports: NodeReports) {
    this.#reports = reports;
  }

  /** Fails the deployment if an obstacle lasts. */
  passes(turn: Turn): boolean {
    const { deployment, now } = turn;
    const steps = turn.steps();
    const prunes = steps.some((step) => step.action === Action.REMOVE && mayHoldPorts(turn.tx, step));
    const obstacles = steps.flatMap((step) => this.#obstacle(turn, step, prunes) ?? []);
    if (obstacles.length === 0) return true;
    const waitedMs = now - this.#sinceMs.getOrInsert(deployment.id, now);
    const lasting = obstacles.find(({ limitMs }) => waitedMs >= limitMs);
    if (lasting !== undefined) {
      const reason = compose(`${stepTitle(lasting.step)} cannot be reached: `, quoted(lasting.text));
      updateDeployment(turn, failedDeployment(deployment, reason, now));
    }
    return false;
  }

  forget(deploymentId: string): void {
    this.#sinceMs.delete(deploymentId);
  }

  /** The ports and routers that a service already used were checked before the deployment began. */
  #obstacle({ now, tx }: Turn, step: NormalizedStep, prunes: boolean): Obstacle | undefined {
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
      routeProblem(tx, reports, { now, service });
    if (text !== undefined) return { step, text, limitMs: PROBLEM_MS };
    const unconfirmed = needsRouters ? unconfirmedRoute(reports, service) : undefined;
    return unconfirmed === undefined ? undefined : { step, text: unconfirmed, limitMs: CONFIRM_MS };
  }
}

/** A service is pruned only after this check, and until then it may be the program that has a port. */
function mayHoldPorts(tx: ReadTx, { objectId }: NormalizedStep): boolean {
  const spec = liveService(tx, objectId)?.spec;
  const isHost = (target: string): boolean => (tx.networks.get(target)?.spec.driver ?? target) === HOST_DRIVER;
  return (
    spec !== undefined && (spec.endpoint.ports.length > 0 || spec.task.networks.some(({ target }) => isHost(target)))
  );
}
