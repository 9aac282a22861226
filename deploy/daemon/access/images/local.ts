// The node's image RPCs as a deployer may use them: they see and change only the tags that they are entitled to.

import { type ImageHandlers, type RestrictedImages, Transfers, parseNewTag } from "../../../../agent/index.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { type Image, LocalService } from "../../../../proto/gen/local.ts";
import { tagOfImage } from "../../../../proto/model/image/reference.ts";
import { requireGrant } from "../../../../proto/model/users/grants.ts";
import { imageDenied, imageGrant, isOwnTag } from "../../../../proto/model/users/images.ts";
import { unrestrictedCall } from "../../../../proto/model/users/calls.ts";
import { denied, requireStack } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import { intercept } from "../../../../proto/rpc/intercept.ts";
import type { Handlers } from "../../../../proto/rpc/methods.ts";
import { onEachRequest } from "../../../../proto/rpc/each-request.ts";
import { withImageEvents } from "../../images/image-events.ts";
import type { GateDeps } from "../deps.ts";

type Deps = Pick<GateDeps, "components" | "local" | "manager">;

export function restrictedImages({ components, manager }: Deps, user: NormalizedUser): RestrictedImages {
  return components.restrictImages(manager().lookupState().rightsOf(user));
}

export function restrictLocalImages(deps: Deps, user: NormalizedUser): Handlers<LocalService> {
  const others = intercept(LocalService, () => {
    throw unrestrictedCall(user);
  });
  const images = restrictedImages(deps, user);
  return {
    ...others,
    ...withImageEvents({ ...others, ...reads(deps, images), ...writes(deps, images) }, deps.components.engine.events),
    storeFiles: (requests, context) => {
      const checked = onEachRequest(requests, ({ part }) => {
        if (part?.$case === "header") requireStack(user, part.value.files?.stack);
      });
      return deps.local.storeFiles(checked, context);
    },
    // This one publishes its own events.
    removeImage: async (request, context) => {
      const tag = tagOfImage(request.ref);
      const owned = tag === undefined ? undefined : deps.components.images.ownership(tag)?.tags[0];
      if (owned === undefined || !isOwnTag(user, owned) || request.force)
        throw denied(user, `may remove only the tags that were built for their stacks, by name and without --force`);
      return deps.local.removeImage({ ref: owned.tag, force: false }, context);
    },
  };
}

function usableId(images: RestrictedImages, ref: string): string {
  const id = images.usableId(ref);
  if (id === undefined) throw imageDenied(images.rights.user, ref);
  return id;
}

function reads(
  { components }: Deps,
  images: RestrictedImages,
): Pick<ImageHandlers, "checkLogin" | "inspectImage" | "listImages" | "resolveImage"> {
  const shown = (image: Image): Image => {
    const tags = image.tags.filter((tag) => images.usableId(tag) !== undefined);
    const repositories = new Set(tags.map((tag) => imageGrant(tag).value));
    return { ...image, tags, repoDigests: image.repoDigests.filter((ref) => repositories.has(imageGrant(ref).value)) };
  };
  return {
    resolveImage: (request, { signal }) => images.lookupOf(request.reference).resolve(request, signal),
    inspectImage: async ({ ref }) => ({ image: shown(await components.images.inspect(usableId(images, ref))) }),
    listImages: async () => ({
      images: (await components.images.list()).map(shown).filter(({ tags }) => tags.length > 0),
    }),
    checkLogin: ({ login }, { signal }) => {
      if (login === undefined) throw invalid("no credentials to check");
      return images.registries.logIn(login, signal);
    },
  };
}

function writes({ components }: Deps, images: RestrictedImages): Pick<ImageHandlers, "pushImage" | "tagImage"> {
  const { user } = images.rights;
  return {
    tagImage: async ({ ref, target }) => {
      const tag = parseNewTag(target);
      await components.images.tag(usableId(images, ref), tag, images.claim([tag]));
      return {};
    },
    async *pushImage(request, { signal }) {
      const { allTags, reference } = request;
      requireGrant(user, `push ${reference}`, imageGrant(reference, "build"));
      if (allTags) throw denied(user, "may not push all tags of a repository: push each tag");
      const found = components.images.ownership(parseNewTag(reference));
      // A push changes how the tag resolves from then on.
      if (found === undefined || !found.tags.some((tag) => isOwnTag(user, tag)))
        throw denied(user, `may push only the tags that were built for their stacks: build or tag ${reference} first`);
      const transfers = new Transfers({ images: components.images, registries: images.registries });
      yield* transfers.push({ ...request, imageId: found.id }, signal);
    },
  };
}
