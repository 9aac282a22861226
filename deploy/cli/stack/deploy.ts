// `tsswarm stack deploy` and `stack diff`.

import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { Action } from "../../../proto/model/service/stack.ts";
import { type StackDeployRequest, deployStack, planStack } from "../../client/operations/stack/deploy.ts";
import { planLines, planSummary } from "../../client/operations/stack/report.ts";
import { type Context, print } from "../context.ts";
import { keepOutOfCoreFiles } from "../core-files.ts";
import { type FileOptions, sourceOf } from "./files.ts";
import { showDeployment } from "./progress.ts";

export interface DeployFlags
  extends FileOptions, Pick<StackDeployRequest, "detach" | "prune" | "resolveImage" | "rollback" | "withRegistryAuth"> {
  readonly build?: boolean;
  readonly plan?: boolean;
  readonly quiet?: boolean;
  /** In milliseconds. */
  readonly timeout?: number;
  readonly exitCode?: boolean;
}

export async function deploy(context: Context, name: string, flags: DeployFlags): Promise<void> {
  const request = await requestOf(context, name, flags);
  if (flags.plan !== true) return showDeployment(context, (on) => deployStack(context, request, on), flags.quiet);
  await showDeployment(context, async (on) => {
    const { steps } = await planStack(context, request, on);
    print(context, sanitizeText([...planLines(steps), "", `${planSummary(steps)} Nothing was changed.`].join("\n")));
  });
}

export async function showDifferences(context: Context, name: string, flags: DeployFlags): Promise<void> {
  const request = await requestOf(context, name, { ...flags, plan: true });
  await showDeployment(context, async (on) => {
    const changes = (await planStack(context, request, on)).steps.filter(({ action }) => action !== Action.KEEP);
    for (const line of planLines(changes.map((step) => ({ ...step, after: [] })))) print(context, sanitizeText(line));
    if (changes.length > 0 && flags.exitCode === true) context.exit(2);
  });
}

async function requestOf(context: Context, name: string, flags: DeployFlags): Promise<StackDeployRequest> {
  keepOutOfCoreFiles();
  const build: StackDeployRequest["build"] = async (builds) =>
    (await import("./build.ts")).buildImages(context, builds, { ...flags, stack: name });
  return {
    ...flags,
    ...(await sourceOf(context, flags)),
    name,
    timeoutMs: flags.timeout,
    credentialEnv: context.env,
    build: flags.build === true ? build : undefined,
  };
}
