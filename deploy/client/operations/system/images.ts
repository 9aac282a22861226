// Loads the images that a backup of the cluster's state includes.

import { asWarning } from "../../../../proto/base/warning.ts";
import type { RepositoryRequest } from "../../../../proto/gen/local.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";

export interface BackupImageLoaded {
  readonly kind: "image-loaded";
  readonly name: string;
}

/** Returns the images that could not be loaded, after warning about each. It can be repeated. */
export async function loadBackupImages(
  client: OperationClient,
  request: RepositoryRequest,
  onProgress: OnProgress<BackupImageLoaded>,
): Promise<readonly string[]> {
  const local = await client.local();
  const failed: string[] = [];
  for await (const { error, name } of local.loadBackupImages(request, { signal: client.signal })) {
    if (error === "") onProgress({ kind: "image-loaded", name });
    else {
      failed.push(name);
      reportLabeled(onProgress, [
        asWarning("restore-lacks", `cannot load ${name}: ${error}. Build or load what is missing on this manager.`),
      ]);
    }
  }
  return failed;
}
