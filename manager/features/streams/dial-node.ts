// Connects a client to a node's Docker API through the node's agent. The client gets full access to that node.

import { abortable } from "../../../proto/base/abort.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import type { StreamFrame, StreamOpen } from "../../../proto/gen/streams.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Store } from "../../persistence/store/store.ts";
import { authorOf } from "../../mechanisms/calls/author.ts";
import { findNode } from "../../lifecycle/nodes/nodes.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { checkedInput } from "./exec.ts";
import type { TaskStreams } from "../../mechanisms/calls/query-nodes.ts";

export async function* dialNode(
  deps: { readonly leaderId?: string; readonly store: Store; readonly streams: TaskStreams },
  requests: AsyncIterable<StreamFrame>,
  context: CallContext,
): AsyncGenerator<StreamFrame, void, undefined> {
  const frames = requests[Symbol.asyncIterator]();
  const first = await abortable(frames.next(), context.signal);
  const kind = first.done !== true && first.value.frame?.$case === "open" ? first.value.frame.value.kind : undefined;
  if (kind?.$case !== "api") throw fieldError("open", "the first frame must name a node");
  const view = deps.store.view();
  const node = findNode(view, kind.value.node);
  const name = nodeName(node);
  if (isDown(node)) throw unavailable(`node ${name} is down; see \`tsswarm node ls\``);
  const value = { node: node.id, user: authorOf(view, context, deps.leaderId) };
  const open: StreamOpen = { taskId: "", kind: { $case: "api", value } };
  yield* deps.streams.connect(
    { nodeId: node.id, nodeName: name },
    { open, input: checkedInput(frames) },
    context.signal,
  );
}
