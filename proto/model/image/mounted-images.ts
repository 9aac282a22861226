// The images of a service's image mounts. Like the service's own image, each is a name and the digest it resolved to.

import type { PinnedImage, ResolveImageResponse } from "../../gen/local.ts";
import { type ContainerSpec, type Mount, Mount_Type, type MountedImage, type ProjectFiles } from "../../gen/specs.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../objects.ts";
import { familiarRepository, referenceOfImage, registryOfImage } from "./reference.ts";
import { FILES_REPOSITORY } from "./project-files.ts";

export type ServiceImage = Pick<ContainerSpec, "image" | "imageDigest" | "localImage" | "pinsLater"> & {
  readonly files?: ProjectFiles;
};

export function mountedImageOf({ image, source }: Pick<Mount, "image" | "source">): ServiceImage {
  const pin = { imageDigest: image?.digest, localImage: image?.local };
  if (image?.files === undefined) return { ...pin, image: source };
  return { ...pin, image: `${FILES_REPOSITORY}@${image.digest}`, files: image.files };
}

export function seedImageOf(seed: MountedImage): ServiceImage {
  return mountedImageOf({ source: "", image: seed });
}

/** The container's own image, then the mounted ones and the seeds of its volumes. */
export function imagesOf(container: ContainerSpec): readonly ServiceImage[] {
  const mounted = container.mounts.filter(({ type }) => type === Mount_Type.IMAGE).map(mountedImageOf);
  return [container, ...mounted, ...container.mounts.flatMap(({ volumeSeed }) => volumeSeed ?? []).map(seedImageOf)];
}

export function registriesOf(container: ContainerSpec): ReadonlySet<string> {
  return new Set(imagesOf(container).flatMap(({ files, image }) => (files ? [] : (registryOfImage(image) ?? []))));
}

/** In their short form, such as "web". */
export function repositoriesOf(container: ContainerSpec): readonly string[] {
  return imagesOf(container)
    .flatMap(({ image }) => referenceOfImage(image) ?? [])
    .map((reference) => familiarRepository(reference));
}

/** How `before` mounts the same image name, preferably on the same target. */
export function earlierImageMount(mount: Mount, before: NormalizedServiceSpec | undefined): Mount | undefined {
  const same = before?.task.container.mounts.filter(
    ({ source, type }) => type === mount.type && source === mount.source,
  );
  return same?.find(({ target }) => target === mount.target) ?? same?.[0];
}

/** Resolves an image name. `current` is what the service mounts under that name now. Undefined leaves it as it is. */
export type MountLookup = (query: {
  readonly reference: string;
  readonly current: PinnedImage | undefined;
}) => Promise<Pick<ResolveImageResponse, "digest" | "local"> | undefined>;

/** Looks up the image mounts that have no digest. */
export async function withPinnedMounts(
  spec: NormalizedServiceSpec,
  { before, lookUp }: { readonly before: NormalizedService | undefined; readonly lookUp: MountLookup },
): Promise<NormalizedServiceSpec> {
  const mounts: Mount[] = [];
  for (const mount of spec.task.container.mounts) {
    const { image, source: reference } = mount;
    const { digest, local } = earlierImageMount(mount, before?.spec)?.image ?? {};
    const current =
      digest === undefined
        ? undefined
        : { image: reference, digest, local, platforms: [], serviceId: before?.id ?? "" };
    const found = image?.digest === "" ? await lookUp({ reference, current }) : undefined;
    mounts.push(image && found ? { ...mount, image: { ...image, digest: found.digest, local: found.local } } : mount);
  }
  return withMounts(spec, mounts);
}

export function withMounts(spec: NormalizedServiceSpec, mounts: readonly Mount[]): NormalizedServiceSpec {
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, mounts } } };
}
