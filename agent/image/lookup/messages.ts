// The messages that an image lookup shows to the user. `failure` explains why the registry returned no digest and is
// printed first.

import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { PinnedImage } from "../../../proto/gen/local.ts";
import { demoHint } from "../../../proto/model/image/no-such-image.ts";

interface Copy {
  readonly digest: string;
  readonly failure: string;
}

/** Docker's text. */
export function unpinned(name: string, failure: string): WarningText {
  const hint = demoHint(name);
  return asWarning(
    "image-unpinned",
    `${failure}${hint === undefined ? "" : `\n${hint}`}
image ${name} could not be accessed on a registry to record
its digest. Each node will access ${name} independently,
possibly leading to different nodes running different
versions of the image.`,
  );
}

export function keptDigestWarning({ digest, image }: PinnedImage, failure: string): WarningText {
  return asWarning(
    "image-not-updated",
    `${failure}
image ${image} was not updated: its tag could not be looked up, so the service keeps ${digest}.`,
  );
}

export function pulledEarlier(name: string, { digest, failure }: Copy): WarningText {
  return asWarning(
    "image-may-be-stale",
    `${failure}
image ${name} could not be looked up: using the copy that this node pulled earlier (${digest}), which may be out of date.`,
  );
}

export function usedInCluster({ digest, image }: PinnedImage, failure: string): WarningText {
  return asWarning(
    "image-may-be-stale",
    `${failure}
image ${image} could not be looked up: using the image that the cluster already runs under that name (${digest}), which may be out of date.`,
  );
}

export function mayBeOlder(name: string, { digest, failure }: Copy): string {
  return `${failure}
image ${name} could not be looked up, and this node's copy may be older than the image that the service runs. Try again when the registry is reachable, or specify ${name}@${digest} to use the copy`;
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

export function withoutDigest(name: string): WarningText {
  return asWarning(
    "image-unpinned",
    `${name} was loaded on this node by an older tsswarm, which did not record its digest.
Nodes that lack it will pull that name from a registry. Load it again to make them run this image.`,
  );
}
