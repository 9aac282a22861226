// Decides what each node gets when an image has been built for a deploy. Fetching it in advance, on all nodes of the
// service at once, keeps the transfer out of each step of the rolling update. Any other node fetches it for a task.

import type { ImageOpen } from "../../../proto/gen/streams.ts";
import { imagesOf } from "../../../proto/model/image/mounted-images.ts";
import { repositoryOfImage, tagOfImage } from "../../../proto/model/image/reference.ts";
import { imageDigestOf } from "../../../proto/model/image/service-image.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import type { ImageLocations } from "../../mechanisms/dispatcher/images/locations.ts";
import { imageNeeds } from "../../persistence/store/image-needs.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export interface Transfer {
  readonly node: NormalizedNode;
  readonly image: ImageOpen;
}

interface Build {
  /** A deployer's has a digest in its name, so it affects no tag. */
  readonly image: ImageOpen;
  readonly stack: string;
  readonly nodes: readonly NormalizedNode[];
}

export function buildTransfers(
  view: ReadTx,
  locations: Pick<ImageLocations, "tagOn"> | undefined,
  { image, nodes, stack }: Build,
): readonly Transfer[] {
  const { digest, name } = image;
  const [repository, tag] = [repositoryOfImage(name), tagOfImage(name)];
  // The tasks of a service without a digest find the image by its name, on whichever node they start.
  const isFoundByName = imageNeeds(view).some(
    ({ container, forRollback }) =>
      !forRollback && imageDigestOf(container) === undefined && tagOfImage(container.image) === tag,
  );
  if (tag !== undefined && isFoundByName) return nodes.map((node) => ({ node, image }));
  const running = nodesRunning(view, { repository, stack });
  const copy = { digest, name: `${repository}@${digest}`, isReplica: false };
  return nodes.flatMap((node) => {
    // With the name of an earlier build, a later deploy through that node would go back to it.
    const earlier = locations?.tagOn(node.id, name)?.digest ?? digest;
    const withdrawal = { digest: earlier, name, isReplica: false, removal: { keepsImage: true } };
    const images = [...(earlier === digest ? [] : [withdrawal]), ...(running.has(node.id) ? [copy] : [])];
    return images.map((each) => ({ node, image: each }));
  });
}

function nodesRunning(
  view: ReadTx,
  { repository, stack }: { readonly repository: string | undefined; readonly stack: string },
): ReadonlySet<string> {
  const tasks = liveServices(view)
    .filter(({ spec }) => spec.labels[STACK_LABEL] === stack)
    .filter(({ spec }) => imagesOf(spec.task.container).some(({ image }) => repositoryOfImage(image) === repository))
    .flatMap(({ id }) => view.tasks.byService(id))
    .filter(({ desiredState, status }) => wantsToRun(desiredState) && !isTerminal(status.state));
  return new Set(tasks.map(({ nodeId }) => nodeId));
}
