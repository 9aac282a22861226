// The messages that an image lookup shows to the user. `failure` explains why the registry returned no digest and is
// printed first.

import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { PinnedImage } from "../../../proto/gen/local.ts";
import { demoHint } from "../../../proto/model/image/no-such-image.ts";

const UNCHECKED = "add --no-resolve-image (for a stack, --resolve-image never) to let each node use what it finds";

/** It begins with Docker's text. */
export function notFound(name: string, failure: string): WarningText {
  const hint = demoHint(name);
  return asWarning(
    "image-not-found",
    `${failure}${hint === undefined ? "" : `\n${hint}`}
image ${name} could not be accessed on a registry to record
its digest. The service will keep the image that a node pulls first.`,
  );
}

export function keptDigestWarning({ digest, image }: PinnedImage, failure: string): WarningText {
  return asWarning(
    "image-not-updated",
    `${failure}
image ${image} was not updated: its tag could not be looked up, so the service keeps ${digest || "its tasks"}.`,
  );
}

export function mayBeOlder(name: string, digest: string): string {
  return `image ${name} could not be looked up, and the cluster's copy may be older than the registry's. Try again when the registry answers, specify ${name}@${digest} to use the copy, or ${UNCHECKED}`;
}

export function notLookedUp(name: string): string {
  return `image ${name} could not be looked up, so nodes could run different versions of it. Try again when the registry answers, log in with "tsswarm login --cluster" if it needs credentials, or ${UNCHECKED}`;
}

export function differsOnNodes(name: string, hostnames: readonly string[]): string {
  return `${hostnames.join(" and ")} have different images named ${name}. Build or load the right one on this node, or ${UNCHECKED}`;
}

export function loadedOnWorkers(name: string): WarningText {
  return asWarning(
    "image-source",
    `image ${name} was built, loaded or tagged on workers, and only they can run it. To run it on any node, load it on a manager.`,
  );
}

export function localElsewhere({ digest, image, local }: PinnedImage): WarningText {
  return asWarning(
    "image-source",
    `image ${image} was built, loaded or tagged on ${local?.node ?? ""}: using that image (${digest}).
To use a registry's image of that name, run "tsswarm pull ${image}" on this node first.`,
  );
}

export function followsRebuild(name: string, digest: string): WarningText {
  return asWarning("image-source", `image ${name} has changed on this node: updating the service to ${digest}.`);
}

export function notNewerHere({ image, local }: PinnedImage): WarningText {
  return asWarning(
    "image-source",
    `the service keeps the image ${image} from ${local?.node ?? ""}: this node has a different image of that name, which is not newer. To run that one, add "--image ${image}".`,
  );
}

export function leavesOtherBuild({ image, local }: PinnedImage): WarningText {
  return asWarning(
    "image-source",
    `the service switches from the image ${image} on ${local?.node ?? ""} to this node's image of that name, which is not newer.`,
  );
}

export function newerElsewhere(name: string, { hostname }: { readonly hostname: string }): WarningText {
  return asWarning(
    "image-source",
    `using this node's image ${name}, although a deployer built a newer one on ${hostname}. To run that one, deploy through ${hostname}.`,
  );
}

export function leavesRegistry({ image }: PinnedImage): WarningText {
  return asWarning(
    "image-source",
    `the service switches to the image ${image} that was built, loaded or tagged on this node. To use the registry's, run "tsswarm pull ${image}" first.`,
  );
}

export function withoutDigest(name: string): string {
  return `${name} was loaded on this node by an older tsswarm, which did not record its digest.
Nodes that lack it would pull that name from a registry. Load it again, or ${UNCHECKED}`;
}
