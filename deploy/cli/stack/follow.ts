// Shows the progress of a deployment, across leader changes. It only watches: interrupting it does not affect the
// deployment.

import { Action, DeploymentState, STACK_LABEL, StepKind, hasEnded } from "../../../proto/model/service/stack.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { shortList } from "../../../proto/base/short-list.ts";
import type { BackupSchedule } from "../../../proto/gen/backup-specs.ts";
import type { ServiceSpec } from "../../../proto/gen/specs.ts";
import type { Deployment, DeploymentProgress, DeploymentStep, StackRequest } from "../../../proto/gen/stacks.ts";
import { withBackupAges } from "../../../proto/model/volume/backup-age.ts";
import { backupSchedulesOf } from "../../../proto/model/volume/backup-schedule.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { actionLines, failureText, stepLines } from "../../client/operations/stack/report.ts";
import { untilServed } from "../../client/operations/route/wait.ts";
import { type Context, print, warn } from "../context.ts";
import { showProgress } from "../service/progress.ts";
import { withRetries } from "./retry.ts";

const OUTPUT_LINES = 10;
const NAMES_MAX = 5;

export interface FollowOptions {
  readonly quiet?: boolean;
  /** Prints the planned steps without waiting for them. */
  readonly detach?: boolean;
  /** Images whose lookup failed, so the stack may not be up to date. */
  readonly unchecked?: readonly string[];
  /** The names of the services whose routes must be served. By default, they are looked up. */
  readonly routed?: readonly string[];
}

type Outcome = DeploymentProgress & { readonly deployment: Deployment };

/** Waits until the deployment ends. On failure, prints the reason and sets the exit status. */
export async function followDeployment(context: Context, request: StackRequest, options: FollowOptions): Promise<void> {
  const { deployment, steps, warnings } = await showSteps(context, request, options);
  if (options.detach === true) return;
  const { quiet = false, unchecked = [] } = options;
  const isChange = steps.some(({ action }) => action !== Action.KEEP);
  if (deployment.state !== DeploymentState.COMPLETE) {
    await showOutput(context, deployment.failedTaskId);
    warn(context, withBackupAges(failureText(deployment), context.now()));
    for (const warning of warnings) warn(context, warning);
    context.exit(1);
    return;
  }
  const routed = deployment.isRemoval ? [] : (options.routed ?? (await routedServices(context, deployment.stack)));
  const services = steps.filter(({ kind, name }) => kind === StepKind.SERVICE && routed.includes(name));
  await showProgress(context, { quiet }, (on) =>
    untilServed(context, { serviceIds: services.map(({ objectId }) => objectId) }, on),
  );
  if (unchecked.length > 0) {
    const outcome = `Stack ${deployment.stack} is ${isChange ? "deployed" : "unchanged"}`;
    const fix = "Deploy again when the registry is reachable, or use --resolve-image changed to skip the lookup";
    warn(context, `${outcome}, but ${shortList(unchecked, NAMES_MAX)} could not be looked up. ${fix}.`);
  } else if (!deployment.isRemoval && !quiet)
    print(context, `Stack ${deployment.stack} is ${isChange ? "deployed" : "up to date"}`);
}

async function routedServices(context: Context, stack: string): Promise<readonly string[]> {
  return (await serviceSpecsOf(context, stack)).flatMap(({ name, routes }) => (routes === undefined ? [] : name));
}

export async function schedulesOf(context: Context, stack: string): Promise<readonly BackupSchedule[]> {
  return (await serviceSpecsOf(context, stack)).flatMap(backupSchedulesOf);
}

async function serviceSpecsOf(context: Context, stack: string): Promise<readonly ServiceSpec[]> {
  const control = await context.control();
  const filters = [{ key: "label", values: [`${STACK_LABEL}=${stack}`] }];
  const { services } = await withRetries(context, () =>
    collectPages(control.listServices({ filters }, { signal: context.signal })),
  );
  return services.flatMap(({ service }) => service?.spec ?? []);
}

export async function showSteps(
  context: Context,
  { stack, requestId }: StackRequest,
  { quiet = false, detach = false, silent = false }: FollowOptions & { readonly silent?: boolean },
): Promise<Outcome> {
  const control = await context.control();
  const known = new Map<string, DeploymentStep>();
  let last: Deployment | undefined;
  const watch = async (onResponse: () => void): Promise<Outcome> => {
    const request = { stack, requestId: last?.requestId ?? requestId };
    for await (const { steps, deployment, warnings } of control.watchDeployment(request, { signal: context.signal })) {
      onResponse();
      for (const step of steps) {
        const lines = detach ? actionLines(step) : stepLines(step, { before: known.get(step.id), quiet });
        for (const line of silent ? [] : lines) print(context, sanitizeText(withBackupAges(line, context.now())));
        known.set(step.id, step);
      }
      if (deployment === undefined) continue;
      if (detach || hasEnded(deployment)) return { deployment, warnings, steps: [...known.values()] };
      if (deployment.state === DeploymentState.ROLLING_BACK && last?.state !== deployment.state && !quiet)
        print(context, sanitizeText(`Failed: ${deployment.reason}`));
      last = deployment;
    }
    throw new SwarmError("Unavailable", "the manager stopped responding");
  };
  try {
    return await withRetries(context, watch);
  } catch (error) {
    if (last !== undefined)
      warn(context, `The operation continues in the background. Run "tsswarm stack wait ${stack}" to see the result.`);
    throw error;
  }
}

/** Prints a failed task's last output from its capsule, because the service and its logs may already be removed. */
async function showOutput(context: Context, task: string): Promise<void> {
  if (task === "") return;
  const control = await context.control();
  const request = { task, service: "", nodeRef: "", withLog: true };
  try {
    for await (const { capsules } of control.capsules(request, { signal: context.signal })) {
      const capsule = capsules[0]?.capsule;
      if (capsule === undefined || capsule.log.length === 0) continue;
      warn(context, `Last output of task ${capsule.taskName} (${task}):`);
      for (const { data } of capsule.log.slice(-OUTPUT_LINES)) warn(context, `  ${Buffer.from(data).toString()}`);
      return;
    }
  } catch (error) {
    // The failure is still reported without the output.
    if (!isSwarmError(error)) throw error;
  }
}
