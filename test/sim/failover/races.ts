// Sequences of faults on the workers that each depend on one rule of the lease, and that random faults rarely produce.

import { type Director, FAILOVER_MS, type Scenario } from "./director.ts";
import { DISK_MS, type Host } from "./host.ts";
import { MANAGERS } from "./links.ts";

export const RACES: Readonly<Record<string, Scenario>> = {
  "replication slows down and stalls while the home cannot disarm": {
    isPrecedingRelease: true,
    play: async (director, { home, standby }) => {
      const { snapshotMs } = standby;
      standby.diskMs = 8_000;
      director.world.links.cut(home.id, [MANAGERS]);
      await director.expect("a slow transfer ends", 30_000, () => standby.snapshotMs > snapshotMs);
      standby.diskMs = FAILOVER_MS;
      await director.takesOver(standby);
    },
  },
  "the standby's daemon restarts during its wait": {
    play: async (director, { home, standby }) => {
      director.world.links.cut(home.id, [MANAGERS]);
      await director.isChosen(standby);
      standby.restart("daemon");
      await director.takesOver(standby);
    },
  },
  "the home's disk hangs before the guard starts": {
    play: async (director, { home, standby }) => {
      await director.disarm(home);
      home.diskMs = 60_000;
      await beginsToArm(director, home);
      home.diskMs = DISK_MS;
      director.world.links.cut(home.id, [standby.id]);
      await isolateIfArmed(director, home, 70_000);
    },
  },
  "a request to arm arrives after the disarming": {
    play: async (director, { home }) => {
      await director.disarm(home);
      await beginsToArm(director, home);
      director.world.links.set([home.id, MANAGERS], 15_000);
      await director.wait(1_000);
      director.heal();
      await isolateIfArmed(director, home, 20_000);
    },
  },
  "an armed home reboots without its standby": {
    play: async (director, { home, standby }) => {
      director.world.links.cut(home.id, [standby.id]);
      director.world.links.set([home.id, MANAGERS], 2 * FAILOVER_MS);
      home.restart("host");
      await director.expect("the task restarts", 30_000, () => home.hasWriter);
      director.isolate(home);
      await director.takesOver(standby);
    },
  },
  "a grant arrives after the promotion": {
    maxLossSeconds: 120,
    play: async (director, { home, standby }) => {
      director.world.links.cut(home.id, [MANAGERS]);
      director.world.links.set([standby.id, home.id], 60_000);
      await director.takesOver(standby);
      await director.wait(20_000);
    },
  },
  "clock readings from before a reboot come back": {
    play: async (director, { home, standby }) => {
      await director.disarm(home);
      await director.wait(10_000);
      // The delayed grants arrive when the new clock shows about the same time.
      const { bootMs } = home;
      standby.diskMs = bootMs + FAILOVER_MS;
      director.world.links.set([standby.id, home.id], bootMs + 4_000);
      await director.wait(4_000);
      director.world.links.heal();
      home.restart("host");
      await isolateIfArmed(director, home, bootMs + 10_000);
    },
  },
};

function beginsToArm(director: Director, home: Host): Promise<void> {
  return director.expect("the home takes a lease", 90_000, () => home.daemon?.holder.lease !== undefined);
}

/** A lease that is wrongly armed does harm only if a failover follows. */
async function isolateIfArmed(director: Director, home: Host, withinMs: number): Promise<void> {
  if (!(await director.wait(withinMs, () => director.world.failovers.armedStandbyId !== undefined))) return;
  director.isolate(home);
  await director.wait(FAILOVER_MS);
}
