// Builds the initial state of a single-member Raft group for `swarm init` and `system restore`. The state is built in
// memory by ordinary transactions and then written as the first snapshot of a new log, so creation is atomic.

import type { Clock } from "../../../proto/base/clock.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { StoreChanges } from "../../../proto/gen/control.ts";
import { newRaftId } from "../../persistence/replication/raft-id.ts";
import { type Membership, NO_MEMBERSHIP } from "../../persistence/replication/membership.ts";
import { RaftStorage, type RaftStorageOptions } from "../../persistence/replication/storage/raft-storage.ts";
import type { ProposalResult, Proposer } from "../../persistence/store/proposer.ts";
import { Store } from "../../persistence/store/store.ts";

const FIRST_TERM = 1;

/** An in-memory log that commits every proposal immediately. */
class Draft implements Proposer {
  #index: number;

  constructor(after: number) {
    this.#index = after;
  }

  propose(_changes: StoreChanges, onCommit: (index: number) => void): Promise<ProposalResult> {
    this.#index += 1;
    onCommit(this.#index);
    return Promise.resolve({ kind: "committed", index: this.#index });
  }
}

/** Creates a store for the initial state, either empty or loaded from a saved state. */
export function draftStore(
  clock: Clock,
  saved: { readonly bytes: Uint8Array; readonly index: number } | undefined,
): Store {
  const store = new Store({ now: () => clock.now() });
  if (saved !== undefined) store.restore(saved.bytes, saved.index);
  store.attach(new Draft(store.version));
  return store;
}

/** Creates a single-member log with the draft as its state. Throws the same errors as RaftStorage.create. */
export async function createGroup(
  options: RaftStorageOptions & { readonly random: Random },
  founded: {
    readonly draft: Store;
    readonly self: { readonly nodeId: string; readonly addr: string };
    readonly clusterId: string;
  },
  signal: AbortSignal,
): Promise<RaftStorage> {
  const { clusterId, draft, self } = founded;
  const raftId = newRaftId(options.random, NO_MEMBERSHIP);
  const membership: Membership = {
    ...NO_MEMBERSHIP,
    conf: { ...NO_MEMBERSHIP.conf, voters: [raftId] },
    members: [{ raftId, ...self }],
  };
  const index = draft.version;
  return RaftStorage.create(
    options,
    {
      meta: { raftId, nodeId: self.nodeId, clusterId },
      hard: { term: FIRST_TERM, vote: 0, commit: index },
      entries: [],
      snapshot: { meta: { index, term: FIRST_TERM, membership }, pieces: draft.save() },
    },
    signal,
  );
}
