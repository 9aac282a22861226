// The flags of `tsswarm build`. The build code is loaded only when a build runs.

import { type Command, Option } from "commander";
import { parseBytes } from "../../../proto/base/units.ts";
import type { Context } from "../context.ts";
import { addUnsupportedFlags, collect } from "../options.ts";
import type { BuildFlags } from "./options.ts";

/** Accepted for existing scripts. They request the default behavior. */
const WITHOUT_EFFECT = ["--load", "--rm", "--force-rm", "--compress", "--provenance <string>", "--sbom <string>"];

export function addBuild(command: Command, context: Context): void {
  command
    .description("Build an image from a Dockerfile")
    .argument("<PATH|URL|->")
    .option("--add-host <strings>", 'Add a custom host-to-IP mapping (format: "host:ip")', collect)
    .option(
      "--allow <list>",
      'Allow a privileged entitlement ("network.host", "network.metadata", "security.insecure")',
      collect,
    )
    .option("--build-arg <list>", "Set build-time variables", collect)
    .option("--build-context <list>", "Additional build contexts (name=path, URL or docker-image://image)", collect)
    .option("--cache-from <list>", 'External cache sources ("user/app:cache")', collect)
    .option(
      "--cache-to <list>",
      'Cache export destinations ("type=registry,ref=user/app:cache", "type=inline")',
      collect,
    )
    .option("--cgroup-parent <string>", "Set the parent cgroup for the RUN instructions")
    .option("--check", "Check the Dockerfile without building")
    .option("-f, --file <string>", 'Name of the Dockerfile (default "PATH/Dockerfile"), or "-" to read from stdin')
    .option("--iidfile <string>", "Write the image ID to a file")
    .option("--label <list>", "Set metadata for an image", collect)
    .option("--metadata-file <string>", "Write build result metadata to a file")
    .option("--network <string>", "Set the networking mode for the RUN instructions")
    .option("--no-cache", "Do not use cache when building the image")
    .option("--no-cache-filter <list>", "Do not cache specified stages", collect)
    .option(
      "-o, --output <string>",
      'Export files instead of an image (a directory, "-", "type=tar,dest=path")',
      collect,
    )
    .option("--platform <string>", "Set target platform for build", collect)
    .option("--progress <string>", 'Set type of progress output ("auto", "plain", "tty", "quiet")')
    .option("--pull", "Always attempt to pull all referenced images")
    .option("--push", "Push the image to its registry")
    .option("-q, --quiet", "Suppress the build output and print image ID on success")
    .option("--secret <list>", 'Secret to expose to the build ("id=name,src=path", "id=name,env=VARIABLE")', collect)
    .option("--shm-size <bytes>", "Shared memory size for build containers", parseBytes)
    .option("--ssh <list>", 'SSH agent socket or keys to expose to the build ("default", "id=path")', collect)
    .option("-t, --tag <list>", 'Name and optionally a tag (format: "name:tag")', collect)
    .option("--target <string>", "Set the target build stage to build")
    .option("--ulimit <ulimit>", "Ulimit options", collect)
    .action(async (path: string, flags: BuildFlags) => (await import("./command.ts")).build(context, path, flags));
  for (const form of WITHOUT_EFFECT) command.addOption(new Option(form).hideHelp());
  addUnsupportedFlags(command, {
    "--annotation <list>": "use --label",
    "--attest <list>": "attestations are not supported",
    "--builder <string>": "builds always run in the local daemon",
    "--squash": "copy the result into a final stage instead",
  });
}
