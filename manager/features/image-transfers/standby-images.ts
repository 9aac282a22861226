// Finds the images that a volume's standby lacks. Copying them in advance keeps a pull, and the registry, out of a
// failover.

import { imagesOf } from "../../../proto/model/image/mounted-images.ts";
import { repositoryOfImage } from "../../../proto/model/image/reference.ts";
import { imageDigestOf } from "../../../proto/model/image/service-image.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { ImageLocations } from "../../mechanisms/dispatcher/images/locations.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isLease, leasedCopies } from "../../mechanisms/volumes/failover/leases.ts";
import { ruleOf } from "../../mechanisms/volumes/placement/rule.ts";

/** An image that more nodes should have. */
export interface ScarceImage {
  readonly digest: string;
  readonly repository: string;
  readonly holder: NormalizedNode;
  /** The nodes that may get the next copy. */
  readonly targets: readonly NormalizedNode[];
  /** As in ImageOpen. */
  readonly isReplica: boolean;
  /** Set if the image may be the only thing of this stack on the target. */
  readonly stack?: string | undefined;
}

/** Project files are left out, because every manager has them. */
export function* standbyImages(view: ReadTx, locations: ImageLocations): Generator<ScarceImage> {
  const architectureOf = ({ description }: NormalizedNode): unknown => description.platform?.architecture;
  for (const lease of view.volumeJobs.all().filter(isLease)) {
    const { nodeId } = lease;
    const standby = view.nodes.get(nodeId);
    if (standby === undefined || standby.description.diskNearlyFull) continue;
    const users = leasedCopies(view, lease).flatMap((home) => ruleOf(view, home).users);
    const services = new Set(users.map(({ service }) => service));
    for (const image of services.values().flatMap(({ spec }) => imagesOf(spec.task.container))) {
      const [digest, repository] = [imageDigestOf(image), repositoryOfImage(image.image)];
      if (digest === undefined || repository === undefined || image.files !== undefined) continue;
      if (locations.nodesStoring(digest).some(({ id }) => id === nodeId)) continue;
      const holder = locations
        .readyNodesWith(digest, "whole")
        .find((node) => architectureOf(node) === architectureOf(standby));
      if (holder !== undefined) yield { digest, repository, holder, targets: [standby], isReplica: false };
    }
  }
}
