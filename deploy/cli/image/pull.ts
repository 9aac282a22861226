// `tsswarm image pull`.

import type { Command } from "commander";
import { fullReference } from "../../../proto/model/image/reference.ts";
import { type Context, print } from "../context.ts";
import { validatedBy } from "../options.ts";
import { storedCredentials } from "../registry/stored-credentials.ts";
import { checkPlatform } from "./platform.ts";
import { type TransferOptions, addContentTrust, parseImageArgument, showTransfer } from "./transfer.ts";

export function addPull(command: Command, context: Context): void {
  command
    .description("Download an image from a registry")
    .argument("<NAME[:TAG|@DIGEST]>")
    .option("-a, --all-tags", "Download all tagged images in the repository")
    .option("--platform <string>", "Set platform if server is multi-platform capable", validatedBy(checkPlatform))
    .option("-q, --quiet", "Suppress verbose output")
    .action(async (text: string, options: TransferOptions) => {
      const name = parseImageArgument(context, text, options);
      await pullImage(context, { text, domain: name.domain }, options);
      print(context, fullReference(name));
    });
  addContentTrust(command);
}

export async function pullImage(
  context: Context,
  { text, domain }: { readonly text: string; readonly domain: string },
  options: TransferOptions,
): Promise<void> {
  const login = await storedCredentials(context, domain);
  const local = await context.local();
  const { allTags = false, quiet = false } = options;
  // "linux" alone selects nothing, because no other OS is supported.
  const platform = options.platform === "linux" ? "" : (options.platform ?? "");
  const steps = local.pullImage({ reference: text, login, allTags, platform }, { signal: context.signal });
  await showTransfer(context, steps, { isQuiet: quiet, name: undefined });
}
