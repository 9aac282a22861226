// The flags of `tsswarm stack deploy` and `stack diff`.

import type { Command } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import type { Context } from "../context.ts";
import type { Flags } from "./deploy-options.ts";
import { addFileOptions } from "./files.ts";

const RESOLVE_MODES: readonly string[] = ["always", "changed", "never"];

export function addDeploy(noun: Command, context: Context): void {
  addPlanOptions(noun.command("deploy").alias("up").description("Deploy a new stack or update an existing stack"))
    .option("-d, --detach", "Exit immediately instead of waiting for the stack services to converge")
    .option("--no-rollback", "Leave the stack as it is when the deploy fails")
    .option("--plan", "Print what would be done, in its order, and do nothing")
    .option("-q, --quiet", "Suppress progress output")
    .option(
      "--timeout <duration>",
      "Fail when not done after this time (default 10m, and more for rolling updates)",
      timeoutOf,
    )
    .option("--with-registry-auth", "Send registry authentication details to Swarm agents")
    .action(async (name: string, flags: Flags) => (await import("./deploy.ts")).deploy(context, name, flags));

  addPlanOptions(noun.command("diff").description("Show how compose files differ from the stack that is deployed"))
    .option("--exit-code", "Exit with status 2 when there are differences")
    .action(async (name: string, flags: Flags) => (await import("./deploy.ts")).showDifferences(context, name, flags));
}

function addPlanOptions(command: Command): Command {
  const resolveHelp =
    'Query the registry to resolve image digest and supported platforms ("always", "changed", "never")';
  return addFileOptions(command)
    .option("--build", "Build the images of services that have a build section first")
    .option("--prune", "Prune services that are no longer referenced")
    .option("--resolve-image <string>", resolveHelp, resolveModeOf, "always")
    .argument("<stack>");
}

function resolveModeOf(text: string): string {
  if (RESOLVE_MODES.includes(text)) return text;
  throw new SwarmError("InvalidArgument", `it must be one of ${RESOLVE_MODES.join(", ")}`);
}

function timeoutOf(text: string): number {
  const ms = Math.round(parseDuration(text));
  if (ms < 1_000) throw new SwarmError("InvalidArgument", "it must be 1s or more");
  return ms;
}
