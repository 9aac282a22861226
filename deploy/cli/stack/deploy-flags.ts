// The flags of `tsswarm stack deploy` and `stack diff`, most of which `tsswarm up` shares.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { parseDuration, NS_PER_MS, durationNs } from "../../../proto/base/units.ts";
import { ALLOWANCES } from "../../../proto/model/service/privileges.ts";
import type { Context } from "../context.ts";
import { BUILD_PRIVILEGES } from "../../client/operations/stack/consent.ts";
import { collect, showValuesOption } from "../options.ts";
import type { DeployFlags } from "./deploy.ts";
import { addComposeFile, addFileOptions, sourceOf } from "./files.ts";
import { LIFETIME_MS } from "../../../proto/model/service/expiry.ts";
import { addConfirmOption } from "../protected-stacks.ts";

const RESOLVE_MODES: readonly string[] = ["always", "changed", "never"];

export function addDeploy(noun: Command, context: Context): void {
  const run = (action: "deploy" | "showDifferences") => async (name: string, flags: DeployFlags) =>
    (await import("./deploy.ts"))[action](context, { ...(await sourceOf(context, flags)), name }, flags);
  const deploy = noun.command("deploy").alias("up").description("Deploy a new stack or update an existing stack");
  addDeployOptions(addStackOptions(addConfirmOption(deploy, context))).action(run("deploy"));

  addStackOptions(noun.command("diff").description("Show the differences between Compose files and the deployed stack"))
    .option("--exit-code", "Exit with status 2 if there are differences")
    .addOption(showValuesOption())
    .action(run("showDifferences"));
}

export function addDeployOptions(command: Command): Command {
  return addReleaseOptions(command)
    .option("--data-from <stack>", "First fill the volumes that have no data with copies of this stack's")
    .option("--refresh-data", "With --data-from, also replace the data that volumes have")
    .option("--env-from <stack>", "Start a new stack with a copy of the stored variables of this one")
    .option(
      "--expires <duration>",
      'Remove the stack with its volumes and images this long after its last deploy (s|m|h|d, or "never")',
      lifetimeOf,
    )
    .option("--force-expiry", "Allow --expires for an existing stack, which schedules its data for deletion")
    .option("--no-rollback", "Do not roll back the stack if the deploy fails")
    .option("--with-registry-auth", "Send registry authentication details to Swarm agents");
}

/** The flags of every command that makes a release through a deploy. */
export function addReleaseOptions(command: Command): Command {
  return command
    .option("-d, --detach", "Exit immediately instead of waiting for the stack services to converge")
    .option("-m, --message <string>", "Describe the release")
    .option("--plan", "Show the steps of the deploy in order, without applying them")
    .option("-q, --quiet", "Suppress progress output")
    .addOption(showValuesOption())
    .option(
      "--timeout <duration>",
      "Fail if the deploy takes longer than this (ms|s|m|h) (default 10m, longer for rolling updates)",
      timeoutOf,
    )
    .option(
      "-y, --yes",
      "Do not ask before the list of files changes, data is replaced or left behind, or a protection ends",
    );
}

export function addConsentAndImageOptions(command: Command): Command {
  const help = 'Query the registry to resolve image digest and supported platforms ("always", "changed", "never")';
  addFileOptions(command, [...ALLOWANCES, ...BUILD_PRIVILEGES]);
  return command
    .option(
      "--ignore <list>",
      'Deploy without these settings of the file, which cannot be applied, or beside "unavailable" services',
      collect,
    )
    .option("--resolve-image <string>", help, resolveModeOf, "always");
}

function addStackOptions(command: Command): Command {
  return addConsentAndImageOptions(addComposeFile(command))
    .option("--build", "Build the images of services that have a build section before deploying")
    .option("--prune", "Prune services that are no longer referenced")
    .argument("<stack>");
}

function resolveModeOf(text: string): string {
  if (RESOLVE_MODES.includes(text)) return text;
  throw invalid(`it must be one of ${RESOLVE_MODES.join(", ")}`);
}

function timeoutOf(text: string): number {
  const ms = Math.round(parseDuration(text));
  if (ms < 1_000) throw invalid("it must be at least 1s");
  return ms;
}

function lifetimeOf(text: string): number {
  const ms = Math.round((durationNs(text, "compose") ?? 0) / NS_PER_MS);
  if (text === "never" || (ms >= LIFETIME_MS.min && ms <= LIFETIME_MS.max)) return ms;
  throw invalid('it must be a duration from 1s to 365d, such as 3d or 12h, or "never"');
}

export function releaseNumberOf(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw invalid('it must be a number that "tsswarm releases" lists');
}
