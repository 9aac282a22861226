// Finds the images that are in no registry, and on no node but the failed ones.

import type { ContainerSpec } from "../../../proto/gen/specs.ts";
import { Impact, Impact_Outcome } from "../../../proto/gen/whatif.ts";
import { type ServiceImage, imagesOf } from "../../../proto/model/image/mounted-images.ts";
import { imageDigestOf, shortImageName } from "../../../proto/model/image/service-image.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { scheduleOf } from "../../../proto/model/service/mode.ts";
import type { ImageLocations } from "../../mechanisms/dispatcher/images/locations.ts";
import { type Outage, runningTasks } from "./outage.ts";

export type Images = Pick<ImageLocations, "mayBeOnlyLocal" | "nodesStoring">;

export function hasImages(images: Images, container: ContainerSpec, failedIds: readonly string[]): boolean {
  return !imagesOf(container).some((image) => isLost(images, image, failedIds));
}

function isLost(images: Images, image: ServiceImage, failedIds: readonly string[]): boolean {
  if (!images.mayBeOnlyLocal(image)) return false;
  const holders = images.nodesStoring(imageDigestOf(image) ?? "");
  return holders.length > 0 && holders.every((node) => isDown(node) || failedIds.includes(node.id));
}

export function imageImpacts(
  { before, failedIds }: Outage,
  { id, spec }: NormalizedService,
  images: Images,
): readonly Impact[] {
  const lost = imagesOf(spec.task.container).filter(
    (image) => isLost(images, image, failedIds) && !isLost(images, image, []),
  );
  return lost.map((image) => {
    const isNeeded = runningTasks(before, id).length > 0 || scheduleOf(spec) !== undefined;
    return Impact.create({
      kind: "image",
      objectId: id,
      name: image.files === undefined ? shortImageName(image) : "project files",
      outcome: isNeeded ? Impact_Outcome.LOST : Impact_Outcome.DEGRADED,
      detail: `no other node and no registry has a copy for ${spec.name}`,
      remedy: image.files === undefined ? "push it to a registry" : "add a manager, because each one has a copy",
    });
  });
}
