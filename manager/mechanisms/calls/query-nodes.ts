// Queries many nodes for node-local data, with limited concurrency and a timeout for each.

import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, unavailable } from "../../../proto/base/errors.ts";
import { MergedStream } from "../../../proto/base/merge.ts";
import type { StreamFrame, StreamOpen } from "../../../proto/gen/streams.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";

export interface NodeQueryDeps {
  readonly streams: TaskStreams;
  readonly clock: Clock;
}

interface NodeQuery {
  readonly node: NormalizedNode;
  readonly taskId?: string;
  readonly kind: StreamOpen["kind"];
  /** Timeout for the node's complete response. */
  readonly ms: number;
  /** Returns false to stop reading. */
  readonly take: (frame: StreamFrame["frame"]) => boolean;
}

/** Maximum nodes queried concurrently. */
const CONCURRENCY_MAX = 64;

/** Yields the responses as they arrive. */
export function queryEach<Node, Answer>(
  nodes: readonly Node[],
  query: (node: Node) => Promise<Answer>,
): AsyncIterable<Answer> {
  const merge = new MergedStream<Answer>();
  const rest = nodes.values();
  const lane = async function* (): AsyncGenerator<Answer, void, undefined> {
    for (const node of rest) yield await query(node);
  };
  for (let count = Math.min(CONCURRENCY_MAX, nodes.length); count > 0; count -= 1) merge.add(lane());
  merge.seal();
  return merge;
}

/** Returns the error message if the response is incomplete, otherwise undefined. */
export async function queryNode(
  { clock, streams }: NodeQueryDeps,
  { kind, ms, node, take, taskId = "" }: NodeQuery,
  parent: AbortSignal,
): Promise<string | undefined> {
  const target = { nodeId: node.id, nodeName: nodeName(node) };
  const request = { open: { taskId, kind }, input: emptyInput() };
  try {
    await withDeadline({ clock, ms, what: `the response from node ${target.nodeName}`, parent }, async (signal) => {
      for await (const { frame } of streams.connect(target, request, signal)) {
        if (frame?.$case === "error") throw unavailable(frame.value.message);
        if (!take(frame)) break;
      }
    });
    return undefined;
  } catch (error) {
    parent.throwIfAborted();
    return errorText(error);
  }
}

/** Empty input, for streams on which the manager only reads. */
export async function* emptyInput(): AsyncGenerator<StreamFrame, void, undefined> {
  await Promise.resolve();
  yield* [];
}

/** Opens streams to agents. The dispatcher's broker implements it. */
export interface TaskStreams {
  connect(
    target: { readonly nodeId: string; readonly nodeName: string },
    request: { readonly open: StreamOpen; readonly input: AsyncIterable<StreamFrame> },
    signal: AbortSignal,
  ): AsyncIterable<StreamFrame>;
}
