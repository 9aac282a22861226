// Tags that a manager holds in place of the manager that assigned them. They never replace its own. Pure.

import type { Inheritance } from "../../../proto/gen/streams.ts";
import type { Images } from "./image-index.ts";
import { COPY } from "./image-metadata.ts";
import { findImage, parseNewTag, requireImage, withTags, withoutTag } from "./naming.ts";

export interface InheritedName extends Inheritance {
  readonly name: string;
  /** The image to tag. */
  readonly ref: string;
}

export function withInheritance(images: Images, { isWithdrawn, name, ref, stacks }: InheritedName): Images {
  const tag = parseNewTag(name);
  const holder = findImage(images, tag)?.image;
  if (holder !== undefined && holder.inheritedTags?.includes(tag) !== true) return images;
  if (!isWithdrawn)
    return withTags(images, requireImage(images, ref).image, [tag], {
      from: "inherited",
      mark: COPY,
      tagStacks: { [tag]: stacks },
    });
  return withoutTag(images, tag);
}
