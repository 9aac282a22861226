// Uploads the files and directories that a project binds, and completes their mounts.

import type { FilesStored } from "./types.ts";
import { type Mount, Mount_Type, type MountedImage } from "../../../../proto/gen/specs.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import {
  type NormalizedService,
  normalizeServiceSpec,
  type NormalizedServiceSpec,
} from "../../../../proto/model/objects.ts";
import { DIRECTORY_LABEL } from "../../../../proto/model/volume/directory.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import type { ScannedBinds } from "./binds.ts";
import { storeFiles } from "./store-files.ts";
import { boundFileMount } from "./bound-files.ts";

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
  const images = mounts.map((each) => each.image ?? each.volumeSeed);
  const uploads = [...binds.scans].map(async ([source, scanned]) => {
    const { path } = source;
    const current = images.find((image) => image?.files?.path === path && image.files.content === scanned.content);
    const { image } = await storeFiles(client, { stack: stack.name, path, scanned, current, plan }, onProgress);
    const replacedAtMs = binds.replaced.some((name) => binds.volumes.get(name) === source)
      ? Math.floor(client.now())
      : undefined;
    return [source, { ...image, files: image.files && { ...image.files, replacedAtMs } }] as const;
  });
  const stored = new Map<unknown, MountedImage>(await Promise.all(uploads));
  const completed = (mount: Mount, spec: NormalizedServiceSpec): Mount => {
    const image = stored.get(binds.files.get(mount.source));
    if (image?.files !== undefined) return { ...mount, source: image.files.path, image };
    const volume = mount.type === Mount_Type.VOLUME ? binds.volumes.get(mount.source) : undefined;
    if (volume === undefined) return mount;
    if (volume.isFile)
      return boundFileMount(mount, {
        spec,
        path: volume.path,
        seed: stored.get(volume),
        deployed: mounts.filter(({ source }) => source === mount.source),
        copies: binds.fileCopies.filter((copy) => copy.volume === mount.source),
      });
    return {
      ...mount,
      volumeLabels: { ...mount.volumeLabels, [DIRECTORY_LABEL]: volume.path },
      volumeSeed: stored.get(volume),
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
