// Lists the volumes that `tsswarm up` has created for a project's directories and writable files.

import type { ListDirectoryVolumesResponse } from "../../../proto/gen/volumes.ts";
import { DIRECTORY_VOLUMES } from "../../../proto/model/volume/features.ts";
import { requireFeature } from "../compatibility.ts";
import type { OperationClient } from "../operation.ts";

/** Sorted by name. It includes volumes that no service uses, and those whose node is down. */
export async function directoryVolumes(client: OperationClient, stack: string): Promise<ListDirectoryVolumesResponse> {
  await requireFeature(client, DIRECTORY_VOLUMES);
  const control = await client.control();
  return control.listDirectoryVolumes({ ref: stack }, { signal: client.signal });
}
