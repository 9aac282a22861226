// Derives a deployer's rights to registries and tags from their grants and the cluster's state.

import type { TrustsRegistryRequest } from "../../../../proto/gen/blobs.ts";
import type { RegistryLogin } from "../../../../proto/gen/specs.ts";
import { UserRole } from "../../../../proto/gen/users.ts";
import { imagesOf, repositoriesOf } from "../../../../proto/model/image/mounted-images.ts";
import {
  type ImageReference,
  familiarReference,
  familiarRepository,
  tagOfImage,
  parseImageReference,
  registryOfImage,
} from "../../../../proto/model/image/reference.ts";
import {
  credentialsForPull,
  isClusterCredential,
  isSameCredential,
  newestFirst,
} from "../../../../proto/model/image/registry-credentials.ts";
import { pinnedImageOf } from "../../../../proto/model/image/service-image.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { specsOf } from "../../../../proto/model/service/working-spec.ts";
import { isGranted } from "../../../../proto/model/users/grants.ts";
import { type ImageRights, type RegistryRights, imageGrant } from "../../../../proto/model/users/images.ts";
import { ownsStack } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { ownServices } from "./deployed.ts";
import { claimTag } from "./names.ts";

/** Registries lock an account after repeated failures. */
const OWN_LOGINS_MAX = 3;

export function imageRightsOf(store: Pick<Store, "view">, user: NormalizedUser): ImageRights {
  return {
    user,
    registry: (reference) => registryRights(store.view(), user, reference),
    mayReach: (registry) =>
      isGranted(user, { kind: "login", value: registry }) ||
      user.spec.allow.some((text) => ["image", "build"].some((kind) => text.startsWith(`${kind}=${registry}/`))),
    pinnedAs: (tag) =>
      ownServices(store.view(), user)
        .filter(({ pendingDelete, spec }) => !pendingDelete && tagOfImage(spec.task.container.image) === tag)
        .sort((a, b) => b.meta.updatedAtMs - a.meta.updatedAtMs || b.meta.version - a.meta.version)
        .map(pinnedImageOf)
        .filter(({ digest }) => digest !== ""),
    claim: (tag, current) => claimTag(store.view(), user, { tag, current }),
  };
}

/** Whether an admin has chosen the registry: for a service that no deployer controls, or with a grant. */
export function trustsRegistry(view: ReadTx, { ifUnused, registry }: TrustsRegistryRequest): boolean {
  const deployers = view.users.all().filter(({ spec }) => spec.role === UserRole.DEPLOYER);
  if (deployers.length === 0) return true;
  const uses = view.services
    .all()
    .flatMap(specsOf)
    .flatMap(({ labels, task }) =>
      imagesOf(task.container)
        .filter(({ image }) => registryOfImage(image)?.toLowerCase() === registry.toLowerCase())
        .map(({ image }) => {
          const owners = deployers.filter((user) => ownsStack(user, labels[STACK_LABEL]));
          return (
            owners.length === 0 ||
            owners.some((user) => registryRights(view, user, parseImageReference(image)).isTrusted)
          );
        }),
    );
  return uses.length === 0 ? ifUnused : uses.includes(true);
}

function registryRights(view: ReadTx, user: NormalizedUser, reference: ImageReference): RegistryRights {
  const { domain: registry } = reference;
  const image = familiarReference(reference);
  const hasImage = isGranted(user, imageGrant(image));
  const hasLogin = isGranted(user, { kind: "login", value: registry.toLowerCase() });
  const stored = view.registryCredentials.byRegistry(registry.toLowerCase());
  // A service's credentials serve only its own repositories. Inherited ones were an admin's, so they need the grant.
  const repository = familiarRepository(reference);
  const services = ownServices(view, user).filter((service) =>
    specsOf(service).some(({ task }) => repositoriesOf(task.container).includes(repository)),
  );
  const ids = new Set(services.map(({ id }) => id));
  const own = newestFirst(stored.filter(({ inherited, serviceId }) => ids.has(serviceId) && (hasImage || !inherited)));
  // The login grant covers the cluster's own credentials, but not those that other services were deployed with.
  const shared = hasImage ? stored : stored.filter((each) => hasLogin && isClusterCredential(each));
  return {
    isTrusted: hasImage || hasLogin || isGranted(user, imageGrant(image, "build")),
    usesHostLogins: hasImage || hasLogin,
    logins: distinct([
      ...distinct(own.map(({ spec }) => ({ ...spec, registry }))).slice(0, OWN_LOGINS_MAX),
      ...credentialsForPull(shared, { registry }),
    ]),
  };
}

function distinct(logins: readonly RegistryLogin[]): readonly RegistryLogin[] {
  return logins.filter((login, at) => logins.findIndex((other) => isSameCredential(login, other)) === at);
}
