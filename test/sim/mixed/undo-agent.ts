// The part of a worker that reports its trash, and tells the leader which snapshots it has.

import { defined } from "../../../proto/base/assert.ts";
import type { StreamRequest } from "../../../proto/gen/dispatcher.ts";
import { StreamFrame } from "../../../proto/gen/streams.ts";
import { ReportTrashRequest } from "../../../proto/gen/trashed-volumes.ts";
import type { AgentHooks } from "../agent.ts";
import type { World } from "./feature.ts";

export function undoAgent({ nodes }: World, nodeId: string): AgentHooks {
  const { past } = defined(nodes.get(nodeId), nodeId).copies;
  const queries: StreamRequest[] = [];
  let sent = "";
  async function* answer({ open, streamId }: StreamRequest): AsyncGenerator<StreamFrame> {
    yield { frame: { $case: "accept", value: await Promise.resolve(streamId) } };
    yield StreamFrame.fromPartial({ frame: { $case: "volumes", value: { history: past.history(volumeOf(open)) } } });
  }
  return {
    session: ({ streams }) => void queries.push(...streams.filter(({ open }) => volumeOf(open) !== "")),
    report: async ({ context, handlers, sessionId }) => {
      for (const query of queries.splice(0)) await Array.fromAsync(handlers.stream(answer(query), context));
      // A failed report ends the session, so the next one differs.
      const state = [sessionId, ...past.trash.keys()].join();
      if (state === sent) return;
      sent = state;
      await handlers.reportTrash({ ...ReportTrashRequest.create({ sessionId }), entries: past.entries() }, context);
    },
  };
}

function volumeOf(open: StreamRequest["open"]): string {
  return open?.kind?.$case === "volumes" ? (open.kind.value.history ?? "") : "";
}
