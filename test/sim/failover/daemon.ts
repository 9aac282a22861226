// One run of a simulated worker's daemon, with the real holder, grantor and orders. It sends the holder's requests to the
// manager of its latest session, even if that is no longer the leader.

import { LeaseGrantor } from "../../../agent/volume/lease/grantor.ts";
import { type HolderDeps, LeaseHolder } from "../../../agent/volume/lease/holder.ts";
import { OrderBook } from "../../../agent/volume/lease/keeper/order-book.ts";
import { StandbyOrders } from "../../../agent/volume/lease/keeper/standby-orders.ts";
import type { Lease, LeaseEnd } from "../../../agent/volume/lease/types.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import type { VolumeJob, VolumeLeaseRequest } from "../../../proto/gen/volume-jobs.ts";
import { VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import { newId } from "../../../proto/model/ids.ts";
import type { Connection } from "../agent.ts";
import type { SimProcess } from "../process.ts";
import { traceLogger } from "../trace-logger.ts";
import type { Host } from "./host.ts";
import { MANAGERS } from "./links.ts";
import type { World } from "./world.ts";

const REPLY_MS_MAX = 5_000;
/** Less often than a real daemon, to save events. */
const PUBLISH_MS = 1_000;

export class Daemon {
  readonly process: SimProcess;
  readonly holder: LeaseHolder;
  readonly grantor: LeaseGrantor;
  readonly book: OrderBook;
  readonly standby: StandbyOrders;
  /** Jobs wait for it. */
  readonly loaded: Promise<void>;
  /** By ID of the lease that it grants. */
  readonly answers: Map<string, ReturnType<LeaseGrantor["open"]>> = new Map();
  /** The replicate jobs that it runs as a standby. */
  readonly replicating: Set<VolumeJob> = new Set();
  connection: Connection | undefined;
  /** What is being stopped on purpose. */
  stopping: "daemon" | "host" | undefined;
  /** The leader has said that the host need not wait with its shutdown. */
  mayShutDown = false;
  readonly #world: World;

  constructor(world: World, host: Host, ports: Pick<HolderDeps, "guardOf" | "record"> & Pick<Daemon, "process">) {
    const { clock } = ports.process;
    this.#world = world;
    this.process = ports.process;
    this.grantor = new LeaseGrantor(clock);
    const { board } = host.keeper;
    const deps: HolderDeps = {
      ...ports,
      clock,
      clockId: newId(world.fork()),
      bootMs: () => host.bootMs,
      obstacle: () => (this.stopping === "daemon" ? "the daemon is stopping" : undefined),
      hasWriters: () => host.hasWriter,
      termOf: (id) => board.term(id).read(),
      publish: () => this.book.publish(),
      isWritable: () => host.hasWriter || host.jobs.copies.reports()[0]?.disk?.state === VolumeDisk_State.ACTIVE,
      leader: {
        arm: (lease) => this.#call(lease, (to, request) => to.handlers.armVolumeLease(request, to.context)),
        disarm: (lease) => this.#call(lease, (to, request) => to.handlers.disarmVolumeLease(request, to.context)),
      },
      logger: traceLogger(host.id, world.trace),
      signal: new AbortController().signal,
    };
    this.holder = new LeaseHolder(deps, host.savedLease);
    const shared = { board, bootMs: deps.bootMs, clock };
    const book = (this.book = new OrderBook({ ...shared, homes: () => this.holder.orders(), random: world.fork() }));
    const hasLeader = (): boolean => this.connection !== undefined && world.links.reachesManagers(host.id);
    const marks = host.keeper.marks(this.process);
    this.standby = new StandbyOrders({ ...shared, book, marks, hasLeader, grantor: this.grantor });
    this.grantor.short = this.standby;
    this.loaded = this.standby.load();
    void this.loaded.then(() => this.#keep(host));
  }

  /** Throws Unavailable without a timely response, and a rejection at once. The request may then still arrive. */
  request<T>(peerId: string, peer: SimProcess | undefined, handle: () => Promise<T> | T): Promise<T> {
    const { links } = this.#world;
    const { clock, name } = this.process;
    const { promise, reject, resolve } = Promise.withResolvers<T>();
    const cancel = clock.after(REPLY_MS_MAX, () => reject(unavailable(`no response from ${peerId}`)));
    if (peer !== undefined)
      void links
        .cross([name, peerId])
        .then(() => peer.ask(() => Promise.try(handle)))
        .then((result) => links.cross([peerId, name]).then(() => result))
        .then(resolve, reject)
        .finally(cancel);
    return this.process.receive(promise);
  }

  async #keep({ keeper }: Host): Promise<void> {
    const { signal } = new AbortController();
    while (this.process.isAlive) {
      if (this.book.isEmpty) keeper.remove();
      else {
        this.book.publish();
        keeper.start();
      }
      // A slow disk must not hold up the orders.
      void this.standby.sweep();
      await this.process.clock.sleep(PUBLISH_MS, signal);
    }
  }

  async #call<T>(
    { id: leaseId, planned = false, reason = "", standbyNodeId, volume }: Lease & Partial<LeaseEnd>,
    call: (to: Connection, request: VolumeLeaseRequest) => Promise<T>,
  ): Promise<T> {
    const { connection } = this;
    if (connection === undefined) throw unavailable("no session");
    const request = { sessionId: connection.sessionId, leaseId, planned, reason, standbyNodeId, volume };
    return this.request(MANAGERS, connection.manager.process, () => call(connection, request));
  }
}
