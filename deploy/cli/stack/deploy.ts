// `tsswarm stack deploy` and `stack diff`: sends the stack to the managers, which plan and run the deployment.

import { Action } from "../../../proto/model/service/stack.ts";
import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import type { DeployOptions, PlannedStep, StackSpec } from "../../../proto/gen/stacks.ts";
import { newId } from "../../../proto/model/ids.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { backupSchedulesOf } from "../../../proto/model/volume/backup-schedule.ts";
import { scheduleWarnings } from "../../../proto/model/volume/schedule-warnings.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../proto/rpc/stack-messages.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { planLines, planSummary } from "../../client/operations/stack/report.ts";
import { type Context, print, warn } from "../context.ts";
import { allowedStack } from "./allow.ts";
import type { DeployFlags } from "./deploy-options.ts";
import { readStack } from "./files.ts";
import { followDeployment, schedulesOf } from "./follow.ts";
import { type PinnedStack, withDigests } from "./images.ts";
import { withRetries } from "./retry.ts";
import { withStorableOptions } from "./older-managers.ts";

export async function deploy(context: Context, name: string, flags: DeployFlags): Promise<void> {
  if (flags.plan === true) return showPlan(context, name, flags);
  const { logins, stack, unchecked } = await prepare(context, name, flags);
  const { prune = false, timeout: timeoutMs = 0 } = flags;
  const requestId = newId(systemRandom);
  const specs = stack.services.map(({ spec }) => normalizeServiceSpec(spec));
  const warnings = flags.detach === true ? await rollbackWarnings(context, name, specs) : [];
  await send(context, stack, { requestId, prune, timeoutMs, logins, noRollback: flags.rollback === false });
  const routed = specs.filter((spec) => routesOf(spec).length > 0).map((spec) => spec.name);
  for (const warning of warnings) warn(context, `if this deploy is rolled back, ${warning}`);
  await followDeployment(context, { stack: name, requestId }, { ...flags, routed, unchecked });
}

/** A detached command has exited by the time that a rollback ends a schedule. */
async function rollbackWarnings(
  context: Context,
  stack: string,
  specs: readonly NormalizedServiceSpec[],
): Promise<Iterable<string>> {
  const before = specs.flatMap(backupSchedulesOf);
  return before.length === 0 ? [] : new Set(scheduleWarnings({ before, after: await schedulesOf(context, stack) }));
}

async function showPlan(context: Context, name: string, flags: DeployFlags): Promise<void> {
  const steps = await plan(context, name, flags);
  if (context.page !== undefined) context.page.showSteps(steps);
  else print(context, sanitizeText([...planLines(steps), "", `${planSummary(steps)} Nothing was changed.`].join("\n")));
}

export async function showDifferences(context: Context, name: string, flags: DeployFlags): Promise<void> {
  const changes = (await plan(context, name, flags)).filter(({ action }) => action !== Action.KEEP);
  for (const line of planLines(changes.map((step) => ({ ...step, after: [] })))) print(context, sanitizeText(line));
  if (changes.length > 0 && flags.exitCode === true) context.exit(2);
}

async function plan(context: Context, name: string, flags: DeployFlags): Promise<readonly PlannedStep[]> {
  const { stack } = await prepare(context, name, { ...flags, plan: true });
  return send(context, stack, { prune: flags.prune === true, dryRun: true });
}

async function prepare(context: Context, name: string, flags: DeployFlags): Promise<PinnedStack> {
  const converted = await readStack(context, name, flags);
  const { builds } = converted;
  const spec = await allowedStack(context, converted, flags.allow);
  const built =
    builds.length === 0
      ? undefined
      : await (await import("./build.ts")).buildImages(context, { stack: name, builds }, flags);
  return withDigests(context, await withStorableOptions(context, spec), flags, built);
}

async function send(
  context: Context,
  stack: StackSpec,
  options: Partial<DeployOptions>,
): Promise<readonly PlannedStep[]> {
  const control = await context.control();
  const { steps, warnings } = await withRetries(context, () =>
    collectPages(control.deployStack(stackMessages(stack, options), { signal: context.signal })),
  );
  for (const warning of warnings) warn(context, warning);
  return steps;
}
