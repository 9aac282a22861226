// What is left on the nodes of tasks that have ended: each node that is up is asked, and those that do not answer are named.

import type { CapsulesMessage, CapsulesRequest, NodeCapsule } from "../../proto/gen/control.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import type { StreamFrame } from "../../proto/gen/streams.ts";
import type { WholeNode } from "../../proto/model/objects.ts";
import type { CallContext } from "../../proto/rpc/caller.ts";
import type { Store } from "../store/store.ts";
import { type AskDeps, askEach, askNode } from "./ask-nodes.ts";
import { nodeName } from "./node-name.ts";
import { findNode } from "./nodes.ts";

export interface CapsulesDeps extends AskDeps {
  readonly store: Store;
}

/** Longest a node may take to say all that it has. */
const ANSWER_MS_MAX = 5_000;
/** Of one node, with their logs and without: 64 KiB each, or a few hundred bytes. */
const WITH_LOG_MAX = 20;
const CAPSULES_MAX = 1_000;

/** Throws NotFound for an unknown node. */
export async function* capsules(
  deps: CapsulesDeps,
  request: CapsulesRequest,
  { signal }: CallContext,
): AsyncGenerator<CapsulesMessage, void, undefined> {
  const view = deps.store.view();
  const nodes = request.nodeRef === "" ? view.nodes.all() : [findNode(view, request.nodeRef)];
  yield* askEach(nodes, (node) => capsulesOf(deps, { node, request }, signal));
}

async function capsulesOf(
  deps: CapsulesDeps,
  asked: { readonly node: WholeNode; readonly request: CapsulesRequest },
  signal: AbortSignal,
): Promise<CapsulesMessage> {
  const { node, request } = asked;
  const name = nodeName(node);
  if (node.status.state === NodeStatus_State.DOWN)
    return { capsules: [], warning: `node ${name} is down: what is left of its tasks is missing` };
  const { service, task, withLog } = request;
  const kind = { $case: "capsules", value: { service, task, withLog } } as const;
  const found: NodeCapsule[] = [];
  const max = withLog ? WITH_LOG_MAX : CAPSULES_MAX;
  const take = (frame: StreamFrame["frame"]): boolean => {
    if (frame?.$case === "capsule") found.push({ nodeId: node.id, nodeName: name, capsule: frame.value });
    return found.length < max;
  };
  const failure = await askNode(deps, { node, kind, ms: ANSWER_MS_MAX, take }, signal);
  const warning = failure === undefined ? "" : `node ${name} did not say all that is left of its tasks: ${failure}`;
  return { capsules: found, warning };
}
