// Publishes events for image operations, whether they come from the CLI or the Docker API.

import type { EventBus, ImageHandlers } from "../../../agent/index.ts";
import type { ImageProgress } from "../../../proto/gen/local.ts";
import { familiarReference, familiarRepository, parseImageReference } from "../../../proto/model/image/reference.ts";

export function withImageEvents(images: ImageHandlers, events: EventBus): ImageHandlers {
  const publish = (action: string, { id, name = id }: { readonly id: string; readonly name?: string }): void =>
    events.publish({ type: "image", action, id, attributes: { name } });

  async function* arriving(action: string, steps: AsyncIterable<ImageProgress>): AsyncGenerator<ImageProgress> {
    let lastId = "";
    for await (const step of steps) {
      if (step.imageId !== "" && step.imageId !== lastId) publish(action, { id: step.imageId });
      lastId = step.imageId;
      yield step;
    }
  }

  return {
    ...images,
    loadImage: (upload, context) => arriving("load", images.loadImage(upload, context)),
    importImage: (upload, context) => arriving("import", images.importImage(upload, context)),
    async *pullImage(request, context) {
      yield* images.pullImage(request, context);
      publish("pull", transferred(request));
    },
    async *pushImage(request, context) {
      yield* images.pushImage(request, context);
      publish("push", transferred(request));
    },
    async *saveImages(request, context) {
      yield* images.saveImages(request, context);
      for (const id of request.refs) publish("save", { id });
    },
    async tagImage(request, context) {
      const { image } = await images.inspectImage(request, context);
      const tagged = await images.tagImage(request, context);
      publish("tag", { id: image?.id ?? request.ref, name: familiarReference(parseImageReference(request.target)) });
      return tagged;
    },
    async removeImage(request, context) {
      const id = (await images.inspectImage(request, context)).image?.id ?? request.ref;
      const removed = await images.removeImage(request, context);
      for (const name of removed.untagged) publish("untag", { id, name });
      if (removed.deleted.includes(id)) publish("delete", { id });
      return removed;
    },
    async pruneImages(request, context) {
      const before = (await images.listImages({}, context)).images;
      const pruned = await images.pruneImages(request, context);
      const removed = new Set([...pruned.deleted, ...pruned.untagged]);
      for (const { id, tags } of before)
        if (removed.has(id)) publish("delete", { id });
        else for (const name of tags.filter((tag) => removed.has(tag))) publish("untag", { id, name });
      events.publish({
        type: "image",
        action: "prune",
        id: "",
        attributes: { reclaimed: String(pruned.reclaimedBytes) },
      });
      return pruned;
    },
  };
}

function transferred(request: { readonly reference: string; readonly allTags: boolean }): {
  readonly id: string;
  readonly name: string;
} {
  const reference = parseImageReference(request.reference);
  const name = familiarRepository(reference);
  return { id: request.allTags ? name : familiarReference(reference), name };
}
