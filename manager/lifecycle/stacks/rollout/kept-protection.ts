// Keeps the protection of routes, and the objects that it needs, through the rollback of a deployment.

import { asMessage, noteOf } from "../../../../proto/model/note.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { filesOfRoute, optionFile, routesOf } from "../../../../proto/model/routes/routes.ts";
import { Action, type NormalizedStep, StepKind, StepState, stepTitle } from "../../../../proto/model/service/stack.ts";
import { routedServices } from "../../../mechanisms/routing/claims.ts";
import { withoutNewBypasses } from "../../../mechanisms/routing/protection/bypasses.ts";
import { withProtection } from "../../../mechanisms/routing/protection/kept.ts";
import { rollbackText } from "../../../mechanisms/routing/protection/rollback.ts";
import { sitesIn } from "../../../mechanisms/routing/protection/successions.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import { type Turn, updateDeployment, updateStep, write } from "./turn.ts";

const REASON_LENGTH_MAX = 4_000;

/**
 * Adds the routes' current protection to the specs that are yet to be restored. Call it before undoing anything,
 * because a route may be about to leave the service that has its protection.
 */
export function keepProtection(turn: Turn): void {
  const { tx } = turn;
  const services = turn.steps().filter(({ kind }) => kind === StepKind.SERVICE);
  const live = services.map(({ objectId }) => liveService(tx, objectId)?.spec);
  if (!services.some(isToRestore) || live.every((spec) => spec?.routes === undefined)) return;
  const earlier = services.map((step, index) => {
    const isUndone = step.action === Action.CREATE;
    return normalizeServiceSpec(isToRestore(step) ? step.specBefore : isUndone ? undefined : live[index]);
  });
  const leaving = new Set(services.flatMap(({ action, name }) => (action === Action.CREATE ? name : [])));
  const sites = live.flatMap((spec) => (spec ? sitesIn(spec) : []));
  const kept = withProtection(tx, earlier, { sites, leaving }).map((spec, index) =>
    withoutNewBypasses(spec, live[index] ?? earlier[index] ?? spec),
  );
  const changed = services.flatMap((step, index) =>
    isToRestore(step) && kept[index] !== earlier[index] ? { ...step, specBefore: kept[index] } : [],
  );
  for (const step of changed) write(turn, () => tx.deploymentSteps.update(step));
  const text = changed.length === 0 ? undefined : rollbackText({ earlier, kept });
  if (text !== undefined) addLine(turn, text);
}

/** Returns true if the step stays, because a route needs what it created or has the passwords that it set. */
export function keepsForRoute(turn: Turn, step: NormalizedStep): boolean {
  const { action, kind, name } = step;
  if (kind !== StepKind.SECRET && kind !== StepKind.SERVICE) return false;
  const steps = new Map(turn.steps().map((each) => [each.objectId, each]));
  const isNeeded = routedServices(turn.tx)
    .flatMap(({ id, spec }) => {
      const own = steps.get(id);
      if (own?.action === Action.CREATE && own.state !== StepState.SKIPPED) return [];
      return routesOf((own && isToRestore(own) ? own.specBefore : undefined) ?? spec);
    })
    .some((route) => {
      if (kind === StepKind.SERVICE) return route.options?.forwardAuth?.service === name;
      const used = action === Action.CREATE ? filesOfRoute(route, "secret") : [optionFile(route, "secret")];
      return used.some((each) => each.toLowerCase() === name.toLowerCase());
    });
  if (isNeeded) keep(turn, step);
  return isNeeded;
}

/** The same for the networks, secrets and configs of a service that has stayed. */
export function keepsForService(turn: Turn, step: NormalizedStep): boolean {
  const isNeeded = turn.steps().some(({ action, objectId, state }) => {
    const task = action === Action.CREATE && state === StepState.SKIPPED && liveService(turn.tx, objectId)?.spec.task;
    if (!task) return false;
    const files = [...task.container.secrets, ...task.container.configs];
    return [...files.map(({ id }) => id), ...task.networks.map(({ target }) => target)].includes(step.objectId);
  });
  if (isNeeded) keep(turn, step);
  return isNeeded;
}

function isToRestore({ specBefore, state }: NormalizedStep): boolean {
  return specBefore !== undefined && state < StepState.UNDOING;
}

function keep(turn: Turn, step: NormalizedStep): void {
  write(turn, () => {
    updateStep(turn, step, { state: StepState.SKIPPED });
    addLine(turn, `${stepTitle(step)} was not rolled back, because a route's protection needs it`);
  });
}

/** Tells the user, below the reason for the failure. */
function addLine(turn: Turn, line: string): void {
  const { deployment } = withCurrentDeployment(turn);
  if (deployment.reason.length > REASON_LENGTH_MAX) return;
  const { message, why } = asMessage(noteOf(deployment.reason, deployment.why), "\n", line);
  updateDeployment(turn, { ...deployment, reason: message, why });
}

/** The functions above change the deployment, so a later write must start from this one. */
export function withCurrentDeployment(turn: Turn): Turn {
  return { ...turn, deployment: turn.tx.deployments.get(turn.deployment.id) ?? turn.deployment };
}
