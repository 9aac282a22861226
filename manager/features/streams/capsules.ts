// Collects the capsules of exited tasks from every node that is up, with a warning for each node that does not respond.
// Redis supplies those that the nodes no longer have.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { CapsulesMessage, CapsulesRequest, NodeCapsule } from "../../../proto/gen/control.ts";
import type { StreamFrame } from "../../../proto/gen/streams.ts";
import { type RecordSink, NO_REDIS } from "../../../proto/model/redis/sink.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Store } from "../../persistence/store/store.ts";
import { redisCapsules } from "./redis/capsules.ts";
import { type NodeQueryDeps, queryEach, queryNode } from "../../mechanisms/calls/query-nodes.ts";
import { findNode } from "../../lifecycle/nodes/nodes.ts";

export interface CapsulesDeps extends NodeQueryDeps {
  readonly store: Store;
  readonly redis?: RecordSink | undefined;
}

/** Timeout for a node's complete response. */
const RESPONSE_TIMEOUT_MS = 5_000;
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
  const redis = request.running === true ? NO_REDIS : (deps.redis ?? NO_REDIS);
  const shown = new Set<string>();
  const max = request.withLog ? WITH_LOG_MAX : CAPSULES_MAX;
  // Nodes also match the ref as an ID prefix. The name of a service takes precedence, so those matches are dropped
  // here.
  const isName = view.services.get(request.service) === undefined && view.services.byName(request.service).length > 0;
  const selected = (message: CapsulesMessage): CapsulesMessage => ({
    ...message,
    capsules: message.capsules.filter(({ capsule }) => !isName || capsule?.serviceName === request.service),
  });
  const fromRedis = async (nodeRef: string): Promise<CapsulesMessage> =>
    selected(await redisCapsules(redis, { request: { ...request, nodeRef }, shown, max }, signal));
  let named: NormalizedNode | undefined;
  try {
    if (request.nodeRef !== "") named = findNode(view, request.nodeRef);
  } catch (error) {
    if (isSwarmError(error, "NotFound") && redis.isSet) yield await fromRedis(request.nodeRef);
    if (shown.size === 0) throw error;
    return;
  }
  const nodes = named === undefined ? view.nodes.all() : [named];
  for await (const message of queryEach(nodes, (node) => capsulesOf(deps, { node, request, max }, signal))) {
    for (const { capsule } of message.capsules) shown.add(capsule?.taskId ?? "");
    yield selected(message);
  }
  if (redis.isSet) yield await fromRedis(named?.id ?? "");
}

async function capsulesOf(
  deps: CapsulesDeps,
  requested: { readonly node: NormalizedNode; readonly request: CapsulesRequest; readonly max: number },
  signal: AbortSignal,
): Promise<CapsulesMessage> {
  const { max, node, request } = requested;
  const name = nodeName(node);
  const outcome = deps.redis?.isSet === true ? "are shown only if they reached Redis" : "are missing";
  if (isDown(node))
    return {
      capsules: [],
      warning: asWarning("records-missing", `node ${name} is down: the capsules of its tasks ${outcome}`),
    };
  const { running, service, task, withLog } = request;
  const kind = { $case: "capsules", value: { running, service, task, withLog } } as const;
  const found: NodeCapsule[] = [];
  const take = (frame: StreamFrame["frame"]): boolean => {
    if (frame?.$case === "capsule") found.push({ nodeId: node.id, nodeName: name, capsule: frame.value });
    return found.length < max;
  };
  const failure = await queryNode(deps, { node, kind, ms: RESPONSE_TIMEOUT_MS, take }, signal);
  const warning =
    failure === undefined
      ? ""
      : asWarning("records-missing", `failed to get all capsules from node ${name}: ${failure}`);
  return { capsules: found, warning };
}
