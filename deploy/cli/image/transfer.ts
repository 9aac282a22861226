// Shared by pull and push: image name parsing, content trust flags and progress display.

import type { Command } from "commander";
import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import type { ImageProgress } from "../../../proto/gen/local.ts";
import { type ImageReference, fullReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import { type Context, print } from "../context.ts";
import { LayerScreen } from "./layer-screen.ts";

export interface TransferOptions {
  readonly disableContentTrust?: boolean;
  readonly allTags?: boolean;
  readonly platform?: string;
  readonly quiet?: boolean;
}

/** Accepts Docker's content trust flag. Signatures are never verified. */
export function addContentTrust(command: Command): void {
  command.addOption(command.createOption("--disable-content-trust").hideHelp());
  command.addOption(command.createOption("--no-disable-content-trust").hideHelp());
}

/**
 * Throws FailedPrecondition if the user asked for signature verification, so that an unverified image is not mistaken
 * for a verified one.
 */
function rejectContentTrust({ env }: Context, { disableContentTrust }: TransferOptions): void {
  const isWanted =
    disableContentTrust === undefined ? /^(1|t|true)$/i.test(env["DOCKER_CONTENT_TRUST"] ?? "") : !disableContentTrust;
  if (isWanted)
    throw preconditionError(
      "image signature verification is not supported: unset DOCKER_CONTENT_TRUST or pass --disable-content-trust to continue without it",
    );
}

/** Parses an image name, and prints the default tag if it has none. Throws InvalidArgument. */
export function parseImageArgument(context: Context, text: string, options: TransferOptions): ImageReference {
  rejectContentTrust(context, options);
  const reference = parseImageReference(text);
  const isBare = reference.digest === undefined && !text.slice(text.lastIndexOf("/") + 1).includes(":");
  if (options.allTags === true && !isBare) throw invalid("tag can't be used with --all-tags/-a");
  if (options.allTags === true) return { ...reference, tag: undefined };
  if (isBare && options.quiet !== true) print(context, "Using default tag: latest");
  return reference;
}

/** Displays progress unless quiet, then prints the full name if one is given. */
export async function showTransfer(
  context: Context,
  steps: AsyncIterable<ImageProgress>,
  { isQuiet, name }: { readonly isQuiet: boolean; readonly name: ImageReference | undefined },
): Promise<void> {
  const screen = new LayerScreen(context);
  try {
    for await (const step of steps) if (!isQuiet) screen.show(step);
  } finally {
    screen.end();
  }
  if (name !== undefined) print(context, fullReference(name));
}
