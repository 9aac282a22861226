// Loads a manager's store, history and replicated log from its Raft storage, without starting them.

import { HistoryStore } from "../../features/history/history-store.ts";
import { FormatLevelGate } from "../../lifecycle/membership/format-levels.ts";
import { storageOptions } from "./member-storage.ts";
import type { Member } from "../../persistence/replication/membership.ts";
import { leaderTimeoutFactor } from "../../persistence/replication/ticker.ts";
import { ReplicatedLog } from "../../persistence/replication/replicated-log.ts";
import type { RaftStorage } from "../../persistence/replication/storage/raft-storage.ts";
import { checkPeer } from "../../mechanisms/peers/authorization.ts";
import { grpcNetwork } from "../rpc/grpc-network.ts";
import type { ManagerNetwork, RaftTransport } from "../../mechanisms/peers/network.ts";
import { Store } from "../../persistence/store/store.ts";
import type { GroupManagerOptions } from "../types.ts";

/** Log entries between snapshots, as in SwarmKit. */
const SNAPSHOT_EVERY = 10_000;

export interface OpenState {
  readonly network: ManagerNetwork;
  readonly store: Store;
  readonly log: ReplicatedLog;
  readonly storage: RaftStorage;
  readonly historyStore: HistoryStore;
  readonly raft: RaftTransport;
}

export interface RaftGroup {
  readonly options: GroupManagerOptions;
  /** Managers to contact although the log does not list them yet. */
  readonly contacts: readonly Member[];
}

/** Returns what `create` makes of the state. Closes the storage if either step fails. */
export async function openState<T>(
  storage: RaftStorage,
  { contacts, create, options }: RaftGroup & { readonly create: (state: OpenState) => T },
  signal: AbortSignal,
): Promise<T> {
  const { clock, logger, random } = options;
  const network = networkOf(options);
  const store = new Store({ now: () => clock.now() });
  let raft: RaftTransport | undefined;
  try {
    const historyStore = await HistoryStore.open({
      ...storageOptions(options),
      clock,
      store,
      storage,
      logger: logger.child("history"),
    });
    const log = await ReplicatedLog.open(
      {
        storage,
        clock,
        random,
        logger: logger.child("log"),
        target: store,
        snapshot: () => store.save(),
        snapshotEvery: options.snapshotEvery ?? SNAPSHOT_EVERY,
        transport: (receiver) => {
          raft = network.raft(receiver, storage.meta, (caller) => checkPeer(store, caller));
          return raft.transport;
        },
        seeds: contacts,
        timeoutFactor: () => leaderTimeoutFactor(store.view().nodes.count()),
      },
      signal,
    );
    store.attach(log, new FormatLevelGate({ log, store }));
    if (raft === undefined) throw new Error("the log did not create a transport");
    return create({ network, store, log, historyStore, raft, storage });
  } catch (error) {
    raft?.close();
    await storage.close();
    throw error;
  }
}

export function networkOf(options: GroupManagerOptions): ManagerNetwork {
  return options.network ?? grpcNetwork(options);
}
