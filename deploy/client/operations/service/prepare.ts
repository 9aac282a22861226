// Resolves the images of a service's image mounts to digests, as pinned-image.ts does for its own.

import { withPinnedMounts } from "../../../../proto/model/image/mounted-images.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import type { Context } from "../../../cli/context.ts";
import { storedCredentials } from "../../../cli/registry/stored-credentials.ts";
import { lookUpImage } from "./images.ts";

/** `mode` is a value of `stack deploy --resolve-image`. An image that is not looked up keeps its digest in `before`. */
export function pinnedMounts(
  context: Context,
  spec: NormalizedServiceSpec,
  { before, mode }: { readonly before?: NormalizedService | undefined; readonly mode: string },
): Promise<NormalizedServiceSpec> {
  return withPinnedMounts(spec, {
    before,
    lookUp: async ({ current, reference }) => {
      if (mode === "never" || (mode === "changed" && current !== undefined)) return undefined;
      const login = await storedCredentials(context, parseImageReference(reference).domain);
      return lookUpImage(context, { reference, login, current });
    },
  });
}
