// Adds the seeds of directories that have a copy per node, because any node may have to create its own.

import type { Mount } from "../../../../proto/gen/specs.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import { type NormalizedService, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { hasPlainStorage } from "../../../../proto/model/volume/sized.ts";
import { isSingleCopy } from "../../../../proto/model/volume/storage.ts";
import type { StackScope } from "../../../docker/compose/stack/scope.ts";
import type { ScannedBinds } from "./binds.ts";
import { packAll } from "./local-paths.ts";

export async function withPerNodeSeeds(
  binds: ScannedBinds,
  { services }: StackSpec,
  { deployed, ...scope }: StackScope & { readonly deployed: readonly NormalizedService[] },
): Promise<ScannedBinds> {
  const { local, uploads, volumes } = binds;
  const hasSeed = (name: string, { source }: Mount): boolean =>
    deployed
      .find(({ spec }) => spec.name === name)
      ?.spec.task.container.mounts.some(
        (mount) => mount.source === source && mount.volumeSeed !== undefined && mount.volumeSingleCopy !== true,
      ) === true;
  const sources = services
    .map(({ spec }) => normalizeServiceSpec(spec))
    .flatMap((spec) =>
      spec.task.container.mounts.filter(
        (mount) => hasPlainStorage(mount) && !isSingleCopy(spec, mount) && !hasSeed(spec.name, mount),
      ),
    )
    .flatMap(({ source }) => volumes.get(source) ?? [])
    .filter((source) => !uploads.has(source) && local.inspect(source.path).kind === "directory");
  return { ...binds, uploads: new Map([...uploads, ...(await packAll([...new Set(sources)], { ...scope, local }))]) };
}
