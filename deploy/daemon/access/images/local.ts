// The node's image RPCs as a deployer may use them: they see and change only the tags that they are entitled to.

import {
  type ImageHandlers,
  type RestrictedImages,
  Transfers,
  newestFirst,
  parseNewTag,
  type HeldTag,
} from "../../../../agent/index.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { Image, LocalService } from "../../../../proto/gen/local.ts";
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
import { removeOwnImage } from "./remove.ts";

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
    removeImage: (request, context) => removeOwnImage(deps, images, request, context),
  };
}

async function usableId(images: RestrictedImages, ref: string, signal: AbortSignal): Promise<string> {
  const id = await images.tags.usableId(ref, signal);
  if (id === undefined) throw imageDenied(images.rights.user, ref);
  return id;
}

function reads(
  { components, local }: Deps,
  images: RestrictedImages,
): Pick<ImageHandlers, "checkLogin" | "imageHistory" | "inspectImage" | "listImages" | "resolveImage"> {
  const shown = (image: Image, current: ReadonlyMap<string, HeldTag>): Image => {
    const assigned = [...current.values()].flatMap(({ tag }) => (isTagOf(tag, image) ? tag.tag : []));
    const pulled = image.tags.filter((tag) => !current.has(tag) && images.tags.localId(tag) !== undefined);
    const tags = [...assigned, ...pulled].sort();
    const repositories = new Set(
      tags.flatMap((tag) => (current.get(tag)?.tag.isLocal === true ? [] : imageGrant(tag).value)),
    );
    return { ...image, tags, repoDigests: image.repoDigests.filter((ref) => repositories.has(imageGrant(ref).value)) };
  };
  return {
    resolveImage: (request, { signal }) => images.lookupOf(request.reference).resolve(request, signal),
    inspectImage: async ({ ref }, { signal }) => {
      const image = await components.images.inspect(await usableId(images, ref, signal));
      return { image: shown(image, await images.tags.current(signal)) };
    },
    imageHistory: async ({ ref }, context) =>
      local.imageHistory({ ref: await usableId(images, ref, context.signal) }, context),
    listImages: async (_request, { signal }) => {
      const current = await images.tags.current(signal);
      const all = [...(await components.images.list())];
      for (const { tag } of current.values()) if (!all.some((image) => isTagOf(tag, image))) all.push(summaryOf(tag));
      const visible = all
        .map((image) => shown(image, current))
        .filter(({ id, tags }) => tags.length > 0 || images.tags.localId(id) !== undefined);
      return { images: visible.sort(newestFirst) };
    },
    checkLogin: ({ login }, { signal }) => {
      if (login === undefined) throw invalid("no credentials to check");
      return images.registries.logIn(login, signal);
    },
  };
}

/** An image that is only on another manager. */
function summaryOf({ architecture, createdAtMs, digest, imageId = digest, os, sizeBytes = 0 }: HeldTag["tag"]): Image {
  return Image.create({ id: imageId, architecture, createdAtMs, digest, os, sizeBytes });
}

function isTagOf({ digest, imageId }: HeldTag["tag"], image: Image): boolean {
  return imageId === undefined ? digest === image.digest : imageId === image.id;
}

function writes({ components }: Deps, images: RestrictedImages): Pick<ImageHandlers, "pushImage" | "tagImage"> {
  const { user } = images.rights;
  return {
    tagImage: async ({ ref, target }, { signal }) => {
      const tag = parseNewTag(target);
      await components.images.tag(
        await usableId(images, ref, signal),
        tag,
        await images.claimEverywhere([tag], signal),
      );
      return {};
    },
    async *pushImage(request, { signal }) {
      const { allTags, reference } = request;
      requireGrant(user, `push ${reference}`, imageGrant(reference, "build"));
      if (allTags) throw denied(user, "may not push all tags of a repository: push each tag");
      const name = parseNewTag(reference);
      const latest = (await images.tags.current(signal)).get(name);
      if (latest?.nodeId !== undefined && isOwnTag(user, latest.tag))
        await components.images.tag(await usableId(images, name, signal), name, images.claim([name]));
      const found = components.images.ownership(name);
      // A push changes how the tag resolves from then on.
      if (found === undefined || !found.tags.some((tag) => isOwnTag(user, tag)))
        throw denied(user, `may push only the tags that were built for their stacks: build or tag ${reference} first`);
      const transfers = new Transfers({ images: components.images, registries: images.registries });
      yield* transfers.push({ ...request, imageId: found.id }, signal);
    },
  };
}
