// Checks the images of a deployer's spec inside the store transaction. Every digest in a request has been verified
// before (admit.ts), so this only rejects a name that each node would resolve for itself.

import { type ServiceImage, imagesOf } from "../../../../proto/model/image/mounted-images.ts";
import { imageDigestOf } from "../../../../proto/model/image/service-image.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { requireGrant } from "../../../../proto/model/users/grants.ts";
import { imageGrant } from "../../../../proto/model/users/images.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isDeployed } from "./deployed.ts";

/** Throws PermissionDenied. Any of the user's stacks counts, because they can read the images of all of them. */
export function checkImages(view: ReadTx, user: NormalizedUser, spec: NormalizedServiceSpec): void {
  const isUnverified = (image: ServiceImage): boolean =>
    imageDigestOf(image) === undefined && !isDeployed(view, user, image);
  for (const { image } of imagesOf(spec.task.container).filter(isUnverified))
    requireGrant(user, `run image ${image} with no digest`, imageGrant(image));
}
