// Platforms as docker's flags name them: "linux/arm/v7". A node has an image for one platform, and so has no choice to offer.

import { SwarmError } from "../../../proto/base/errors.ts";
import { checkImagePlatform } from "../../docker/image.ts";
import type { Context } from "../context.ts";

export const ONE_PLATFORM = "a node has each image for one platform";

/** Refuses what cannot be one. Throws InvalidArgument. */
export function checkPlatform(text: string): void {
  if (!/^[\w.-]+(?:\/[\w.-]+){0,2}$/.test(text))
    throw new SwarmError(
      "InvalidArgument",
      `${JSON.stringify(text)}: it must be os[/arch[/variant]], such as linux/amd64`,
    );
}

/** Throws NotFound when an image is here for another platform than the one that is asked for. */
export async function mustBeFor(
  context: Context,
  platform: string | undefined,
  refs: readonly string[],
): Promise<void> {
  if (platform === undefined) return;
  const local = await context.local();
  for (const ref of refs) {
    const { image } = await local.inspectImage({ ref }, { signal: context.signal });
    if (image !== undefined) checkImagePlatform(image, { platform, ref });
  }
}
