// Uploads the files and directories that a project binds, and completes their mounts.

import { type Mount, Mount_Type, type MountedImage } from "../../../../proto/gen/specs.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import {
  type NormalizedService,
  normalizeServiceSpec,
  type NormalizedServiceSpec,
} from "../../../../proto/model/objects.ts";
import { DIRECTORY_LABEL, seesChange } from "../../../../proto/model/volume/directory.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import type { ScannedBinds } from "./binds.ts";
import { storeFiles } from "./store-files.ts";
import { boundFileMount } from "./bound-files.ts";
import { isBoundFile } from "../../../../proto/model/volume/bound-file.ts";
import type { FilesStored, Replacement } from "./types.ts";

interface StoreRequest {
  readonly stack: StackSpec;
  readonly binds: ScannedBinds | undefined;
  readonly deployed: readonly NormalizedService[];
  readonly plan: boolean;
}

export async function withStoredBinds(
  client: OperationClient,
  { binds, deployed, plan, stack }: StoreRequest,
  onProgress: OnProgress<FilesStored>,
): Promise<StackSpec> {
  if (binds === undefined) return stack;
  const mounts = deployed.flatMap(({ spec }) => spec.task.container.mounts);
  const images = mounts
    .filter((each) => each.filesChange === undefined || isBoundFile(each))
    .map((each) => each.image ?? each.volumeSeed);
  const uploads = [...binds.uploads].map(async ([source, packed]) => {
    const { path } = source;
    // A seed with edits also has a list, so equal files do not make it the same.
    const current = images.find((image) => image?.files?.path === path && image.files.content === packed.content);
    const reused = packed.hasList ? undefined : current;
    const { image } = await storeFiles(client, { stack: stack.name, path, packed, current: reused, plan }, onProgress);
    return [source, image] as const;
  });
  const stored = new Map<unknown, MountedImage>(await Promise.all(uploads));
  const completed = (mount: Mount, spec: NormalizedServiceSpec): Mount => {
    const image = stored.get(binds.files.get(mount.source));
    if (image?.files !== undefined) return { ...mount, source: image.files.path, image };
    const volume = mount.type === Mount_Type.VOLUME ? binds.volumes.get(mount.source) : undefined;
    if (volume === undefined) return mount;
    const { kept, seed } = binds.changes.get(mount.source) ?? {};
    const subpaths = seed?.replaced.map((path) => path.slice(volume.path.length + 1)) ?? [];
    const replaces = subpaths.length > 0;
    const replaced = replaces && !volume.isFile ? { subpaths } : undefined;
    const change = seed && { atMs: binds.changeAtMs, untouched: seed.untouched, replaces, replaced };
    const isSeen = change === undefined || seesChange(mount, change);
    const changed = { ...mount, filesChange: isSeen ? change : undefined, keptPaths: kept && { subpaths: kept } };
    if (volume.isFile)
      return boundFileMount(changed, {
        spec,
        path: volume.path,
        seed: stored.get(volume),
        deployed: mounts.filter(({ source }) => source === mount.source),
        copies: binds.fileCopies.filter((copy) => copy.volume === mount.source),
      });
    return {
      ...changed,
      volumeLabels: { ...mount.volumeLabels, [DIRECTORY_LABEL]: volume.path },
      volumeSeed: isSeen ? stored.get(volume) : undefined,
      volumeCreateSubpath: binds.local.inspect(`${volume.path}/${mount.volumeSubpath}`).kind !== "file",
    };
  };
  // Files that could not be scanned are an obstacle already.
  const isScanned = ({ source }: Mount): boolean => !binds.files.has(source) || stored.has(binds.files.get(source));
  const services = stack.services.map((service) => {
    const spec = normalizeServiceSpec(service.spec);
    return {
      ...service,
      spec: withMounts(
        spec,
        spec.task.container.mounts.filter(isScanned).map((mount) => completed(mount, spec)),
      ),
    };
  });
  return { ...stack, services };
}

/** What the stack's deploy deletes. */
export function replacementsIn({ services }: StackSpec, binds: ScannedBinds | undefined): readonly Replacement[] {
  return [...(binds?.changes ?? [])].flatMap(([volume, { seed }]) => {
    if (seed === undefined || seed.replaced.length === 0) return [];
    const isChanged = ({ filesChange, source }: Mount): boolean => source === volume && filesChange !== undefined;
    const users = services.filter(({ spec }) => spec?.task?.container?.mounts.some(isChanged) === true);
    return { volume, paths: seed.replaced, services: users.map(({ spec }) => spec?.name ?? "") };
  });
}
