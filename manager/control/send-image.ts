// `image push --to-nodes`: has nodes get an image from those that have it, before a task there needs it. The bytes go from node to node.

import { SwarmError, errorText } from "../../proto/base/errors.ts";
import { Merge } from "../../proto/base/merge.ts";
import { SendImageMessage, type SendImageRequest } from "../../proto/gen/control.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import type { ImageOpen } from "../../proto/gen/streams.ts";
import { familiarReference, parseImageReference } from "../../proto/model/image-reference.ts";
import type { WholeNode } from "../../proto/model/objects.ts";
import type { CallContext } from "../../proto/rpc/caller.ts";
import type { Store } from "../store/store.ts";
import { silence } from "./ask-nodes.ts";
import type { TaskStreams } from "./exec.ts";
import { nodeName } from "./node-name.ts";
import { findNode } from "./nodes.ts";
import { refused } from "./validate.ts";

export interface SendImageDeps {
  readonly store: Store;
  readonly streams: TaskStreams;
  /** Absent: nodes give each other no images. */
  readonly imageRights?: ImageRights;
}

/** Who may get what while nobody's task names it. */
export interface ImageRights {
  /** Until the answer is called. */
  send(nodeId: string, digest: string): () => void;
  /** Whether the node takes images from others: an older one does not. */
  takesPart(nodeId: string): boolean;
}

const DIGEST = /^sha256:[0-9a-f]{64}$/;
/** Nodes that get it at the same time. */
const TOGETHER_MAX = 32;
const REFS_MAX = 1_000;

/** Throws NotFound for an unknown node, InvalidArgument for what is no image. */
export async function* sendImage(
  deps: SendImageDeps,
  { digest, name, nodeRefs }: SendImageRequest,
  { signal }: CallContext,
): AsyncGenerator<SendImageMessage, void, undefined> {
  if (!DIGEST.test(digest)) throw refused("digest", "it must be sha256: and 64 digits");
  if (nodeRefs.length > REFS_MAX) throw refused("nodeRefs", `${REFS_MAX} nodes can be named at a time`);
  const image = { digest, name: familiarReference(parseImageReference(name)), isReplica: false };
  const view = deps.store.view();
  const isUp = ({ status }: WholeNode): boolean => status.state === NodeStatus_State.READY;
  const nodes = nodeRefs.length === 0 ? [...view.nodes.all()].filter(isUp) : nodeRefs.map((ref) => findNode(view, ref));
  const merge = new Merge<SendImageMessage>();
  const rest = new Map(nodes.map((node) => [node.id, node])).values();
  const lane = async function* (): AsyncGenerator<SendImageMessage, void, undefined> {
    for (const node of rest) yield* sendTo(deps, { node, image }, signal);
  };
  for (let count = Math.min(TOGETHER_MAX, nodes.length); count > 0; count -= 1) merge.add(lane());
  merge.seal();
  yield* merge;
}

/** Sends the image to one node. The last message says how it ended. */
export async function* sendTo(
  { imageRights, streams }: SendImageDeps,
  { image, node }: { readonly image: ImageOpen; readonly node: WholeNode },
  signal: AbortSignal,
): AsyncGenerator<SendImageMessage, void, undefined> {
  const of = { nodeId: node.id, nodeName: nodeName(node) };
  const end = (error = ""): SendImageMessage => SendImageMessage.create({ ...of, ended: true, error });
  if (node.status.state !== NodeStatus_State.READY) {
    yield end("it is down");
    return;
  }
  if (imageRights?.takesPart(node.id) === false) {
    yield end("it has not said yet that it takes images from other nodes; is its tsswarm an older one?");
    return;
  }
  const release = imageRights?.send(node.id, image.digest);
  try {
    const open = { taskId: "", kind: { $case: "image", value: image } } as const;
    for await (const { frame } of streams.connect(of, { open, input: silence() }, signal)) {
      if (frame?.$case === "imageReceived") yield SendImageMessage.create({ ...of, ...frame.value });
      if (frame?.$case === "error") throw new SwarmError("Unavailable", frame.value.message);
    }
    yield end();
  } catch (error) {
    signal.throwIfAborted();
    yield end(errorText(error));
  } finally {
    release?.();
  }
}
