// Lists the volumes that `tsswarm up` has created for a project's directories.

import type { DirectoryVolume } from "../../../proto/gen/volumes.ts";
import { DIRECTORY_VOLUMES } from "../../../proto/model/volume/features.ts";
import { requireFeature } from "../compatibility.ts";
import type { OperationClient } from "../operation.ts";

/** Sorted by name. It includes volumes that no service uses, and those whose node is down. */
export async function directoryVolumes(client: OperationClient, stack: string): Promise<readonly DirectoryVolume[]> {
  await requireFeature(client, DIRECTORY_VOLUMES);
  const control = await client.control();
  return (await control.listDirectoryVolumes({ ref: stack }, { signal: client.signal })).volumes;
}
