// Follows a deployment across leader changes. It only watches: interrupting it does not affect the deployment.

import { SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { deployedServices } from "./deployed.ts";
import { follow } from "../../follow.ts";
import { because, isReason } from "../../../../proto/base/reason.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { Deployment, DeploymentProgress, DeploymentStep } from "../../../../proto/gen/stacks.ts";
import {
  Action,
  DeploymentState,
  StepKind,
  StepState,
  hasEnded,
  stepTitle,
} from "../../../../proto/model/service/stack.ts";
import { withBackupAges } from "../../../../proto/model/volume/backup-age.ts";
import { type RouteProgress, untilServed } from "../route/wait.ts";
import { reportClosedPorts } from "../service/closed-ports.ts";
import { portConflictWarnings, untilPublished } from "../service/port-conflicts.ts";
import { reportOutput } from "../task/last-output.ts";
import type { FilesStored } from "../up/types.ts";
import { type DataEvent, hasFilled, reportFill } from "./data-from.ts";
import type { ExpiryEvent } from "./expiry.ts";
import { printDuration } from "../../../../proto/base/units.ts";
import type { Rewind } from "../../../../proto/gen/release-data.ts";
import { RewindPhase } from "../../../../proto/model/service/release-data.ts";
import { type ProtectionEvent, untilProtected } from "./protection.ts";

const NAMES_MAX = 5;

export interface StackTarget {
  readonly name: string;
  /** Reports the planned steps without waiting for them. */
  readonly detach?: boolean | undefined;
}

export type StackEvent =
  /** The managers have stored the request, and carry it out even if the caller goes away. */
  | { readonly kind: "accepted" }
  | { readonly kind: "step-planned"; readonly step: DeploymentStep }
  | { readonly kind: "step"; readonly step: DeploymentStep; readonly before: DeploymentStep | undefined }
  | { readonly kind: "data-restored"; readonly volumes: readonly string[] }
  | { readonly kind: "rolling-back"; readonly deployment: Deployment }
  | {
      readonly kind: "deployed";
      readonly name: string;
      readonly changed: boolean;
      readonly release?: number | undefined;
    }
  | FilesStored
  | DataEvent
  | ExpiryEvent
  | ProtectionEvent
  | RouteProgress;

export interface StackResult extends DeploymentProgress {
  readonly deployment: Deployment;
  /** False if the stack was up to date. */
  readonly changed: boolean;
  /** The number of the release that a deploy made. */
  readonly release?: number | undefined;
}

interface Followed extends StackTarget {
  /** Empty for the latest deployment. */
  readonly requestId: string;
  readonly release?: number | undefined;
  /** Images whose lookup failed, so the stack may not be up to date. */
  readonly unchecked?: readonly string[];
  /** The names of the services whose routes must be served. By default, they are looked up. */
  readonly routed?: readonly string[];
  /** The names of the services whose ports some node must publish. */
  readonly published?: readonly string[];
  /** The warnings that the user has seen. */
  readonly shown?: readonly WarningText[];
  /** The user deploys although services cannot be reached. The managers still check new ports and routes. */
  readonly ignoresUnavailable?: boolean;
  /** The deploy's --timeout, or 0. */
  readonly timeoutMs?: number;
  /** Fails instead of waiting without a limit for a rollback that a slow start holds up. */
  readonly leavesHeldRollback?: boolean;
}

/** Waits for the latest deploy or removal. Throws with the reason "deployment-failed". */
export function waitForStack(
  client: OperationClient,
  { name }: Pick<StackTarget, "name">,
  onProgress: OnProgress<StackEvent>,
): Promise<StackResult> {
  return followDeployment(client, { name, requestId: "" }, onProgress);
}

export async function followDeployment(
  client: OperationClient,
  request: Followed,
  onProgress: OnProgress<StackEvent>,
): Promise<StackResult> {
  const { name, detach = false, ignoresUnavailable = false, published = [], unchecked = [] } = request;
  const { release } = request;
  const result = { ...(await watchSteps(client, request, onProgress)), release };
  if (detach) return result;
  const { changed, deployment, steps, warnings } = result;
  if (deployment.state !== DeploymentState.COMPLETE) {
    await reportOutput(client, deployment.failedTaskId, onProgress);
    if (!hasEnded(deployment)) throw slowStartError(deployment, steps);
    throw deploymentError(client, deployment, { changed, warnings });
  }
  if (deployment.isRemoval && deployment.reason !== "")
    onProgress({ kind: "warning", message: asWarning("removal-leftovers", deployment.reason) });
  if (deployment.isRemoval) return result;
  // A leader that checks ports and routes has already decided. One that runs 0.4.0 does not, and leaves no mark.
  const isChecked = steps.some(({ reach }) => reach !== undefined);
  const withPorts = steps.filter((step) => step.kind === StepKind.SERVICE && published.includes(step.name));
  const ids = new Set(withPorts.map(({ objectId }) => objectId));
  const ports = isChecked ? { warnings: await portConflictWarnings(client, ids) } : await untilPublished(client, ids);
  reportWarnings(onProgress, ports.warnings);
  await reportClosedPorts(client, { serviceIds: ids, shown: request.shown ?? [] }, onProgress);
  if (ports.failure !== undefined && !ignoresUnavailable)
    throw preconditionError(`stack ${name} is deployed, but ${ports.failure}`);
  const routed =
    request.routed ?? (await deployedServices(client, name)).flatMap(({ spec }) => (spec.routes ? spec.name : []));
  const services = steps.filter((step) => step.kind === StepKind.SERVICE && routed.includes(step.name));
  const serviceIds = services.map(({ objectId }) => objectId);
  await untilServed(client, { isChecked, serviceIds, toleratesCluster: ignoresUnavailable }, onProgress);
  const wait = { stack: name, requestId: deployment.requestId, timeoutMs: request.timeoutMs ?? 0 };
  await untilProtected(client, { ...wait, first: result.protection, isTolerant: ignoresUnavailable }, onProgress);
  if (unchecked.length > 0) {
    const outcome = `Stack ${name} is ${changed ? "deployed" : "unchanged"}`;
    const fix = "Deploy again when the registry is reachable, or use --resolve-image changed to skip the lookup";
    const message = asWarning(
      "image-not-updated",
      `${outcome}, but ${shortList(unchecked, NAMES_MAX)} could not be looked up. ${fix}.`,
    );
    onProgress({ kind: "warning", message });
  } else onProgress({ kind: "deployed", name, changed, release });
  return result;
}

export function deploymentError(
  client: OperationClient,
  { fill, isRemoval, reason, rewind, stack, state }: Deployment,
  { changed = true, warnings = [] }: { readonly changed?: boolean; readonly warnings?: readonly WarningText[] } = {},
): SwarmError {
  const undone = state === DeploymentState.ROLLED_BACK ? "was rolled back" : "is partly deployed";
  const outcome = rewind !== undefined ? rewindOutcome(rewind, stack) : changed ? undone : "is unchanged";
  const what = isRemoval ? `Failed to remove some resources from stack: ${stack}\n` : `stack ${stack} ${outcome}: `;
  const message = [
    withBackupAges(what + reason, client.now()),
    ...(fill?.privateError ? [fill.privateError] : []),
    ...warnings,
  ].join("\n");
  return new SwarmError("FailedPrecondition", message, { reason: because("deployment-failed", { stack }) });
}

function rewindOutcome({ before, phase, to }: Rewind, stack: string): string {
  if (phase === RewindPhase.ABANDONED) return "keeps its services and its data";
  if (phase === RewindPhase.RESTORED)
    return `has the services of release ${to} and the data from before release ${before}, but its rollback did not complete`;
  const fix = `"tsswarm rollback --with-data ${stack}"`;
  return phase === RewindPhase.MISMATCHED
    ? `is only partly rolled back, and stays stopped until you run ${fix} again or deploy it`
    : "may be partly rolled back";
}

/** The managers end a deploy at its timeout or failure, unless that would interrupt a task that may be migrating. */
function slowStartError(
  { reason, stack }: Deployment,
  steps: readonly DeploymentStep[],
  timeoutMs?: number,
): SwarmError {
  const when = timeoutMs === undefined ? "yet" : `after ${printDuration(timeoutMs)}`;
  const title = reason === "" ? "is not deployed" : `has failed (${reason}), and is not rolled back`;
  // These name the closed ports and the failing dependencies, which waiting may never fix.
  const details = steps
    .filter(
      ({ message, state, why }) => (state === StepState.STARTED && message !== "") || isReason(why, "rollback-held"),
    )
    .map((step) => `\n${stepTitle(step)}: ${step.message}`);
  return preconditionError(
    `stack ${stack} ${title} ${when}: a task is still starting, and is left running because it may be migrating its data. ` +
      `Keep waiting with "tsswarm stack wait ${stack}", or interrupt it and roll back with "tsswarm stack cancel ${stack}".${details.join("")}`,
  );
}

export async function watchSteps(
  client: OperationClient,
  { name, requestId, detach = false, leavesHeldRollback = false, timeoutMs = 0 }: Followed,
  onProgress: OnProgress<StackEvent>,
): Promise<StackResult> {
  const control = await client.control();
  const known = new Map<string, DeploymentStep>();
  let last: Deployment | undefined;
  const open = (): AsyncIterable<DeploymentProgress> =>
    control.watchDeployment({ stack: name, requestId: last?.requestId ?? requestId }, { signal: client.signal });
  try {
    return await follow(client, { open, isFirstCall: requestId === "" }, (progress) => {
      const { deployment, protection, steps, warnings } = progress;
      reportFill(onProgress, { fill: deployment?.fill, before: last?.fill });
      for (const step of steps) {
        onProgress(detach ? { kind: "step-planned", step } : { kind: "step", step, before: known.get(step.id) });
        known.set(step.id, step);
      }
      const resultOf = (current: Deployment): StackResult => {
        const all = [...known.values()];
        const changed =
          current.rewind !== undefined || hasFilled(current.fill) || all.some(({ action }) => action !== Action.KEEP);
        return { deployment: current, protection, warnings, steps: all, changed };
      };
      const isHeld = leavesHeldRollback && known.values().some(({ why }) => isReason(why, "rollback-held"));
      if (deployment === undefined)
        return isHeld && last?.state === DeploymentState.ROLLING_BACK ? resultOf(last) : undefined;
      if (deployment.rewind?.phase === RewindPhase.RESTORED && last?.rewind?.phase !== RewindPhase.RESTORED)
        onProgress({ kind: "data-restored", volumes: deployment.rewind.volumes });
      if (detach || hasEnded(deployment)) return resultOf(deployment);
      if (deployment.state === DeploymentState.ROLLING_BACK && last?.state !== deployment.state)
        onProgress({ kind: "rolling-back", deployment });
      last = deployment;
      if (timeoutMs > 0 && deployment.hasDefaultTimeout === true)
        throw slowStartError(deployment, [...known.values()], timeoutMs);
      return isHeld ? resultOf(deployment) : undefined;
    });
  } catch (error) {
    const message = asWarning(
      "progress",
      `The operation continues in the background. Run "tsswarm stack wait ${name}" to see the result.`,
    );
    if (last !== undefined) onProgress({ kind: "warning", message });
    throw error;
  }
}
