// The server and client sides of the call that transfers history segments between managers.

import { HistorySegmentsService } from "../../../proto/gen/history-segments.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { checkOperator } from "../../mechanisms/peers/authorization.ts";
import type { GroupLog } from "../../persistence/replication/group-log.ts";
import type { Peers } from "../../mechanisms/peers/peers.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { Source } from "./fetcher.ts";
import type { HistoryStore } from "./history-store.ts";

export function segmentHandlers(historyStore: HistoryStore, store: Store): Handlers<HistorySegmentsService> {
  return {
    async *fetch(range, context) {
      checkOperator(store.view(), context);
      yield* historyStore.serve(range);
    },
  };
}

/** Lists the leader first, because it is known to be up and to have the newest entries. */
export function segmentSources(log: GroupLog, peers: Peers): readonly Source[] {
  return log
    .members()
    .filter(({ isSelf }) => !isSelf)
    .sort((a, b) => Number(b.isLeader) - Number(a.isLeader))
    .map(
      ({ addr }) =>
        (range, signal) =>
          peers.to(addr).client(HistorySegmentsService).fetch(range, { signal }),
    );
}
