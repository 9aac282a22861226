// `tsswarm up` and `tsswarm down`: the stack commands for a Compose project, with the flags of Docker Compose.

import { type Command, Option } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { splitCommas } from "../../../proto/model/image/build-job.ts";
import type { OnProgress } from "../../client/operation.ts";
import type { RecallRequest } from "../../client/operations/settings/recall.ts";
import type { StackSource } from "../../client/operations/stack/load.ts";
import { type Context, inform, warn } from "../context.ts";
import { addUnsupportedFlags, collect } from "../options.ts";
import { addConsentAndImageOptions, addDeployOptions } from "./deploy-flags.ts";
import type { DeployFlags } from "./deploy.ts";
import { addFileOptions, sourceOf } from "./files.ts";
import { addConfirmOption } from "../protected-stacks.ts";

interface ProjectFlags extends DeployFlags {
  readonly file?: readonly string[];
  readonly projectName?: string;
  readonly removeOrphans?: boolean;
  readonly reset?: boolean;
}

export function addUp(command: Command, context: Context): void {
  addConfirmOption(command, context);
  addUnsupportedFlags(command, {
    "--force-recreate": 'use "service update --force"',
    "--scale <list>": 'set scale in an override file, or use "service scale"',
  });
  addDeployOptions(addConsentAndImageOptions(addProjectOptions(command)))
    .option("--build", "Also build the images that were promoted with --from, which otherwise stay")
    .option("--from <stack>", "Deploy exactly the images that another stack runs, and build nothing")
    .addOption(new Option("--wait", "Wait for the services, even with --detach").hideHelp())
    .addOption(new Option("--prune", "The same as --remove-orphans").hideHelp())
    .option("--keep <list>", "Keep the cluster's copy of a path in a writable bind, despite local edits", collect)
    .option("--no-build", "Do not build images")
    .addOption(
      new Option("--pull <string>", 'Use "always" to upgrade the images whose tags have moved').choices([
        "always",
        "missing",
      ]),
    )
    .option("-V, --renew-anon-volumes", "Replace the data of anonymous volumes with the image's files")
    .option("--remove-orphans", "Remove services that are not in the Compose file or its enabled profiles")
    .option("--replace <list>", "Replace the cluster's copy of a path in a writable bind with the local one", collect)
    .action(async (flags: ProjectFlags & { readonly keep?: readonly string[]; readonly wait?: boolean }) => {
      const { build = true, from, prune = flags.removeOrphans, wait = false } = flags;
      const { deploy } = await import("./deploy.ts");
      const { recallAnyProject, recallProject } = await import("../../client/operations/settings/recall.ts");
      const name = flags.projectName ?? "";
      // A promotion needs no checkout, unless a flag is about its files.
      const find =
        from !== undefined && (flags.profile ?? flags.envFile) === undefined ? recallAnyProject : recallProject;
      const project = await find(context, await requestOf(context, flags), ({ message }) => warn(context, message));
      if (project?.recalled.summary) inform(context, project.recalled.summary);
      const source = { name, ignore: splitCommas(flags.ignore), ...project, rebuild: flags.build === true };
      await deploy(context, source, { ...flags, build, prune, detach: !wait && flags.detach });
    });
}

export function addDown(command: Command, context: Context): void {
  addConfirmOption(command, context);
  addFileOptions(addProjectOptions(command), [])
    .option("-d, --detach", "Do not wait for stack removal")
    .option("-y, --yes", "Do not ask before ending the backups or replicas of data in use")
    .addOption(
      new Option("-v, --volumes", "Also move the file's named and anonymous volumes to the trash").conflicts("detach"),
    )
    .addOption(new Option("--remove-orphans", "Remove all of the stack's services, which is the default").hideHelp())
    .action(async (flags: ProjectFlags & { readonly volumes?: boolean; readonly yes?: boolean }) => {
      // An unset variable in a script must not select the default project.
      if (flags.projectName === "") throw invalid("the project name is empty: pass the stack's name with -p");
      const { remove, removeWithVolumes } = await import("./progress.ts");
      if (flags.projectName !== undefined && flags.volumes !== true) return remove(context, [flags.projectName], flags);
      const { claimOf } = await import("../../client/operations/project/claim.ts");
      const { withStoredVariables } = await import("../../client/operations/variables/stored.ts");
      const project = await withStoredVariables(context, await projectOf(context, flags));
      const options = { ...flags, claim: await claimOf(context, project) };
      await (flags.volumes === true
        ? removeWithVolumes(context, project, options)
        : remove(context, [project.name], options));
    });
}

function addProjectOptions(command: Command): Command {
  return command
    .option(
      "-f, --file <list>",
      "Compose file (default: those of the last deploy, or compose.yaml and its override)",
      collect,
    )
    .option("--reset", "Do not use the files, profiles, --allow and --ignore that the stack remembers")
    .option("-p, --project-name <string>", "Name of the stack (default: the file's name key, or its directory)");
}

async function requestOf(context: Context, flags: ProjectFlags): Promise<RecallRequest> {
  return { ...(await sourceOf(context, flags, flags.file ?? [])), name: flags.projectName, reset: flags.reset };
}

/** Only the volumes depend on the files, so that a missing one does not keep a stack from being removed. */
async function projectOf(
  context: Context,
  flags: ProjectFlags & { readonly volumes?: boolean },
): Promise<StackSource & { readonly name: string }> {
  const { findProject } = await import("../../client/operations/up/find.ts");
  const { recallProject } = await import("../../client/operations/settings/recall.ts");
  const request = await requestOf(context, flags);
  const onProgress: OnProgress = ({ message }) => warn(context, message);
  if (flags.volumes !== true) return findProject(request, onProgress);
  const project = await recallProject(context, { ...request, isRemoval: true }, onProgress);
  if (project.recalled.summary !== "") inform(context, project.recalled.summary);
  return project;
}
