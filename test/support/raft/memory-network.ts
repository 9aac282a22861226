// An in-memory Raft transport on the test's clock. Tests can block each direction and heal the network.

import type { Message, RaftId } from "raft-ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { type ReleaseInfo, THIS_RELEASE } from "../../../proto/model/levels.ts";
import type { Member } from "../../../manager/persistence/replication/membership.ts";
import type {
  IncomingSnapshot,
  OutgoingSnapshot,
  Transport,
  TransportReceiver,
} from "../../../manager/persistence/replication/transport.ts";

export interface MemoryNetworkOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The one-way latency of a message. */
  readonly delayMs: number;
  /** Schedules the delivery of a message. By default it arrives after the delay. */
  readonly later?: (action: () => void) => void;
}

interface End {
  readonly self: Member;
  readonly receiver: TransportReceiver;
  readonly program: ReleaseInfo;
}

export class MemoryNetwork {
  readonly #options: MemoryNetworkOptions;
  readonly #ends = new Map<RaftId, End>();
  readonly #cut = new Set<string>();
  readonly #stalled = new Set<RaftId>();
  snapshots = 0;

  constructor(options: MemoryNetworkOptions) {
    this.#options = options;
  }

  /** Drops messages in one direction. */
  cut(from: RaftId, to: RaftId): void {
    this.#cut.add(`${from} ${to}`);
  }

  /** Drops all messages to and from the member. */
  isolate(id: RaftId, others: readonly RaftId[]): void {
    for (const other of others) {
      this.cut(id, other);
      this.cut(other, id);
    }
  }

  heal(): void {
    this.#cut.clear();
  }

  /** The member no longer sends or receives, but its connections stay open. */
  stall(id: RaftId): void {
    this.#stalled.add(id);
  }

  leave(id: RaftId): void {
    this.#ends.delete(id);
  }

  /** Creates the member's endpoint, replacing any earlier one. */
  join(self: Member, receiver: TransportReceiver, program: ReleaseInfo = THIS_RELEASE): Transport {
    const end = { self, receiver, program };
    const reported = new Map<RaftId, ReleaseInfo>();
    this.#ends.set(self.raftId, end);
    let peers: ReadonlySet<RaftId> = new Set();
    const isHere = (): boolean => this.#ends.get(self.raftId) === end;
    return {
      setPeers: (members) => {
        peers = new Set(members.map((member) => member.raftId));
      },
      send: (messages) => {
        for (const message of messages) {
          if (!isHere()) return;
          if (!peers.has(message.to)) receiver.unreachable(message.to);
          else this.#carry(end, message);
        }
      },
      sendSnapshot: (snapshot, signal) => this.#carrySnapshot(self, snapshot, signal),
      // Real endpoints send a message every second while they are connected.
      lastContactMs: (id) => {
        const isConnected = this.#ends.has(id) && !this.#cut.has(`${id} ${self.raftId}`);
        return isConnected ? this.#options.clock.monotonicMs() : undefined;
      },
      isDiskFull: (id) => !this.#cut.has(`${id} ${self.raftId}`) && this.#ends.get(id)?.receiver.isDiskFull() === true,
      programOf: (id) => {
        const peer = this.#ends.get(id);
        if (peer !== undefined && !this.#cut.has(`${id} ${self.raftId}`)) reported.set(id, peer.program);
        return reported.get(id);
      },
    };
  }

  #carry({ self: from, program }: End, message: Message): void {
    this.#later(() => {
      const to = this.#ends.get(message.to);
      const back = this.#ends.get(from.raftId);
      if (to === undefined || this.#cut.has(`${from.raftId} ${message.to}`)) return;
      if (this.#stalled.has(from.raftId) || this.#stalled.has(message.to)) return;
      if (to.receiver.isRemoved(from.raftId)) {
        if (!this.#cut.has(`${message.to} ${from.raftId}`)) back?.receiver.removed();
        return;
      }
      if (to.receiver.rejection(program) !== undefined) return;
      to.receiver.introduced(from);
      to.receiver.receive([message]);
    });
  }

  #later(action: () => void): void {
    const { clock, delayMs, later } = this.#options;
    if (later === undefined) clock.after(delayMs, action);
    else later(action);
  }

  async #carrySnapshot(from: Member, snapshot: OutgoingSnapshot, signal: AbortSignal): Promise<boolean> {
    const to = this.#ends.get(snapshot.message.to);
    try {
      await this.#options.clock.sleep(this.#options.delayMs, signal);
      if (to === undefined || this.#cut.has(`${from.raftId} ${snapshot.message.to}`)) return false;
      this.snapshots += 1;
      to.receiver.introduced(from);
      const incoming: IncomingSnapshot = snapshot;
      await to.receiver.receiveSnapshot(incoming, signal);
      return true;
    } catch (error) {
      this.#options.logger.info("a snapshot was lost", { error: errorText(error) });
      return false;
    }
  }
}
