// Finds the external volumes that no node has. A node would create them empty, and the application would start without
// its data.

import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { Project } from "../../../docker/compose/load.ts";
import { type SourceLocation, locationOf } from "../../../docker/compose/location.ts";
import type { OperationClient } from "../../operation.ts";

export interface ExternalVolume {
  readonly key: string;
  readonly name: string;
  readonly at: SourceLocation | undefined;
}

export function externalVolumesOf({ volumes = {} }: Project["model"]): readonly ExternalVolume[] {
  return Object.entries(volumes)
    .filter(([, { external }]) => external === true)
    .map(([key, volume]) => ({ key, name: volume.name || key, at: locationOf(volume, "external") }))
    .filter(({ name }) => !isTemplate(name));
}

/** Leaves out those that `deployed` mount, whose tasks wait for a volume that has a home. */
export async function missingVolumes(
  client: OperationClient,
  external: readonly ExternalVolume[],
  deployed: readonly NormalizedService[],
): Promise<readonly { readonly at: SourceLocation | undefined; readonly message: string }[]> {
  const mounted = deployed.flatMap(({ spec }) => spec.task.container.mounts).map(({ source }) => source);
  const needed = external.filter(({ name }) => !mounted.includes(name));
  if (needed.length === 0) return [];
  const control = await client.control();
  const { volumes } = await collectPages(
    control.listClusterVolumes({ filters: [], sizes: false }, { signal: client.signal }),
  );
  return needed
    .filter((each) => !volumes.some(({ name }) => name === each.name))
    .map(({ at, name }) => ({
      at,
      message: `volume "${name}" is declared as external, but no available node has it: create it with "tsswarm volume create ${name}"`,
    }));
}
