// The cluster state that a manager's daemon uses to resolve an image name: images that services pin, and registry
// credentials.

import type { PinnedImage } from "../../../../proto/gen/local.ts";
import type { RegistryLogin } from "../../../../proto/gen/specs.ts";
import { tagOfImage } from "../../../../proto/model/image/reference.ts";
import { credentialsForPull } from "../../../../proto/model/image/registry-credentials.ts";
import { pinnedImageOf } from "../../../../proto/model/image/service-image.ts";
import type { ImageRights } from "../../../../proto/model/users/images.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import type { Store } from "../../../persistence/store/store.ts";
import { imageRightsOf } from "./rights.ts";

export interface ImageLookupState {
  /** Returns the images that services pin under a tag ("web:latest"), most recently updated service first. */
  pinnedAs(tag: string): readonly PinnedImage[];
  /** Returns credentials, best first. `serviceId` is empty for a new service. */
  loginsFor(registry: string, serviceId: string): readonly RegistryLogin[];
  rightsOf(deployer: NormalizedUser): ImageRights;
}

export function imageLookupState(store: Pick<Store, "view">): ImageLookupState {
  const view = store.view();
  return {
    rightsOf: (deployer) => imageRightsOf(store, deployer),
    pinnedAs: (tag) =>
      [...view.services.all()]
        .filter(({ pendingDelete, spec }) => !pendingDelete && tagOfImage(spec.task.container.image) === tag)
        .sort((a, b) => b.meta.updatedAtMs - a.meta.updatedAtMs || b.meta.version - a.meta.version)
        .map(pinnedImageOf)
        .filter(({ digest }) => digest !== ""),
    loginsFor: (registry, serviceId) =>
      credentialsForPull(view.registryCredentials.byRegistry(registry.toLowerCase()), { registry, serviceId }),
  };
}
