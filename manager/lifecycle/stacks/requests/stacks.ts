// Handlers that start and cancel deployments. Each returns once the request is stored, and the leader's pass does the
// work.

import { errorText, notFound, preconditionError, unavailable } from "../../../../proto/base/errors.ts";
import { because } from "../../../../proto/base/reason.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import {
  type DeployStackRequest,
  type DeployStackResponse,
  type Deployment,
  type StackRequest,
  type StackSpec,
  PlannedStep,
} from "../../../../proto/gen/stacks.ts";
import { newId } from "../../../../proto/model/ids.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { routedDrainMs } from "../../../../proto/model/routes/drain.ts";
import { withScaledCount } from "../../../../proto/model/service/autoscale.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { Action, DeploymentState, hasEnded, isRemoval } from "../../../../proto/model/service/stack.ts";
import { updatePlanOf } from "../../../../proto/model/service/update-plan.ts";
import { coded, compose, noteOf } from "../../../../proto/model/note.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import { batchesOf } from "../../../../proto/rpc/pages.ts";
import { receiveStack } from "../../../../proto/rpc/stack-messages.ts";
import { isNotApplied } from "../../../persistence/store/not-applied.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { sharersOutside } from "../../../mechanisms/volumes/shared-before.ts";
import { without, writesOf } from "../../../mechanisms/volumes/shared-data.ts";
import { authorOf } from "../../../mechanisms/calls/author.ts";
import type { NodeQueryDeps } from "../../../mechanisms/calls/query-nodes.ts";
import { checkDeployOwnership } from "../../services/ownership/check.ts";
import { writableMountsOf } from "../../services/ownership/neighbors.ts";
import { checkPlannedData } from "../plan/data.ts";
import { withPreviewNames } from "../../services/ownership/preview-names.ts";
import { checkedCredentials } from "../../services/credentials.ts";
import { checkConfirmed, dataChanges, dataRecordOf, summaryOf } from "../../services/data-changes.ts";
import { usernsLossesOfDeploy } from "../plan/required-userns.ts";
import { routeLossesOfDeploy } from "../../services/route-protection.ts";
import { checkLossesConfirmed } from "../../services/confirm-losses.ts";
import { endedByStackRemoval, endedProtection } from "../../services/ended-protection.ts";
import { forgottenPaths } from "../../services/forgotten-paths.ts";
import type { ServiceDeps } from "../../services/services.ts";
import { checkName } from "../../../mechanisms/validation/names.ts";
import { checkNumber, checkText } from "../../../mechanisms/validation/fields.ts";
import { DEPLOY_TIMEOUT_MS, deploymentOf, failedDeployment, newStep, withFailure } from "../deployments.ts";
import { Draft, type NeedsUserns } from "../plan/draft.ts";
import { fingerprintsOf } from "../plan/drift.ts";
import { addRelease, checkRelease, releaseIdOf } from "../releases/deploy.ts";
import { returningReleases } from "../plan/rolled-back.ts";
import { belongsTo, labelled, membersOf } from "../../services/ownership/stack-members.ts";
import { planStack } from "../plan/plan.ts";
import { checkProject, claimStack } from "../project/claim.ts";
import { checkSettings, preserveSettings, proposeSettings } from "../project/settings.ts";
import { nextDeployment, submitDeployment } from "./submit.ts";
import { checkVolumeDrivers } from "../plan/volume-drivers.ts";
import { checkDeployVariables, putVariables } from "../variables/record.ts";
import { findDeployment } from "./watch.ts";
import { type Requester, expireNow, expiryOf, putExpiry } from "../../services/ownership/stack-expiry.ts";
import { plannedExpiry } from "../plan/expiry.ts";
import { hasExpired } from "../../../../proto/model/service/expiry.ts";
import { limitedUser } from "../../../../proto/model/users/permissions.ts";
import { isOneOff } from "../../../../proto/model/service/one-off.ts";
import type { NodeReports } from "../unreachable.ts";
import { checkAvailable } from "../available.ts";
import { type Operations, checkStart } from "../../../operations/blockers.ts";
import { subject } from "../../../operations/source.ts";
import { slowStartsOf } from "../rollout/slow-starts.ts";
import { type FillDeps, planFill } from "../fill/plan.ts";
import { renewalLosses } from "../plan/renewals.ts";
import { protectByDeploy } from "../protection.ts";
import { beginRewind, rewindOf } from "../data/begin-rewind.ts";
import { removerOf } from "../../services/trash/copies.ts";
import { copyForStackRemoval } from "../../services/trash/stack.ts";
import { acceptRestore, checkRestore, checkTrash } from "../trash/deploy.ts";
import { trashVariables } from "../trash/variables.ts";
import type { GatheringMove } from "../../../../proto/gen/stack-failover.ts";
import { withFailover } from "../failover/options.ts";
import { planFailover } from "../failover/plan.ts";
import { sharedNodeNotes } from "../plan/shared-nodes.ts";

export interface StackDeps extends ServiceDeps, NodeQueryDeps, FillDeps {
  readonly operations: Operations;
  /**
   * Throws if the caller may not carry out the plan. Except in a dry run, it runs in the transaction that stores it.
   */
  readonly admitStack?: (view: ReadTx, draft: Draft) => void;
  /** Fills in `Draft.dataBytes`, which `admitStack` reads. */
  readonly measureData?: ((draft: Draft) => Promise<void>) | undefined;
  readonly needsUserns?: NeedsUserns;
  readonly reports: NodeReports;
}

const TIMEOUT_MAX_MS = 30 * 86_400_000;
/** Time allowed per batch of a rolling update, on top of its delay, when the deploy specifies no timeout. */
const BATCH_MS = 60_000;
const WARNINGS_MAX = 200;

/** Throws without changing anything if the stack is invalid or another deployment of it is in progress. */
export async function* deployStack(
  deps: StackDeps,
  requests: AsyncIterable<DeployStackRequest>,
  context: CallContext,
): AsyncGenerator<DeployStackResponse> {
  const { options, stack: sent } = await receiveStack(requests);
  const { dryRun, noRollback } = options;
  const real = deps.store.view();
  checkName({ path: "stack name", value: sent.name });
  checkNumber({ path: "timeout_ms", value: options.timeoutMs }, { min: 0, max: TIMEOUT_MAX_MS });
  checkSettings(options.settings);
  const logins = checkedCredentials(options.logins?.logins ?? [], deps.random, context);
  const info = deploymentMetadata(deps, options, context);
  const claim = { ...info, project: options.project, isRemoval: false };
  const remover = removerOf(deps, context);
  const deployment = nextDeployment(real, { ...info, noRollback, trashItemId: options.redeploy?.trashItemId });
  const listsObstacles = dryRun && options.listObstacles === true;
  const draft = new Draft({
    real,
    listsObstacles,
    needsUserns: deps.needsUserns,
    ignored: options.ignore,
    redeploy: options.redeploy,
    refreshesData: options.dataFrom?.refreshes,
    deployment,
    clock: deps.clock,
    signal: context.signal,
  });
  const specsOf = ({ services }: StackSpec) =>
    services.map(({ spec }) => labelled(normalizeServiceSpec(spec), sent.name));
  const deploy = { ...info, options, specs: specsOf(sent) };
  const hadExpiry = expiryOf(real, sent.name) !== undefined;
  const expiry = plannedExpiry(real, deploy, deps.clock.now());
  const isPreview = (expiry?.sinceMs ?? 0) > 0;
  const completed = withFailover(draft, sent, { isPreview });
  const specs = specsOf(completed);
  const stack = expiry === undefined ? completed : withPreviewNames(real, completed);
  let gathering: readonly GatheringMove[] = [];
  const checkOthers = (view: ReadTx): void => {
    checkTrash(view, { ...remover, draft, isPreview });
    if (options.isTakeover !== true || expiry !== undefined)
      checkDeployOwnership(view, draft, { isPreview: expiry !== undefined });
    if (options.isTakeover !== true)
      checkPlannedData(
        view,
        draft,
        specs.map(({ name }) => name),
      );
  };
  const changesIn = (view: ReadTx): readonly string[] => [
    ...dataChanges(view, stack.name, specs),
    ...renewalLosses(view, draft),
    ...returningReleases(view, draft),
    ...endedProtection({ view, planned: draft.view }, stack.name),
    ...routeLossesOfDeploy({ view, planned: draft.view }, stack.name),
    ...usernsLossesOfDeploy({ view, planned: draft.view }, stack.name),
    ...forgottenPaths(view, ({ id }) => draft.steps.some(({ step }) => isRemoval(step) && step.objectId === id)),
  ];
  const plan = async (): Promise<void> => {
    checkRestore(real, stack, options);
    await planStack(draft, stack, options);
    // A dry run skips this check, so that it shows the differences even for a stack that is down. With `requireIdle`,
    // the client is about to do something irreversible before the deploy, and must learn now that the deploy would
    // fail.
    if (!dryRun || options.requireIdle === true) checkAvailable(draft, deps.reports, deps.clock.now());
    // A deployer may use no volume plugin, and should get that error from `admitStack` instead of one about a missing
    // driver.
    if (deps.admitStack === undefined) await checkVolumeDrivers(deps, draft, context.signal);
    await deps.measureData?.(draft);
    draft.warnings.push(...sharedNodeNotes(draft, { isDryRun: dryRun }));
    if (options.dataFrom === undefined && specs.every(({ failover }) => failover === undefined)) return;
    // A deployer's plan is checked first, because the next steps tell which volumes exist.
    deps.admitStack?.(real, draft);
    gathering = await planFailover(deps, draft, {
      isShown: !listsObstacles,
      isDryRun: dryRun,
      replacesData: (options.dataFrom ?? options.redeploy?.data) !== undefined,
      signal: context.signal,
    });
    if (options.dataFrom === undefined) return;
    draft.fill = await planFill(deps, draft, { ...options.dataFrom, specs, signal: context.signal });
  };
  let changes: readonly WarningText[] = [];
  if (dryRun) {
    checkProject(real, claim);
    if (options.requireIdle === true) checkIdle(deps, real, stack.name);
    checkRelease(real, options);
    await plan();
    changes = changesIn(real).map((text) => asWarning("deploy-asks-first", text));
    deps.admitStack?.(real, draft);
    checkOthers(real);
    // The draft accepts features that the real store rejects until all managers are upgraded.
    if (draft.rejected.size === 0)
      for (const { step } of draft.steps) deps.store.dryRun((tx) => tx.deploymentSteps.create(step));
  } else if (deploymentOf(real, info) === undefined) {
    checkProject(real, claim);
    checkIdle(deps, real, stack.name);
    checkDeployVariables(real, options);
    await plan();
    const timeoutMs = options.timeoutMs || defaultTimeoutMs(draft);
    const fingerprints = await fingerprintsOf(draft, stack);
    const accept = (tx: WriteTx): void => {
      // A large deployment is stored in several transactions, and another stack's may have come between them.
      claimStack(tx, claim);
      proposeSettings(tx, { ...info, settings: options.settings, specs });
      checkDeployVariables(tx, options);
      const { variables } = options.variables ?? {};
      if (variables !== undefined) {
        trashVariables(tx, { ...remover, stack: stack.name, variables, isInDeploy: true });
        putVariables(tx, { ...info, ...remover, variables, revision: info.id, deploymentId: info.id });
      }
      acceptRestore(tx, { ...remover, deployment, specs });
      checkOthers(tx);
      const { data } = options.redeploy ?? {};
      if (data !== undefined) beginRewind(tx, data, { ...info, newId: () => newId(deps.random) });
      putExpiry(tx, stack.name, plannedExpiry(tx, deploy, tx.atMs));
      if (sent.isProtected === true) protectByDeploy(tx, info);
    };
    await submitDeployment(
      deps.store,
      (tx) => {
        checkProject(tx, claim);
        checkIdle(deps, tx, stack.name);
        checkRelease(tx, options);
        const rewind = rewindOf(tx, options);
        deps.admitStack?.(tx, draft);
        checkOthers(tx);
        checkConfirmed(changesIn(tx), options.dataChanges);
        for (const login of logins) tx.registryCredentials.create({ ...login, deploymentId: deployment.id });
        addRelease(tx, draft, {
          deployment,
          options,
          stack,
          fingerprints,
          isByDeployer: deps.admitStack !== undefined,
        });
        const hasDefaultTimeout = options.timeoutMs === 0 ? true : undefined;
        return {
          deployment: { ...deployment, timeoutMs, hasDefaultTimeout, rewind, fill: draft.fill, gathering },
          steps: draft.steps,
        };
      },
      accept,
    ).catch(leaveToCaller);
  }
  const after = deps.store.view();
  yield {
    release: dryRun ? undefined : after.stackVersions.get(releaseIdOf(deploymentOf(after, info)?.id ?? ""))?.number,
    fill: draft.fill,
    steps: [],
    obstacles: draft.obstacles?.slice(0, WARNINGS_MAX) ?? [],
    warnings: [...changes, ...draft.warnings].slice(0, WARNINGS_MAX),
    ...(changes.length > 0 && { dataChanges: summaryOf(changes) }),
    ...((hadExpiry || expiry !== undefined) && { expiresMs: expiry?.lifetimeMs ?? 0 }),
  };
  if (dryRun)
    for (const steps of batchesOf(plannedSteps(draft), PlannedStep)) yield { steps, warnings: [], obstacles: [] };
}

/** Also ends a deployment in progress. Throws NotFound if the stack has no objects. */
export async function removeStack(deps: StackDeps, request: StackRequest, context: CallContext): Promise<Deployment> {
  const { store } = deps;
  const info = deploymentMetadata(deps, request, context);
  const { author, id, stack } = info;
  if (deploymentOf(store.view(), info) === undefined) {
    const trash = await copyForStackRemoval(store, { ...removerOf(deps, context), stack });
    await submitDeployment(
      store,
      (tx) => {
        claimStack(tx, { ...info, project: request.project, isRemoval: true });
        preserveSettings(tx, info);
        if (request.expire === true) expireNow(tx, info);
        const command = request.expire === true ? "stack expire" : "stack rm";
        const keepsData = !hasExpired(expiryOf(tx, stack));
        const losses = [
          ...endedByStackRemoval(tx, stack),
          ...forgottenPaths(tx, ({ spec }) => keepsData && belongsTo(spec, stack)),
        ];
        checkLossesConfirmed(losses, { command, confirmed: request.confirmedLosses });
        const members = membersOf(tx, stack);
        const other = deploymentOf(tx, { stack, requestId: "" });
        if (other !== undefined && !hasEnded(other))
          tx.deployments.update(withFailure(other, coded(because("stack-removed"), `${author} is removing the stack`)));
        else if (members.length === 0 && keepsData) throw notFound(`nothing found in stack: ${stack}`);
        const sharersOf = sharersOutside(tx, stack, writableMountsOf);
        const steps = members.map((member, at) => {
          const spec = keepsData ? tx.services.get(member.objectId)?.spec : undefined;
          const specBefore = spec === undefined || isOneOff(spec) ? undefined : dataRecordOf(spec);
          const sharedWith = sharersOf(spec);
          return { step: newStep(id, at, { ...member, action: Action.REMOVE, specBefore, sharedWith }) };
        });
        return { deployment: nextDeployment(tx, { ...info, isRemoval: true }), steps };
      },
      trash,
    );
  }
  return findDeployment(store.view(), info);
}

/** Rolls a deploy back. During a rollback, stops waiting and restores all remaining specs at once. */
export async function cancelDeployment(
  deps: StackDeps,
  request: StackRequest,
  context: CallContext,
): Promise<Deployment> {
  await deps.store.update((tx) => {
    const deployment = deploymentOf(tx, request);
    const reason = coded(because("cancelled"), `cancelled by ${authorOf(tx, context, deps.leaderId)}`);
    if (deployment?.state === DeploymentState.DEPLOYING)
      tx.deployments.update(failedDeployment({ ...deployment, noRollback: false }, reason, tx.atMs));
    else if (deployment !== undefined && slowStartsOf(tx, deployment).length > 0) {
      // The rollback is only waiting for this decision, so it gets its full time.
      const both = compose(reason, " after it failed: ", noteOf(deployment.reason, deployment.why));
      tx.deployments.update(failedDeployment(deployment, both, tx.atMs));
    } else if (deployment?.state === DeploymentState.ROLLING_BACK)
      tx.deployments.update({ ...deployment, deadlineAtMs: 0 });
    else throw preconditionError(`stack ${request.stack} has no deploy that can be cancelled`);
  });
  return findDeployment(deps.store.view(), request);
}

function deploymentMetadata(
  { leaderId, random, store }: StackDeps,
  { stack, requestId }: StackRequest,
  context: CallContext,
): Pick<Deployment, "id" | "requestId"> & Requester {
  checkText({ path: "request_id", value: requestId }, 64);
  const id = newId(random);
  const byDeployer = limitedUser(context) !== undefined;
  return { id, stack, byDeployer, requestId: requestId || id, author: authorOf(store.view(), context, leaderId) };
}

function checkIdle({ operations }: StackDeps, view: ReadTx, stack: string): void {
  checkStart(operations, view, { kind: "deploy", subject: subject("stack", stack) });
}

/** Managers retry a call that Raft did not accept, but this request stream is consumed, so the client must retry. */
function leaveToCaller(error: unknown): never {
  throw isNotApplied(error) ? unavailable(errorText(error)) : error;
}

function defaultTimeoutMs({ real, steps, view }: Draft): number {
  const times = steps.map(({ step }) => {
    if (step.service === undefined) return 0;
    const spec = normalizeServiceSpec(step.service);
    const { healthcheck, stopGraceMs = 0 } = spec.task.container;
    const startMs = healthcheck?.startPeriodMs ?? 0;
    if (step.action === Action.CREATE) return startMs;
    const { parallelism, delayMs, monitorMs } = updatePlanOf(spec.update);
    const current = view.services.get(step.objectId);
    const replicas = replicasOf(withScaledCount(spec, current?.spec));
    const batches = Math.max(1, Math.ceil((replicas ?? view.nodes.count()) / parallelism));
    const drainMs = current === undefined ? 0 : routedDrainMs({ spec, previousSpec: current.spec });
    // The second half of the tasks, and a service that takes over this one's data, each wait for a monitoring period.
    const handsOver = without(writesOf(real.services.get(step.objectId)?.spec), writesOf(spec)).length > 0;
    const monitoredMs = (Number(batches > 1) + Number(handsOver)) * monitorMs;
    return monitoredMs + batches * (drainMs + stopGraceMs + startMs) + (batches - 1) * (delayMs + BATCH_MS);
  });
  return Math.min(
    TIMEOUT_MAX_MS,
    times.reduce((sum, ms) => sum + ms, DEPLOY_TIMEOUT_MS),
  );
}

function plannedSteps({ steps }: Draft): readonly PlannedStep[] {
  return steps.map(({ step: { kind, action, name, after }, differences = [] }) => ({
    kind,
    action,
    name,
    differences,
    after: after.map((position) => steps[position]?.step.name ?? ""),
  }));
}
