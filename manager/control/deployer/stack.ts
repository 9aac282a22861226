// A deployer's `stack deploy`. Passes carry out its steps later, so the plan is checked as a whole in the transaction
// that stores it, and its references are pinned to the objects that were checked.

import type { ServiceSpec } from "../../../proto/gen/specs.ts";
import type { DeployStackRequest, DeployStackResponse, StackSpec } from "../../../proto/gen/stacks.ts";
import { normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { FILE_KIND_NAMES } from "../../../proto/model/secrets/files.ts";
import { Action, type NormalizedStep, StepKind, isRemoval, stepTitle } from "../../../proto/model/service/stack.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { type WarningText, labeled } from "../../../proto/base/warning.ts";
import { denied, requireStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { receiveStack, stackMessages } from "../../../proto/rpc/stack-messages.ts";
import type { BackupDeps } from "../../features/volume-backups/types.ts";
import { findNetwork } from "../../lifecycle/networks/networks.ts";
import { mapReferences } from "../../mechanisms/secret-store/references.ts";
import { specAfterFailedDeploy } from "../../lifecycle/services/last-working.ts";
import { resolveReferences } from "../../lifecycle/services/references.ts";
import { withSpec } from "../../lifecycle/services/update-service.ts";
import type { Draft } from "../../lifecycle/stacks/plan/draft.ts";
import { labelled } from "../../lifecycle/services/ownership/stack-members.ts";
import { stepFileKind } from "../../lifecycle/stacks/secrets.ts";
import { type StackDeps, deployStack } from "../../lifecycle/stacks/requests/stacks.ts";
import { liveService, liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { checkFile, checkNetwork, checkService } from "./changes.ts";
import { confine } from "./confine.ts";
import { newestBackupFinder } from "../../features/volume-backups/choose.ts";
import { checkFill, fillLimitsOf } from "./data-from.ts";
import { admitSchedules } from "./quotas/backups.ts";
import { measurePlainVolumes } from "./quotas/plain-sizes.ts";
import { checkQuotas } from "./quotas/check.ts";
import { Review } from "./review.ts";
import { type SpecChange, changeOfService, isReduction } from "./service-change.ts";

const WARNINGS_MAX = 50;

export async function* deployOwnStack(
  { deps, user }: { readonly deps: StackDeps & BackupDeps; readonly user: NormalizedUser },
  requests: AsyncIterable<DeployStackRequest>,
  context: CallContext,
): AsyncGenerator<DeployStackResponse> {
  const { options, stack } = await receiveStack(requests);
  const view = deps.store.view();
  const review = new Review(view, user);
  requireStack(review.user, stack.name);
  checkNotFromDocker(user, options.isTakeover);
  const from = options.dataFrom?.stack;
  const fillLimits = from === undefined ? undefined : fillLimitsOf(review.user, from);
  checkDeclaredFiles(review, stack);
  const warnings: WarningText[] = [];
  const services = stack.services.map((service) => {
    if (service.spec === undefined) return service;
    const { name } = service.spec;
    const before = liveServiceNamed(view, name)?.spec;
    const confined = confine(labelled(pinned(view, service.spec, stack), stack.name), {
      view,
      user: review.user,
      before,
      isInDeploy: true,
    });
    warnings.push(...confined.warnings.map((warning) => labeled(warning, `service ${name}`)));
    return { ...service, spec: confined.spec };
  });
  const checkSchedules = await admitSchedules(
    { deps, user },
    services.map(({ spec }) => spec),
    context.signal,
  );
  const hasQuota = review.user.spec.limits.volumeBytes !== undefined;
  const admitStack = (now: ReadTx, draft: Draft): void => {
    checkPlan(new Review(now, user), draft, deps.clock.now());
    checkSchedules?.(now);
  };
  for await (const response of deployStack(
    {
      ...deps,
      admitStack,
      measureData: hasQuota ? (draft) => measurePlainVolumes(deps, draft, context.signal) : undefined,
      fillLimits,
      newestBackup: newestBackupFinder(deps),
      needsUserns: (change) => review.user.spec.limits.requireUserns && !isReduction(change),
    },
    stackMessages({ ...stack, services }, options),
    context,
  ))
    yield { ...response, warnings: [...warnings.splice(0).slice(0, WARNINGS_MAX), ...response.warnings] };
}

/**
 * Only admins may mark a service as moved from Docker, because it then skips the checks of shared data, and reaches
 * metadata services without a grant.
 */
export function checkNotFromDocker(user: NormalizedUser, isFromDocker: boolean | undefined): void {
  if (isFromDocker === true) throw denied(user, "may not move services from Docker: that requires the admin role");
}

/**
 * Rejects another stack's secrets and configs before planning. Planning compares contents, so it would tell whether a
 * guess at such a secret is right.
 */
function checkDeclaredFiles(review: Review, stack: StackSpec): void {
  for (const noun of FILE_KIND_NAMES)
    for (const { name } of stack[`${noun}s`])
      for (const { spec } of review.view[`${noun}s`].byName(name))
        review.about(`${noun} ${spec.name}`, () => review.requireOwned(spec));
  review.finish(`deploy stack ${stack.name}`);
}

/** Refers to existing objects by ID, because a name could mean another object by the time its step runs. */
function pinned(view: ReadTx, requested: ServiceSpec, stack: StackSpec): ServiceSpec {
  const spec = mapReferences(normalizeServiceSpec(requested), (reference, noun) => ({
    ...reference,
    id: reference.id || (view[`${noun}s`].byName(reference.name)[0]?.id ?? ""),
  }));
  const idOf = (ref: string): string => {
    if (stack.networks.some(({ name }) => name === ref)) return view.networks.byName(ref)[0]?.id ?? ref;
    try {
      return findNetwork(view, ref).id;
    } catch (error) {
      // Planning reports it.
      if (isSwarmError(error, "NotFound", "InvalidArgument")) return ref;
      throw error;
    }
  };
  const networks = spec.task.networks.map((attachment) => ({ ...attachment, target: idOf(attachment.target) }));
  return { ...requested, task: { ...spec.task, networks } };
}

function checkPlan(review: Review, draft: Draft, nowMs: number): void {
  const { view } = review;
  requireStack(review.user, draft.stack);
  const changes: SpecChange[] = [];
  for (const { step } of draft.steps) {
    if (draft.rejected.has(stepTitle(step))) continue;
    if (step.kind === StepKind.SERVICE) {
      const change = changeOfStep({ ...view, atMs: nowMs }, step, draft);
      checkService(review, change, draft.view);
      changes.push(change);
    } else if (step.action === Action.KEEP) continue;
    // An update changes only what deployers may set, so the network may have a subnet that an admin chose.
    else if (step.kind === StepKind.NETWORK && step.action === Action.UPDATE)
      checkNetwork(review, { before: step.network, after: undefined });
    else if (step.kind === StepKind.NETWORK) checkNetwork(review, { before: undefined, after: step.network });
    else {
      const noun = stepFileKind(step);
      const [after] = draft.view[`${noun}s`].byName(step.name);
      checkFile(review, { noun, before: view[`${noun}s`].get(step.objectId), after }, draft.view);
    }
  }
  checkQuotas(review, changes, draft.dataBytes);
  if (draft.fill !== undefined) checkFill(review, draft.fill, { changes, dataBytes: draft.dataBytes });
  if (draft.obstacles === undefined) review.finish(`deploy stack ${draft.stack}`);
  else for (const obstacle of review.obstacles()) draft.obstacles.push(obstacle);
}

function changeOfStep(view: ReadTx & { readonly atMs: number }, step: NormalizedStep, draft: Draft): SpecChange {
  const old = liveService(view, step.objectId);
  const before = old?.spec;
  if (step.service === undefined) return { before, after: isRemoval(step) ? undefined : before };
  const after = resolveReferences(draft.view, normalizeServiceSpec(step.service));
  if (old === undefined) return { before, after };
  const restored = specAfterFailedDeploy(view, old, view.atMs);
  const change = changeOfService({ old, object: withSpec(view, old, after) });
  return { ...change, restored: restored === before ? undefined : restored };
}
