// Validates --platform values such as "linux/arm/v7". A node stores each image for only one platform.

import { invalid } from "../../../proto/base/errors.ts";
import { checkImagePlatform } from "../../docker/json/image.ts";
import type { Context } from "../context.ts";

export const ONE_PLATFORM = "a node stores each image for only one platform";

/** Throws InvalidArgument for a malformed platform. */
export function checkPlatform(text: string): void {
  if (!/^[\w.-]+(?:\/[\w.-]+){0,2}$/.test(text))
    throw invalid(`${JSON.stringify(text)}: it must be os[/arch[/variant]], such as linux/amd64`);
}

/** Throws NotFound if a local image has a different platform. */
export async function requirePlatform(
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
