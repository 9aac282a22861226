// `tsswarm image save`: writes images to one archive.

import type { Command } from "commander";
import { saveArchive } from "../archive-file.ts";
import type { Context } from "../context.ts";
import { validatedBy } from "../options.ts";
import { checkPlatform, requirePlatform } from "./platform.ts";

export function addSave(command: Command, context: Context): void {
  command
    .description("Save one or more images to a tar archive (streamed to STDOUT by default)")
    .argument("<image...>")
    .option("-o, --output <string>", "Write to a file, instead of STDOUT")
    .option("--platform <string>", "Save only if the local images have this platform", validatedBy(checkPlatform))
    .action((refs: readonly string[], { output = "", platform }: { output?: string; platform?: string }) =>
      saveArchive(context, { path: output, doing: "save image" }, saved(context, refs, platform)),
    );
}

async function* saved(
  context: Context,
  refs: readonly string[],
  platform: string | undefined,
): AsyncGenerator<Uint8Array> {
  await requirePlatform(context, platform, refs);
  for await (const { chunk } of (await context.local()).saveImages({ refs }, { signal: context.signal })) yield chunk;
}
