// `tsswarm image push`.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import type { Context } from "../context.ts";
import { collect, validatedBy } from "../options.ts";
import { storedCredentials } from "../registry/stored-credentials.ts";
import { checkPlatform, requirePlatform } from "./platform.ts";
import { pushToNodes } from "./to-nodes.ts";
import { type TransferOptions, addContentTrust, parseImageArgument, showTransfer } from "./transfer.ts";

export function addPush(command: Command, context: Context): void {
  command
    .description("Upload an image to a registry")
    .argument("<NAME[:TAG]>")
    .option("-a, --all-tags", "Push all tags of an image to the repository")
    .option("--platform <string>", "Push only if the local image has this platform", validatedBy(checkPlatform))
    .option("-q, --quiet", "Suppress verbose output")
    .option("--to-nodes", "Copy the image to other cluster nodes instead of a registry")
    .option("--node <node>", "Target node for --to-nodes (default all nodes that are up)", collect)
    .action(async (text: string, options: TransferOptions & { toNodes?: boolean; node?: readonly string[] }) => {
      const { node: nodes = [], toNodes = false } = options;
      if (nodes.length > 0 && !toNodes) throw invalid("--node requires --to-nodes");
      if (toNodes) {
        await pushToNodes(context, text, { nodes, quiet: options.quiet === true });
        return;
      }
      await pushImage(context, text, options);
    });
  addContentTrust(command);
}

export async function pushImage(context: Context, text: string, options: TransferOptions): Promise<void> {
  const name = parseImageArgument(context, text, options);
  if (name.digest !== undefined) throw invalid("cannot push a digest reference");
  const { allTags = false, platform, quiet = false } = options;
  await requirePlatform(context, platform, [text]);
  const login = await storedCredentials(context, name.domain);
  const steps = (await context.local()).pushImage({ reference: text, login, allTags }, { signal: context.signal });
  await showTransfer(context, steps, { isQuiet: quiet, name: quiet ? name : undefined });
}
