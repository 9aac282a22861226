// `image push --to-nodes`: makes nodes fetch an image from their peers before a task needs it. The data goes directly
// from node to node. A deploy sends its builds in the same way, but only where build-targets.ts says.

import { errorText, unavailable } from "../../../proto/base/errors.ts";
import { MergedStream } from "../../../proto/base/merge.ts";
import type { InventoryTag } from "../../../proto/gen/blobs.ts";
import { SendImageMessage, type SendImageRequest } from "../../../proto/gen/control.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { familiarReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Store } from "../../persistence/store/store.ts";
import { emptyInput, type TaskStreams } from "../../mechanisms/calls/query-nodes.ts";
import type { ImageLocations } from "../../mechanisms/dispatcher/images/locations.ts";
import { type Transfer, buildTransfers } from "./build-targets.ts";
import { findNode } from "../../lifecycle/nodes/nodes.ts";
import { recordDeployerUse } from "../../mechanisms/trash/deployer-disks.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";

export interface SendImageDeps {
  readonly store: Store;
  readonly streams: TaskStreams;
  /** Absent if image sharing between nodes is disabled. */
  readonly imageRights?: ImageGrants;
  readonly managerTags?: () => readonly { readonly tag: InventoryTag }[];
  readonly isForDeployer?: boolean;
}

/** Authorizes nodes to fetch images that none of their tasks use. */
export interface ImageGrants {
  /** Grants access until the returned function is called. */
  send(nodeId: string, digest: string): () => void;
  /** Whether the node can fetch images from peers. */
  takesPart(nodeId: string): boolean;
  readonly locations?: Pick<ImageLocations, "filesStackOf" | "tagOn">;
}

const DIGEST = /^sha256:[0-9a-f]{64}$/;
/** Maximum nodes that fetch the image concurrently. */
const CONCURRENCY_MAX = 32;
const REFS_MAX = 1_000;

/** Throws NotFound for an unknown node and InvalidArgument for an invalid image name or digest. */
export async function* sendImage(
  deps: SendImageDeps,
  { digest, forStack, name, nodeRefs }: SendImageRequest,
  { signal }: CallContext,
): AsyncGenerator<SendImageMessage, void, undefined> {
  if (!DIGEST.test(digest)) throw fieldError("digest", "the digest must be sha256: followed by 64 hexadecimal digits");
  if (nodeRefs.length > REFS_MAX) throw fieldError("nodeRefs", `at most ${REFS_MAX} nodes can be specified`);
  if (deps.imageRights?.locations?.filesStackOf(digest) !== undefined)
    throw fieldError("digest", "this image holds a stack's project files, which go only to the nodes of its tasks");
  const familiar = familiarReference(parseImageReference(name));
  const owned = deps
    .managerTags?.()
    .find(({ tag }) => tag.tag === familiar && tag.digest === digest && tag.stacks.length > 0);
  const image = { digest, name: familiar, isReplica: false, ...(owned && { owners: { stacks: owned.tag.stacks } }) };
  const view = deps.store.view();
  const isUp = ({ status }: NormalizedNode): boolean => status.state === NodeStatus_State.READY;
  const named = nodeRefs.length === 0 ? [...view.nodes.all()].filter(isUp) : nodeRefs.map((ref) => findNode(view, ref));
  const nodes = [...new Map(named.map((node) => [node.id, node])).values()];
  const transfers: readonly Transfer[] =
    forStack === undefined
      ? nodes.map((node) => ({ node, image }))
      : buildTransfers(view, deps.imageRights?.locations, { image, nodes, stack: forStack });
  const receivers = transfers.flatMap((each) => (each.image.removal === undefined ? each.node : []));
  if (deps.isForDeployer === true) await recordDeployerUse(deps.store, receivers);
  const merge = new MergedStream<SendImageMessage>();
  const rest = transfers.values();
  const lane = async function* (): AsyncGenerator<SendImageMessage, void, undefined> {
    for (const transfer of rest)
      for await (const message of sendImageToNode(deps, transfer, signal))
        if (transfer.image.removal === undefined || message.error !== "") yield message;
  };
  for (let count = Math.min(CONCURRENCY_MAX, transfers.length); count > 0; count -= 1) merge.add(lane());
  merge.seal();
  yield* merge;
}

/** Sends the image to one node. The last message carries the result. */
export async function* sendImageToNode(
  { imageRights, streams }: SendImageDeps,
  { image, node }: Transfer,
  signal: AbortSignal,
): AsyncGenerator<SendImageMessage, void, undefined> {
  const of = { nodeId: node.id, nodeName: nodeName(node) };
  const end = (error = ""): SendImageMessage => SendImageMessage.create({ ...of, ended: true, error });
  if (node.status.state !== NodeStatus_State.READY) {
    yield end("it is down");
    return;
  }
  if (imageRights?.takesPart(node.id) === false) {
    yield end("it has not reported that it can fetch images from other nodes");
    return;
  }
  const release = imageRights?.send(node.id, image.digest);
  try {
    const open = { taskId: "", kind: { $case: "image", value: image } } as const;
    for await (const { frame } of streams.connect(of, { open, input: emptyInput() }, signal)) {
      if (frame?.$case === "imageReceived") yield SendImageMessage.create({ ...of, ...frame.value });
      if (frame?.$case === "error") throw unavailable(frame.value.message);
    }
    yield end();
  } catch (error) {
    signal.throwIfAborted();
    yield end(errorText(error));
  } finally {
    release?.();
  }
}
