// The network between simulated managers, as the driver's Transport. Messages are lost, duplicated, delayed and
// reordered. Links are cut in one or both directions, and snapshots are sent in chunks and can be interrupted.

import type { Message, RaftId } from "raft-ts";
import type { Source } from "../../manager/features/history/fetcher.ts";
import type { HistoryStore } from "../../manager/features/history/history-store.ts";
import type { Member } from "../../manager/persistence/replication/membership.ts";
import type {
  OutgoingSnapshot,
  Transport,
  TransportReceiver,
} from "../../manager/persistence/replication/transport.ts";
import { messageFromWire, messageToWire } from "../../manager/persistence/replication/grpc/raft-wire.ts";
import { THIS_RELEASE } from "../../proto/model/levels.ts";
import { aborted } from "../../proto/base/abort.ts";
import { defined } from "../../proto/base/assert.ts";
import type { IndexRange } from "../../proto/gen/history-segments.ts";
import { RaftMessage } from "../../proto/gen/raft.ts";
import { encoded } from "../../proto/model/encoded.ts";
import type { Random } from "../../proto/base/random.ts";
import { errorText, SwarmError } from "../../proto/base/errors.ts";
import type { SimProcess } from "./process.ts";
import type { Scheduler } from "./scheduler.ts";

/** Network-wide conditions, which faults change. */
export interface NetworkState {
  /** The probability for each batch of messages. */
  lose: number;
  double: number;
  overtake: number;
  /** The approximate one-way delay. */
  delayMs: number;
}

/** A manager's network endpoint. */
export interface Endpoint {
  readonly name: string;
  readonly addr: string;
  readonly raftId: RaftId;
  readonly process: SimProcess;
  readonly receiver: TransportReceiver;
  readonly historyStore: HistoryStore;
  /** When each peer was last heard from. */
  readonly heard: Map<RaftId, number>;
}

export interface NetworkOptions {
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly state: NetworkState;
  /** Called for every message that a manager sends. */
  readonly onSend: (from: Endpoint, message: Message) => void;
  readonly trace: (line: string) => void;
}

/** A learner sends no message by itself, so it learns of its removal from an idle connection. Real ones are faster. */
const KEEPALIVE_MS = 10_000;

export class Network {
  readonly #options: NetworkOptions;
  readonly #endpoints = new Map<string, Endpoint>();
  /** "from>to" by address. */
  readonly #cuts = new Set<string>();
  /** When the last batch of each link arrives, so that the next one comes after it. */
  readonly #busyUntil = new Map<string, number>();

  constructor(options: NetworkOptions) {
    this.#options = options;
  }

  cut(link: { readonly from: string; readonly to: string }): void {
    this.#cuts.add(`${link.from}>${link.to}`);
  }

  healAll(): void {
    this.#cuts.clear();
  }

  isCut(link: { readonly from: string; readonly to: string }): boolean {
    return this.#cuts.has(`${link.from}>${link.to}`);
  }

  /** Attaches a manager, replacing any endpoint at that address. */
  attach(self: Omit<Endpoint, "heard">): Transport {
    const endpoint: Endpoint = { ...self, heard: new Map() };
    this.#endpoints.set(self.addr, endpoint);
    let peers = new Map<RaftId, Member>();
    const keepAlive = (): void => {
      if ([...peers.values()].some((member) => this.#isRefused(endpoint, member))) self.receiver.removed();
      else self.process.clock.after(KEEPALIVE_MS, keepAlive);
    };
    self.process.clock.after(KEEPALIVE_MS, keepAlive);
    return {
      setPeers: (members) => {
        peers = new Map(members.map((member) => [member.raftId, member]));
      },
      send: (messages) => {
        if (!self.process.isAlive) return;
        for (const message of messages) this.#options.onSend(endpoint, message);
        for (const [to, batch] of Map.groupBy(messages, (message) => message.to))
          this.#send({ from: endpoint, to, member: peers.get(to) }, batch);
      },
      sendSnapshot: async (snapshot, signal) => {
        if (!self.process.isAlive) return new Promise<boolean>(() => undefined);
        this.#options.onSend(endpoint, snapshot.message);
        const member = peers.get(snapshot.message.to);
        const isStored =
          member !== undefined && (await this.#sendSnapshot({ from: endpoint, member, snapshot }, signal));
        return new Promise((resolve) => self.process.run(() => resolve(isStored)));
      },
      lastContactMs: (id) => {
        const member = peers.get(id);
        return member === undefined || !this.#isJoined(endpoint, member) ? undefined : endpoint.heard.get(id);
      },
      programOf: () => THIS_RELEASE,
      isDiskFull: (id) => {
        const member = peers.get(id);
        if (member === undefined || !this.#isJoined(endpoint, member)) return false;
        return this.#endpoints.get(member.addr)?.receiver.isDiskFull() === true;
      },
    };
  }

  /**
   * Streams a member's history to the manager at an address, block by block, until the link is cut or the member dies.
   */
  historyOf(member: Member, addr: string): Source {
    const from = defined(this.#endpoints.get(addr), "the end of who asks");
    return async function* (this: Network, range: IndexRange) {
      const to = this.#endpoints.get(member.addr);
      const lost = new SwarmError("Unavailable", `no connection to ${member.addr}`);
      if (to?.process.isAlive !== true || !this.#isJoined(from, member)) throw lost;
      for await (const block of untilDeath(to.historyStore.serve(range), to.process)) {
        await this.#wait(from.process, this.#options.state.delayMs);
        if (!this.#isJoined(from, member)) throw lost;
        yield block;
      }
    }.bind(this);
  }

  #send(
    link: { readonly from: Endpoint; readonly to: RaftId; readonly member: Member | undefined },
    batch: readonly Message[],
  ): void {
    const { random, state, scheduler } = this.#options;
    const { from, member } = link;
    const isLost =
      member === undefined || this.isCut({ from: from.addr, to: member.addr }) || random.float() < state.lose;
    if (isLost) {
      if (random.float() < 0.5) this.#unreachable(link);
      return;
    }
    const name = `${from.addr}>${member.addr}`;
    const delayMs = state.delayMs * (0.3 + random.float() * 1.4);
    let atMs = scheduler.nowMs + delayMs;
    if (random.float() < state.overtake) atMs += state.delayMs * random.float() * 10;
    else {
      atMs = Math.max(atMs, this.#busyUntil.get(name) ?? 0);
      this.#busyUntil.set(name, atMs);
    }
    const carried = batch.map(overTheWire);
    const arrive = (): void => this.#arrive({ from, member }, carried);
    scheduler.after(atMs - scheduler.nowMs, arrive);
    if (random.float() < state.double)
      scheduler.after(atMs - scheduler.nowMs + random.float() * state.delayMs * 20, arrive);
  }

  #arrive({ from, member }: { readonly from: Endpoint; readonly member: Member }, batch: readonly Message[]): void {
    const to = this.#endpoints.get(member.addr);
    if (
      to?.process.isAlive !== true ||
      to.raftId !== member.raftId ||
      this.isCut({ from: from.addr, to: member.addr })
    ) {
      this.#unreachable({ from, to: member.raftId });
      return;
    }
    to.process.run(() => {
      if (to.receiver.isRemoved(from.raftId)) {
        this.#later(from.process, () => from.receiver.removed());
        return;
      }
      if (!to.heard.has(from.raftId))
        to.receiver.introduced({ raftId: from.raftId, nodeId: from.name, addr: from.addr });
      to.heard.set(from.raftId, to.process.clock.monotonicMs());
      to.receiver.receive(batch);
    });
  }

  async #sendSnapshot(
    sending: { readonly from: Endpoint; readonly member: Member; readonly snapshot: OutgoingSnapshot },
    signal: AbortSignal,
  ): Promise<boolean> {
    const { from, member, snapshot } = sending;
    const { random, state, trace } = this.#options;
    const isUp = (to: Endpoint | undefined): to is Endpoint =>
      !signal.aborted &&
      this.#isJoined(from, member) &&
      to?.process.isAlive === true &&
      to.raftId === member.raftId &&
      this.#endpoints.get(member.addr) === to;
    const to = this.#endpoints.get(member.addr);
    await this.#wait(from.process, state.delayMs);
    if (!isUp(to) || to.receiver.isRemoved(from.raftId)) return false;
    const dies = random.float() < state.lose;
    const chunks = async function* (this: Network): AsyncGenerator<Uint8Array, void, undefined> {
      for await (const chunk of untilDeath(snapshot.chunks, from.process)) {
        await this.#wait(to.process, state.delayMs * 2 * random.float());
        if (!isUp(to) || (dies && random.float() < 0.5))
          throw new SwarmError("Unavailable", "the connection broke in the middle of a snapshot");
        yield chunk;
      }
    }.call(this);
    // The receiver gets its own error, after a delay.
    const abort = new AbortController();
    const gaveUp = new SwarmError("Cancelled", "the sender gave up");
    signal.addEventListener("abort", () => this.#later(to.process, () => abort.abort(gaveUp)), { once: true });
    const { message, membership } = snapshot;
    const taken = to.receiver.receiveSnapshot({ message, membership, chunks }, abort.signal).then(() => true);
    const broken = aborted(to.process.death).then(() => false);
    try {
      if (!(await Promise.race([taken, broken]))) {
        await this.#wait(from.process, state.delayMs);
        return false;
      }
    } catch (error) {
      if (!(error instanceof SwarmError)) throw error;
      trace(`snapshot ${message.snapshot?.index ?? 0} for ${member.addr} was not taken: ${errorText(error)}`);
      return false;
    }
    await this.#wait(from.process, state.delayMs);
    // The receiver may have the snapshot without the sender knowing.
    return isUp(to) && !dies;
  }

  #isRefused(from: Endpoint, member: Member): boolean {
    const to = this.#endpoints.get(member.addr);
    return to?.process.isAlive === true && this.#isJoined(from, member) && to.receiver.isRemoved(from.raftId);
  }

  #isJoined(from: Endpoint, member: Member): boolean {
    return !this.isCut({ from: from.addr, to: member.addr }) && !this.isCut({ from: member.addr, to: from.addr });
  }

  #unreachable({ from, to }: { readonly from: Endpoint; readonly to: RaftId }): void {
    this.#later(from.process, () => from.receiver.unreachable(to));
  }

  #later(process: SimProcess, action: () => void): void {
    this.#options.scheduler.after(this.#options.state.delayMs, () => process.run(action));
  }

  #wait(process: SimProcess, ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#options.scheduler.after(ms, () => process.run(resolve));
    });
  }
}

/** Yields a process's chunks until it dies. Its connections then close, although its pending calls never return. */
async function* untilDeath<T>(chunks: AsyncIterable<T>, process: SimProcess): AsyncGenerator<T, void, undefined> {
  const death = aborted(process.death).then(() => undefined);
  const iterator = chunks[Symbol.asyncIterator]();
  for (;;) {
    const next = await Promise.race([iterator.next(), death]);
    if (next === undefined) throw new SwarmError("Unavailable", "the connection broke: its other end died");
    if (next.done === true) return;
    yield next.value;
  }
}

/** Encodes and decodes a message, as gRPC would. */
function overTheWire(message: Message): Message {
  const wire = defined(messageToWire(message), "a message for peers");
  const arrived = messageFromWire(RaftMessage.decode(encoded(RaftMessage, wire)));
  return defined(arrived, "a message that makes sense").message;
}
