// The inputs of `missingVolumes` for a project.

import type { ListVolumes } from "../../../../proto/rpc/missing-volumes.ts";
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
    .map(([key, volume]) => ({ key, name: volume.name || key, at: locationOf(volume, "external") }));
}

export function volumeListOf(client: OperationClient): ListVolumes {
  return async function* (request) {
    yield* (await client.control()).listClusterVolumes(request, { signal: client.signal });
  };
}
