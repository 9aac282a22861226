// `tsswarm stack`: deploys applications from Compose files. Subcommands import their code lazily, because `stack
// config` needs no daemon client.

import { type Command, Option } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { type Context, print, warn } from "../context.ts";
import { FORMAT_HELP, filterOption, showValuesOption } from "../options.ts";
import type { TaskListOptions } from "../service/tasks.ts";
import { addDeploy, releaseNumberOf } from "./deploy-flags.ts";
import type { DeployedFlags } from "./deployed.ts";
import { type FileOptions, addComposeFile, addFileOptions, sourceOf } from "./files.ts";
import { addConfirmOption } from "../protected-stacks.ts";

export function addStack(command: Command, context: Context): void {
  addDeploy(command, context);
  addConfig(command, context);

  command
    .command("ls")
    .alias("list")
    .description("List stacks")
    .option("--expiring", "List the stacks that have an expiry, and when they expire")
    .option("--format <string>", FORMAT_HELP)
    .action(async (options: { expiring?: boolean; format?: string }) =>
      (await import("./lists.ts")).listStacks(context, options),
    );

  command
    .command("ps")
    .description("List the tasks in the stack")
    .addOption(filterOption("id, name, node, desired-state"))
    .option("--format <string>", FORMAT_HELP)
    .option("--no-resolve", "Do not map IDs to Names")
    .option("--no-trunc", "Do not truncate output")
    .option("-q, --quiet", "Only display task IDs")
    .argument("<stack>")
    .action(async (stack: string, options: TaskListOptions) =>
      (await import("./lists.ts")).listStackTasks(context, stack, options),
    );

  command
    .command("services")
    .description("List the services in the stack")
    .addOption(filterOption("id, label, mode, name"))
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display IDs")
    .argument("<stack>")
    .action(async (stack: string, options: TaskListOptions) =>
      (await import("./lists.ts")).listStackServices(context, stack, options),
    );

  addConfirmOption(command.command("rm"), context)
    .aliases(["remove", "down"])
    .description("Remove one or more stacks")
    .option("-d, --detach", "Do not wait for stack removal")
    .option("-y, --yes", "Do not ask before ending the backups or replicas of data in use")
    .argument("<stack...>")
    .action(async (stacks: readonly string[], options: { detach?: boolean; yes?: boolean }) =>
      (await import("./progress.ts")).remove(context, stacks, options),
    );

  command
    .command("expire")
    .description("Remove stacks that have an expiry now, with their volumes and images")
    .option("-d, --detach", "Do not wait for stack removal")
    .option("-y, --yes", "Do not ask before ending the backups or replicas of data in use")
    .argument("<stack...>")
    .action(async (stacks: readonly string[], options: { detach?: boolean; yes?: boolean }) =>
      (await import("./progress.ts")).remove(context, stacks, { ...options, expire: true }),
    );

  const protect = (isProtected: boolean) => async (name: string) => {
    const { setStackProtection } = await import("../../client/operations/stack/protect.ts");
    await setStackProtection(context, { name, isProtected });
    print(context, name);
  };
  command
    .command("protect")
    .description("Require a stack's name, or an admin, to remove it or overwrite its data")
    .argument("<stack>")
    .action(protect(true));
  addConfirmOption(command.command("unprotect"), context)
    .description("End the protection of a stack")
    .argument("<stack>")
    .action(protect(false));

  command
    .command("wait")
    .description("Wait for the latest deploy or removal of a stack, and exit with its status")
    .option("-q, --quiet", "Suppress progress output")
    .argument("<stack>")
    .action(async (stack: string, options: { quiet?: boolean }) =>
      (await import("./progress.ts")).wait(context, stack, options.quiet),
    );

  command
    .command("cancel")
    .description("Cancel a deploy in progress and roll it back")
    .option("-d, --detach", "Do not wait for the rollback")
    .argument("<stack>")
    .action(async (stack: string, options: { detach?: boolean }) =>
      (await import("./progress.ts")).cancel(context, stack, options.detach),
    );
}

function addConfig(stack: Command, context: Context): void {
  addFileOptions(addComposeFile(stack.command("config")), [])
    .description("Outputs the final config file, after doing merges and interpolations")
    .option("--skip-interpolation", "Skip interpolation and output only merged config")
    .addOption(
      new Option(
        "--deployed <stack>",
        "Print the file that a stack was deployed from; -c selects one of several",
      ).conflicts(["envFile", "profile"]),
    )
    .addOption(new Option("--history", "With --deployed, list the releases").conflicts("stackVersion"))
    .option("--stack-version <uint>", "With --deployed, print the file of this release", releaseNumberOf)
    .addOption(showValuesOption())
    .action(async (options: FileOptions & DeployedFlags) => {
      if (options.deployed !== undefined)
        return (await import("./deployed.ts")).showDeployed(context, options.deployed, options);
      if ((options.history ?? options.stackVersion) !== undefined)
        throw invalid("--history and --stack-version need --deployed");
      const { readProject } = await import("../../client/operations/stack/load.ts");
      const source = { ...(await sourceOf(context, options)), interpolates: options.skipInterpolation !== true };
      const project = readProject(source);
      const { printProject } = await import("../../docker/compose/print.ts");
      const { losses, warnings } = project.reading;
      for (const line of [...warnings.lines(), ...losses.lines()]) warn(context, line);
      print(context, printProject(project));
    });
}
