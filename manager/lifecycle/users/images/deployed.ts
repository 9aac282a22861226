// The services of a deployer's stacks, and the images that they have been given, by the deployer or by an admin.

import { type ServiceImage, imagesOf } from "../../../../proto/model/image/mounted-images.ts";
import { tagOfImage, repositoryOfImage } from "../../../../proto/model/image/reference.ts";
import { imageDigestOf } from "../../../../proto/model/image/service-image.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { specsOf } from "../../../../proto/model/service/working-spec.ts";
import { isGranted } from "../../../../proto/model/users/grants.ts";
import { ownsStack } from "../../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import { deployedServices } from "../../../persistence/store/lookups.ts";
import { revisionsIn } from "../../../persistence/store/revisions.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { trashedSpecs } from "../../../persistence/store/trashed-objects.ts";

export function ownServices(view: ReadTx, user: NormalizedUser): readonly NormalizedService[] {
  return view.services.all().filter(({ spec }) => ownsStack(user, spec.labels[STACK_LABEL]));
}

/** The tag in an image's name, "web:1". A name with only a digest counts as "latest", and an ID stands for itself. */
export function nameOf(image: string): string {
  return tagOfImage(image.split("@", 1).join("")) ?? image;
}

/** Whether one of the user's services runs this image, or can get it back by a rollback or from the trash. */
export function isDeployed(view: ReadTx, user: NormalizedUser, wanted: ServiceImage): boolean {
  const services = ownServices(view, user);
  const releases = view.stackVersions.all().filter(({ stack }) => ownsStack(user, stack));
  const revisions = [
    ...services.flatMap(({ id }) => view.revisions.byService(id)),
    ...releases.flatMap((release) => [...revisionsIn(view, release).values()]),
  ];
  const trashed = trashedSpecs(view.trashedObjects.all().filter(({ stack }) => ownsStack(user, stack)));
  const specs = [...services.flatMap((service) => specsOf(service)), ...revisions.map(({ spec }) => spec), ...trashed];
  return specs.some(({ task }) => imagesOf(task.container).some((each) => isSame([each, wanted])));
}

/** Whether a stack that the grant images-from names runs this digest now. The files that it mounts do not count. */
export function isPromotable(view: ReadTx, user: NormalizedUser, wanted: ServiceImage): boolean {
  if (imageDigestOf(wanted) === undefined) return false;
  return deployedServices(view).some(({ spec: { labels, task } }) => {
    const value = labels[STACK_LABEL];
    return value !== undefined && isGranted(user, { kind: "images-from", value }) && isSame([task.container, wanted]);
  });
}

function isSame([a, b]: readonly [ServiceImage, ServiceImage]): boolean {
  return imageDigestOf(a) === imageDigestOf(b) && nameOf(a.image) === nameOf(b.image);
}

/** The digest that the user's services last got from this image's repository. */
export function deployedDigest(view: ReadTx, user: NormalizedUser, image: string): string | undefined {
  const latest = ownServices(view, user)
    .toSorted((a, b) => b.meta.version - a.meta.version)
    .flatMap(({ spec }) => imagesOf(spec.task.container))
    // Project files are skipped, because nothing has verified their digest.
    .find((each) => each.files === undefined && repositoryOfImage(each.image) === repositoryOfImage(image));
  return latest && imageDigestOf(latest);
}
