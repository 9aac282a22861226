// Finds the binds that name the project's own files by an absolute path, as `${PWD}/data` does. Such a path is not sent,
// so a node of a remote cluster would create an empty directory in their place.

import { cleanPath } from "../../../../proto/base/path.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { locationOf } from "../../../docker/compose/location.ts";
import type { StackScope } from "../../../docker/compose/stack/scope.ts";
import { RELATIVE } from "../../../docker/compose/types.ts";
import { pathInProject, subpathOf } from "../../../docker/compose/up/layout.ts";
import type { OperationClient } from "../../operation.ts";
import { hasFiles } from "../stack/has-files.ts";

/** A path that the stack already mounts has its data on a node, so it stays. */
export async function checkAbsoluteBinds(
  client: OperationClient,
  { model, reading }: StackScope,
  deployed: readonly NormalizedService[],
): Promise<void> {
  const { directory, losses } = reading;
  if (directory === "/") return;
  const inUse = new Set(
    deployed.flatMap(({ spec }) => spec.task.container.mounts.map(({ source }) => cleanPath(source))),
  );
  for (const mount of Object.values(model.services ?? {}).flatMap(({ volumes = [] }) => volumes)) {
    const { bind, source = "", type } = mount;
    if (type !== "bind" || mount[RELATIVE] === true || bind?.create_host_path !== true) continue;
    if (subpathOf({ parent: directory, path: source }) === undefined || inUse.has(cleanPath(source))) continue;
    if ((await client.isRemote()) && hasFiles(source))
      losses.add(locationOf(mount), {
        setting: "absolute_binds",
        message: `${source} is a path on the task's node, which does not get your files: write ${pathInProject({ directory, path: source })} to send them`,
      });
  }
}
