// `tsswarm stack deploy`, `stack diff` and `up`.

import { confirmUnless } from "../confirm.ts";
import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { Action } from "../../../proto/model/service/stack.ts";
import { planPromoteStack, promoteStack } from "../../client/operations/promotion/promote.ts";
import { type StackDeployRequest, deployStack, planStack } from "../../client/operations/stack/deploy.ts";
import { planLines, planSummary } from "../../client/operations/stack/report.ts";
import { type Context, print } from "../context.ts";
import type { FileOptions } from "./files.ts";
import { showDeployment } from "./progress.ts";

export interface DeployFlags
  extends
    FileOptions,
    Pick<
      StackDeployRequest,
      "detach" | "forceExpiry" | "prune" | "pull" | "replace" | "resolveImage" | "rollback" | "withRegistryAuth"
    > {
  readonly build?: boolean;
  readonly from?: string;
  readonly plan?: boolean;
  readonly quiet?: boolean;
  /** In milliseconds, as is the next. */
  readonly expires?: number;
  readonly timeout?: number;
  readonly yes?: boolean;
  readonly exitCode?: boolean;
}

export async function deploy(context: Context, source: StackDeployRequest, flags: DeployFlags): Promise<void> {
  const request = requestOf(context, source, flags);
  const promotion = flags.from === undefined ? undefined : { ...request, from: flags.from };
  if (flags.plan !== true)
    return showDeployment(
      context,
      (on) => (promotion ? promoteStack(context, promotion, on) : deployStack(context, request, on)),
      flags.quiet,
    );
  await showDeployment(context, async (on) => {
    const { steps } = await (promotion ? planPromoteStack(context, promotion, on) : planStack(context, request, on));
    print(context, sanitizeText([...planLines(steps), "", `${planSummary(steps)} Nothing was changed.`].join("\n")));
  });
}

export async function showDifferences(context: Context, source: StackDeployRequest, flags: DeployFlags): Promise<void> {
  const request = requestOf(context, source, { ...flags, plan: true });
  await showDeployment(context, async (on) => {
    // A renewal is no difference.
    const { steps } = await planStack(context, request, (event) => (event.kind === "expiry" ? undefined : on(event)));
    const changes = steps.filter(({ action }) => action !== Action.KEEP);
    for (const line of planLines(changes.map((step) => ({ ...step, after: [] })))) print(context, sanitizeText(line));
    if (changes.length > 0 && flags.exitCode === true) context.exit(2);
  });
}

function requestOf(context: Context, source: StackDeployRequest, flags: DeployFlags): StackDeployRequest {
  const build: StackDeployRequest["build"] = async (builds) =>
    (await import("./build.ts")).buildImages(context, builds, { ...flags, stack: source.name });
  return {
    ...flags,
    ...source,
    confirm: confirmUnless(context, flags.yes),
    timeoutMs: flags.timeout,
    expiresMs: flags.expires,
    credentialEnv: context.env,
    build: flags.build === true ? build : undefined,
  };
}
