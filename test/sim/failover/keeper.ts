// A simulated host's keeper, with the real protocol classes, its board and its marks. Renewals and grants are single
// messages, so unlike those of a real connection they can overtake each other and reach a later keeper.

import { Keeper } from "../../../agent/volume/lease/keeper/keeper.ts";
import type { Route } from "../../../agent/volume/lease/keeper/renewer.ts";
import type { Board, GrantedLease, Mark, Marks, Slot } from "../../../agent/volume/lease/keeper/types.ts";
import { SHORT } from "../../../proto/model/volume/lease.ts";
import { SimProcess } from "../process.ts";
import type { Host } from "./host.ts";
import type { World } from "./world.ts";

export class HostKeeper {
  readonly board: Board = {
    orders: this.#slot("orders"),
    term: (id) => this.#slot(`term ${id}`),
    ledger: (id) => this.#slot(`ledger ${id}`),
  };
  /** The standby of each lease that the host has been the home of. */
  readonly standbyIds = new Map<string, string>();
  /** How its renewals travel. */
  route: Route = "direct";
  readonly #memory = new Map<string, unknown>();
  readonly #disk = new Map<string, GrantedLease & { readonly found: Mark }>();
  readonly #world: World;
  readonly #host: Host;
  readonly #rate: number;
  #running: { readonly process: SimProcess; readonly keeper: Keeper } | undefined;

  constructor(world: World, host: Host, rate: number) {
    this.#world = world;
    this.#host = host;
    this.#rate = rate;
  }

  /** As one process sees them. A change that is in progress when the process dies is lost. */
  marks({ clock }: SimProcess): Marks {
    const write = (change: () => unknown): Promise<void> =>
      new Promise<void>((resolve) => void clock.after(this.#host.diskMs, resolve)).then(() => void change());
    const disk = this.#disk;
    return {
      list: () => Promise.resolve([...disk.values()]),
      create: (lease) => write(() => disk.set(lease.id, { ...lease, found: "new" })),
      write: (id, found) => write(() => disk.has(id) && disk.set(id, { ...(disk.get(id) as GrantedLease), found })),
      remove: (id) => write(() => disk.delete(id)),
    };
  }

  /** Starts the keeper unless it runs. */
  start(): void {
    if (this.#running !== undefined) return;
    const host = this.#host;
    const pace = { rate: this.#rate, offsetMs: 0 };
    const process = new SimProcess({ name: host.id, scheduler: this.#world.scheduler, pace });
    const keeper = new Keeper({ board: this.board, marks: this.marks(process), bootMs: () => host.bootMs });
    const step = (): void => {
      for (const id of Object.keys(keeper.follow()?.homes ?? {})) void this.#renew(keeper, id);
      process.clock.after(SHORT.renewMs, step);
    };
    this.#running = { process, keeper };
    step();
  }

  /** It stays down until the daemon starts it again. */
  kill(): void {
    this.#running?.process.kill();
    this.#running = undefined;
  }

  /** For a power failure, or when no lease is left. */
  remove(): void {
    this.kill();
    this.#memory.clear();
  }

  async #renew(keeper: Keeper, leaseId: string): Promise<void> {
    const { links, workers } = this.#world;
    const [home, standby, { route }] = [this.#host, workers.get(this.standbyIds.get(leaseId) ?? ""), this];
    const renewal = keeper.renewal(leaseId, route);
    if (renewal === undefined || standby === undefined) return;
    const cross = async (from: Host, to: Host): Promise<void> => {
      if (route === "relayed") await passThrough(from);
      await links.cross([from.id, to.id]);
      if (route === "relayed") await passThrough(to);
    };
    await cross(home, standby);
    const grant = standby.keeper.#running?.keeper.granter(leaseId)?.answer(renewal);
    if (grant === undefined) return;
    await cross(standby, home);
    this.#running?.keeper.take(leaseId, grant);
  }

  #slot<T>(name: string): Slot<T> {
    return {
      read: () => this.#memory.get(name) as T | undefined,
      write: (value) => void this.#memory.set(name, value),
      remove: () => void this.#memory.delete(name),
    };
  }
}

/** Resolves when the host's daemon runs, and never if it has none. */
function passThrough({ daemon }: Host): Promise<void> {
  return new Promise((resolve) => daemon?.process.run(resolve));
}
