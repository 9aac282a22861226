// Lists the volumes that `tsswarm up` has created for a project's directories and writable files.

import type { ListDirectoryVolumesResponse } from "../../../proto/gen/volumes.ts";
import type { OperationClient } from "../operation.ts";

/** Sorted by name. It includes volumes that no service uses, and those whose node is down. */
export async function directoryVolumes(client: OperationClient, stack: string): Promise<ListDirectoryVolumesResponse> {
  const control = await client.control();
  return control.listDirectoryVolumes({ ref: stack }, { signal: client.signal });
}
