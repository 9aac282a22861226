// Assembles a node's two sides of leases with its keeper, which runs only while there is a short lease.

import { bootTimeMs as bootMs } from "../../../native/index.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { retry } from "../../../proto/base/retry.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import type { JobHandler } from "../types.ts";
import type { LeaseGrantor } from "./grantor.ts";
import type { LeaseHolder } from "./holder.ts";
import { Homes } from "./homes.ts";
import { leaseHandler } from "./job.ts";
import { fileBoard, fileMarks } from "./keeper/files.ts";
import { type ShortJobDeps, expireHandler, shortLeaseHandler } from "./keeper/jobs.ts";
import { OrderBook, PUBLISH_MS } from "./keeper/order-book.ts";
import { KeeperProcess } from "./keeper/process.ts";
import { StandbyOrders } from "./keeper/standby-orders.ts";
import type { Orders } from "./keeper/types.ts";
import type { SessionLeader } from "./leader.ts";
import type { LeasePaths, LeasesOptions } from "./paths.ts";
import { readLeases } from "./records.ts";

export interface LeaseServiceOptions extends LeasesOptions, LeasePaths, Pick<ShortJobDeps, "addressOf"> {
  readonly grantor: LeaseGrantor;
  readonly leader: SessionLeader;
}

export class LeaseService {
  readonly homes: Homes;
  readonly keeper: KeeperProcess;
  readonly handlers: Readonly<Record<"expireLease" | "lease", JobHandler>>;
  readonly #options: LeaseServiceOptions;
  readonly #book: OrderBook;
  readonly #standby: StandbyOrders;
  readonly #ordered = new Notifier();
  readonly #steps = new Semaphore(1);
  /** It must still publish while the daemon stops. */
  readonly #signal = new AbortController().signal;

  /** Takes over the leases of an earlier daemon. */
  static async open(options: LeaseServiceOptions): Promise<LeaseService> {
    const service = new LeaseService(options);
    await service.#standby.load();
    options.grantor.short = service.#standby;
    for (const lease of await readLeases(options.recordsDir)) service.homes.holderOf(lease.volume, lease);
    void service.#run();
    return service;
  }

  private constructor(options: LeaseServiceOptions) {
    const { addressOf, clock, grantor, keeperDir, leader, logger, random, recordsDir } = options;
    const publish = (): void => this.publish();
    const homes = (this.homes = new Homes({ ...options, publish }));
    const board = fileBoard(keeperDir);
    const homeOrders = (): Orders["homes"] =>
      Object.fromEntries(homes.holders.flatMap((holder) => Object.entries(holder.orders())));
    const isHomeOf = (leaseId: string): boolean => Object.hasOwn(homeOrders(), leaseId);
    const keeper = (this.keeper = new KeeperProcess({ dir: keeperDir, marksDir: recordsDir, isHomeOf, clock, logger }));
    this.#options = options;
    this.#book = new OrderBook({ board, homes: homeOrders, bootMs, random });
    const book = { standbys: this.#book.standbys, publish };
    const hasLeader = (): boolean => leader.isConnected;
    const marks = fileMarks(recordsDir);
    const standby = (this.#standby = new StandbyOrders({ book, board, marks, grantor, hasLeader, bootMs, clock }));
    const holderOf = (volume: string): LeaseHolder => homes.holderOf(volume);
    const long = leaseHandler({ grantor, holderOf }, clock);
    const short = shortLeaseHandler({ standby, keeper, holderOf, publish, addressOf, clock });
    const of = ({ work }: VolumeJob): Required<JobHandler> =>
      work?.$case === "lease" && work.value.isShort ? short : long;
    this.handlers = {
      lease: { run: (run) => of(run.job).run(run), serve: (job, pipe, signal) => of(job).serve(job, pipe, signal) },
      expireLease: expireHandler(standby),
    };
  }

  get isGranting(): boolean {
    return this.#book.standbys.size > 0;
  }

  /** Passes changed orders to the keeper, and starts it if necessary. */
  publish(): void {
    this.keeper.mount();
    this.#book.publish();
    this.#ordered.raise();
  }

  /** Leaves the short leases to the keeper. */
  async stop(): Promise<void> {
    this.#book.isStopped = true;
    await this.#step().catch((error: unknown) =>
      this.#options.logger.warn("failed to hand the leases to their keeper", { error: errorText(error) }),
    );
  }

  async #run(): Promise<never> {
    const { clock, logger } = this.#options;
    const signal = this.#signal;
    const onRetry = (error: unknown, attempt: number): void => {
      if (attempt === 1) logger.error("failed to run the lease keeper; retrying", { error: errorText(error) });
    };
    for (;;) {
      const isRunning = await retry({ clock, signal, delay: PUBLISH_MS, onRetry }, () => this.#step());
      await (isRunning ? clock.sleep(PUBLISH_MS, signal) : this.#ordered.wait(signal));
    }
  }

  /** Returns whether the keeper runs. */
  #step(): Promise<boolean> {
    const { keeper } = this;
    const step = async (): Promise<boolean> => {
      await (this.#options.isMember() ? this.#standby.sweep() : this.#standby.clear());
      if (this.#book.isEmpty) return keeper.stop(() => !this.#book.isEmpty, this.#signal).then(() => false);
      keeper.mount();
      this.#book.publish();
      await keeper.ensure(this.#book.leaseIds, this.#signal);
      return true;
    };
    return this.#steps.run(step, this.#signal);
  }
}
