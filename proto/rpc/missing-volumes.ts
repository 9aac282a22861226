// Finds the external volumes that no node has. A node would create them empty, and the application would start without
// its data.

import type { ListClusterVolumesRequest } from "../gen/control.ts";
import type { ListClusterVolumesResponse } from "../gen/volumes.ts";
import type { NormalizedService } from "../model/objects.ts";
import { isTemplate } from "../model/task/template.ts";
import { collectPages } from "./pages.ts";

export type ListVolumes = (request: ListClusterVolumesRequest) => AsyncIterable<ListClusterVolumesResponse>;

/** Leaves out templates, and those that `deployed` mount, whose tasks wait for a volume that has a home. */
export async function missingVolumes<Volume extends { readonly name: string }>(
  list: ListVolumes,
  external: readonly Volume[],
  deployed: readonly NormalizedService[],
): Promise<readonly (Volume & { readonly message: string })[]> {
  const mounted = deployed.flatMap(({ spec }) => spec.task.container.mounts).map(({ source }) => source);
  const needed = external.filter(({ name }) => !isTemplate(name) && !mounted.includes(name));
  if (needed.length === 0) return [];
  const { volumes } = await collectPages(list({ filters: [], sizes: false }));
  return needed
    .filter((each) => !volumes.some(({ name }) => name === each.name))
    .map((each) => ({
      ...each,
      message: `volume "${each.name}" is declared as external, but no available node has it: create it with "tsswarm volume create ${each.name}" (outside their stacks, a deployer needs the grant volume=${each.name})`,
    }));
}
