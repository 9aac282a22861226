// The steps that the scenarios of the failover workload are made of.

import type { ClusterControl } from "../../../manager/mechanisms/calls/cluster-control.ts";
import { defined } from "../../../proto/base/assert.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { DISARM_MS } from "../../../proto/model/volume/lease.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { WORKERS } from "../initial-objects.ts";
import type { Machine } from "../machine.ts";
import { callLeader } from "../mixed/control/leader-calls.ts";
import type { Stage } from "../workload.ts";
import { DISK_MS, type Host } from "./host.ts";
import { MANAGERS } from "./links.ts";
import { type Settings, type World, homeIn } from "./world.ts";

/** Enough for a failover, the backoff of its jobs, a new replica and the wait between two leases. */
const RECOVERY_MS = 300_000;
/** Enough for a failover, if the leader is willing. */
export const FAILOVER_MS = 130_000;

export interface Scenario extends Settings {
  readonly isPrecedingRelease?: boolean;
  /** Begins while the volume is protected. */
  readonly play: (director: Director, roles: { readonly home: Host; readonly standby: Host }) => Promise<unknown>;
}

export class Director {
  readonly world: World;
  readonly #stage: Stage;

  constructor(world: World, stage: Stage) {
    this.world = world;
    this.#stage = stage;
  }

  host(id: string | undefined): Host {
    return defined(this.world.workers.get(id ?? ""), "the host");
  }

  leader(): Machine {
    const { admin, machines } = this.world;
    return defined(
      machines.find(({ name }) => name === admin().leader()?.name),
      "the leader",
    );
  }

  wait(ms: number, isOver: () => boolean = () => false): Promise<boolean> {
    return this.#stage.until(ms, isOver);
  }

  async expect(what: string, ms: number, condition: () => boolean): Promise<void> {
    if (!(await this.wait(ms, condition))) throw new Error(`not within ${ms} ms: ${what}`);
  }

  async keepsWriting(host: Host, ms: number): Promise<void> {
    if (await this.wait(ms, () => !host.acceptsWrites)) throw new Error(`${host.id} stops accepting writes`);
  }

  async keepsHome(host: Host, ms: number): Promise<void> {
    if (await this.wait(ms, () => this.world.failovers.homeId !== host.id)) throw new Error(`${host.id} is replaced`);
  }

  isChosen(host: Host): Promise<void> {
    return this.expect(`${host.id} becomes the home`, FAILOVER_MS, () => this.world.failovers.homeId === host.id);
  }

  takesOver(host: Host, ms: number = FAILOVER_MS): Promise<void> {
    return this.expect(`${host.id} takes over`, ms, () => host.acceptsWrites);
  }

  isolate({ id }: Host): void {
    this.world.links.cut(id, [MANAGERS, ...WORKERS]);
  }

  /** Does not wait for the response, and tolerates a rejection. */
  send(command: (control: ClusterControl) => Promise<unknown>): void {
    callLeader(this.world, ({ control }) => command(control)).catch((error: unknown) => {
      if (!isSwarmError(error)) throw error;
      this.world.trace(`a command fails: ${error.message}`);
    });
  }

  async disarm({ daemon }: Host): Promise<void> {
    daemon?.process.run(() => void daemon.holder.disarm({ reason: "it is planned", planned: true }, LOCAL.signal));
    await this.wait(DISARM_MS, () => daemon?.holder.lease === undefined);
  }

  /** A planned stop. */
  async stop(host: Host, what: "daemon" | "host"): Promise<void> {
    const { daemon } = host;
    if (daemon === undefined) return;
    daemon.stopping = what;
    if (what === "daemon") {
      daemon.process.run(() => {
        daemon.book.isStopped = true;
        daemon.book.publish();
      });
      if (daemon.holder.lease?.isShort !== true) await this.disarm(host);
      host.killDaemon();
    } else {
      await this.wait(60_000, () => daemon.mayShutDown);
      host.powerOff();
    }
  }

  heal(): void {
    const { links, machines, trace, workers } = this.world;
    trace("the faults end");
    links.heal();
    for (const machine of machines) {
      machine.resume();
      machine.boot();
    }
    for (const host of workers.values()) {
      host.diskMs = DISK_MS;
      host.start();
    }
  }

  isProtected(): Promise<void> {
    const { admin, failovers, hosts } = this.world;
    return this.expect("the volume is protected", RECOVERY_MS, () => {
      if (failovers.armedStandbyId === undefined || hosts.tasks().length !== failovers.serviceCount) return false;
      const view = admin().leader()?.store.view();
      return (
        view !== undefined && homeIn(view)?.protection?.problem === "" && this.host(failovers.homeId).acceptsWrites
      );
    });
  }
}
