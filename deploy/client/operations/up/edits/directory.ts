// A directory that has a volume already, and the comparison of its parts with the cluster's copies.

import type { Mount } from "../../../../../proto/gen/specs.ts";
import type { DirectoryVolume } from "../../../../../proto/gen/volumes.ts";
import { selfAndParents } from "../../../../../proto/model/volume/file-list.ts";
import type { Edits } from "../../../../../proto/rpc/sent-files.ts";
import type { StackScope } from "../../../../docker/compose/stack/scope.ts";
import type { LocalSource } from "../../../../docker/compose/up/binds.ts";
import type { OperationClient } from "../../../operation.ts";
import { hasFiles } from "../../stack/has-files.ts";
import type { Choices } from "../choices.ts";
import type { LocalPaths } from "../local-paths.ts";
import type { ScannedFiles } from "../scan-files.ts";
import type { Copies } from "./copies.ts";
import { localEdits } from "./local-edits.ts";
import { type Zone, type Zones, nameOf, pathOf, zoneOf, zonesOf } from "./zones.ts";

export interface Directory {
  readonly client: OperationClient;
  /** Its model has volume mounts in place of its binds. */
  readonly scope: StackScope & { readonly local: LocalPaths };
  readonly source: LocalSource;
  readonly volume: DirectoryVolume;
  /** The volume's mounts in the deployed services. */
  readonly deployed: readonly Mount[];
}

export function zonesIn({ scope, source }: Directory, choices: Choices): Zones {
  return zonesOf(source, choices, (name) => hasFiles(scope.local.inspect(pathOf(source, name)).real));
}

/** Reads only these zones, and the directories above them, because a database in another may be running or private. */
export function scanZones(
  { scope, source }: Directory,
  zones: Zones,
  read: readonly Zone[],
  without?: ReadonlySet<string>,
): Promise<ScannedFiles> {
  const above = new Set(read.flatMap(({ name }) => [...selfAndParents(name)]));
  return scope.local.scan(
    source,
    (name) => without?.has(name) === true || (!above.has(name) && !read.includes(zoneOf(name, zones))),
  );
}

export function editsIn(
  { client, scope, source }: Directory,
  { copies, scanned, zone, zones }: Readonly<{ copies: Copies; scanned: ScannedFiles; zone: Zone; zones: Zones }>,
): Promise<Edits> {
  const { sent } = copies;
  const above = scanned.files.has(zone.name) ? [...selfAndParents(zone.name)] : [];
  const comparison = {
    directory: scope.local.inspect(source.path).real,
    sent,
    scanned,
    stubs: source.mountPoints.map(({ subpath }) => nameOf(subpath)),
    includes: (name: string) => zoneOf(name, zones) === zone || (above.includes(name) && !sent.has(name)),
  };
  return localEdits(comparison, client.signal);
}
