// `tsswarm image inspect`, `tag` and `rm`.

import type { Command } from "commander";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Image } from "../../../proto/gen/local.ts";
import { noSuchImage } from "../../../proto/model/image/no-such-image.ts";
import { type Context, failureText, inform, print } from "../context.ts";
import { inspectObjects } from "../inspect.ts";
import { FORMAT_HELP, addUnsupportedFlags } from "../options.ts";
import { forEachRef } from "../refs.ts";
import { imageJson } from "../../docker/json/image.ts";
import { ONE_PLATFORM } from "./platform.ts";

export function addInspect(command: Command, context: Context): void {
  command
    .description("Display detailed information on one or more images")
    .option("-f, --format <string>", FORMAT_HELP)
    .argument("<image...>")
    .action(async (refs: readonly string[], options: { format?: string }) => {
      const local = await context.local();
      await inspectObjects<Image>(context, {
        refs,
        format: options.format,
        get: async (ref) => {
          const { image } = await local.inspectImage({ ref }, { signal: context.signal });
          if (image === undefined) throw noSuchImage(ref);
          return image;
        },
        json: imageJson,
      });
    });
  addUnsupportedFlags(command, { "--platform <string>": ONE_PLATFORM });
}

export function addTag(command: Command, context: Context): void {
  command
    .description("Create a tag TARGET_IMAGE that refers to SOURCE_IMAGE")
    .argument("<SOURCE_IMAGE[:TAG]>")
    .argument("<TARGET_IMAGE[:TAG]>")
    .action(async (ref: string, target: string) => {
      await (await context.local()).tagImage({ ref, target }, { signal: context.signal });
    });
}

export function addRm(command: Command, context: Context): void {
  command
    .description("Remove one or more images")
    .option("-f, --force", "Force removal of the image")
    .option("--no-prune", "Do not delete untagged parents (no effect: images have no parents)")
    .argument("<image...>")
    .action(async (refs: readonly string[], { force = false }: { force?: boolean }) => {
      const local = await context.local();
      await forEachRef(context, refs, async (ref) => {
        try {
          const { untagged, deleted } = await local.removeImage({ ref, force }, { signal: context.signal });
          for (const tag of untagged) print(context, `Untagged: ${tag}`);
          for (const id of deleted) print(context, `Deleted: ${id}`);
        } catch (error) {
          // With --force, a missing image is only a warning.
          if (!force || !isSwarmError(error, "NotFound")) throw error;
          inform(context, failureText(error));
        }
      });
    });
  addUnsupportedFlags(command, { "--platform <string>": ONE_PLATFORM });
}
