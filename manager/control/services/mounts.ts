// Decides the parts of an incoming spec's mounts that depend on the service's current spec, and that clients may not
// know: which binds of Docker's paths are mapped, and the digests of mounted images.

import type { Mount } from "../../../proto/gen/specs.ts";
import { DOCKER_PATHS } from "../../../proto/model/features.ts";
import { earlierImageMount, withMounts } from "../../../proto/model/image/mounted-images.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { withMappedBinds } from "../../../proto/model/volume/docker-paths.ts";
import type { Store } from "../../store/store.ts";

export function withEffectiveMounts(
  requested: NormalizedServiceSpec,
  { before, store }: { readonly before: NormalizedServiceSpec | undefined; readonly store: Pick<Store, "supports"> },
): NormalizedServiceSpec {
  const { container } = requested.task;
  const mounts = store.supports(DOCKER_PATHS)
    ? withMappedBinds(container, before?.task.container)
    : container.mounts.map((mount) => ({ ...mount, bindMapped: false }));
  return withMounts(
    requested,
    mounts.map((mount) => withEarlierDigest(mount, before)),
  );
}

/** Pushing the image, or deploying from another manager, must not replace tasks that mount the same digest. */
function withEarlierDigest(mount: Mount, before: NormalizedServiceSpec | undefined): Mount {
  const { image } = mount;
  const earlier = earlierImageMount(mount, before)?.image;
  if (image === undefined || earlier === undefined || !["", earlier.digest].includes(image.digest)) return mount;
  return { ...mount, image: { ...earlier, subpath: image.subpath } };
}
