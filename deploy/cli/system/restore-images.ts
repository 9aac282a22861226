// Loads the images that a backup of the cluster's state includes.

import { asWarning } from "../../../proto/base/warning.ts";
import type { RepositoryRequest } from "../../../proto/gen/local.ts";
import { type Context, print, warn } from "../context.ts";

/** Returns the images that could not be loaded, after warning about each. It can be repeated. */
export async function loadBackupImages(context: Context, request: RepositoryRequest): Promise<readonly string[]> {
  const { signal } = context;
  const local = await context.local();
  const failed: string[] = [];
  for await (const { error, name } of local.loadBackupImages(request, { signal })) {
    if (error === "") print(context, `Loaded image ${name}`);
    else {
      failed.push(name);
      warn(
        context,
        asWarning(
          "restore-lacks",
          `WARNING: cannot load ${name}: ${error}. Build or load what is missing on this manager.`,
        ),
      );
    }
  }
  return failed;
}
