// Collects the capsules of exited tasks from every node that is up, with a warning for each node that does not respond.
// Redis supplies those that the nodes no longer have.

import { isSwarmError } from "../../proto/base/errors.ts";
import type { CapsulesMessage, CapsulesRequest, NodeCapsule } from "../../proto/gen/control.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import type { StreamFrame } from "../../proto/gen/streams.ts";
import { type Archive, NO_ARCHIVE } from "../../proto/model/archive.ts";
import { nodeName } from "../../proto/model/node-name.ts";
import type { WholeNode } from "../../proto/model/objects.ts";
import type { CallContext } from "../../proto/rpc/caller.ts";
import type { Store } from "../store/store.ts";
import { archivedCapsules } from "./archived/capsules.ts";
import { type AskDeps, askEach, askNode } from "./ask-nodes.ts";
import { findNode } from "./nodes.ts";

export interface CapsulesDeps extends AskDeps {
  readonly store: Store;
  readonly archive?: Archive | undefined;
}

/** Timeout for a node's complete response. */
const ANSWER_MS_MAX = 5_000;
/** Limits per source (a node or Redis). A capsule is up to 64 KiB with its log and a few hundred bytes without. */
const WITH_LOG_MAX = 20;
const CAPSULES_MAX = 1_000;

/** Throws NotFound for an unknown node. */
export async function* capsules(
  deps: CapsulesDeps,
  request: CapsulesRequest,
  { signal }: CallContext,
): AsyncGenerator<CapsulesMessage, void, undefined> {
  const view = deps.store.view();
  const { archive = NO_ARCHIVE } = deps;
  const shown = new Set<string>();
  const max = request.withLog ? WITH_LOG_MAX : CAPSULES_MAX;
  const fromArchive = (nodeRef: string): Promise<CapsulesMessage> =>
    archivedCapsules(archive, { request: { ...request, nodeRef }, shown, max }, signal);
  let named: WholeNode | undefined;
  try {
    if (request.nodeRef !== "") named = findNode(view, request.nodeRef);
  } catch (error) {
    if (isSwarmError(error, "NotFound") && archive.isSet) yield await fromArchive(request.nodeRef);
    if (shown.size === 0) throw error;
    return;
  }
  const nodes = named === undefined ? view.nodes.all() : [named];
  for await (const message of askEach(nodes, (node) => capsulesOf(deps, { node, request, max }, signal))) {
    for (const { capsule } of message.capsules) shown.add(capsule?.taskId ?? "");
    yield message;
  }
  if (archive.isSet) yield await fromArchive(named?.id ?? "");
}

async function capsulesOf(
  deps: CapsulesDeps,
  asked: { readonly node: WholeNode; readonly request: CapsulesRequest; readonly max: number },
  signal: AbortSignal,
): Promise<CapsulesMessage> {
  const { max, node, request } = asked;
  const name = nodeName(node);
  const outcome = deps.archive?.isSet === true ? "are shown only if they reached Redis" : "are missing";
  if (node.status.state === NodeStatus_State.DOWN)
    return { capsules: [], warning: `node ${name} is down: the capsules of its tasks ${outcome}` };
  const { service, task, withLog } = request;
  const kind = { $case: "capsules", value: { service, task, withLog } } as const;
  const found: NodeCapsule[] = [];
  const take = (frame: StreamFrame["frame"]): boolean => {
    if (frame?.$case === "capsule") found.push({ nodeId: node.id, nodeName: name, capsule: frame.value });
    return found.length < max;
  };
  const failure = await askNode(deps, { node, kind, ms: ANSWER_MS_MAX, take }, signal);
  const warning = failure === undefined ? "" : `failed to get all capsules from node ${name}: ${failure}`;
  return { capsules: found, warning };
}
