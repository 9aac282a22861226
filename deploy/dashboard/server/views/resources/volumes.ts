// The copies of named volumes on all nodes.

import { collectPages } from "../../../../../proto/rpc/pages.ts";
import type { VolumeList } from "../../../api/resources.ts";
import type { ViewContext } from "../../handlers.ts";

const COPIES_MAX = 5_000;

export async function listVolumes(
  control: ViewContext["control"],
  { signal, sizes }: { readonly sizes: boolean; readonly signal: AbortSignal },
): Promise<VolumeList> {
  const { volumes, warnings } = await collectPages(control.listClusterVolumes({ filters: [], sizes }, { signal }));
  const cut = `only the first ${COPIES_MAX} of ${volumes.length} copies are shown; "tsswarm volume ls --cluster" lists all`;
  return {
    copies: volumes.slice(0, COPIES_MAX).map(({ homeOf, hostname, name, nodeId, sizeBytes, status, users }) => ({
      name,
      nodeId,
      node: hostname,
      status,
      services: users,
      homeOf,
      ...(sizeBytes === undefined ? {} : { sizeBytes }),
    })),
    warnings: volumes.length > COPIES_MAX ? [cut, ...warnings] : warnings,
  };
}
