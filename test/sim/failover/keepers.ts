// Scenarios that depend on the keepers: pauses of the daemons, waivers, relayed renewals, and what a standby must assume.

import { callLeader } from "../mixed/control/leader-calls.ts";
import { FAILOVER_MS, type Scenario } from "./director.ts";
import { DISK_MS } from "./host.ts";
import { MANAGERS } from "./links.ts";

export const KEEPERS: Readonly<Record<string, Scenario>> = {
  "the daemons pause and restart, the keepers crash, and then the home loses its power": {
    maxLossSeconds: 15,
    play: async (director, { home, standby }) => {
      const { savedLease } = home;
      for (const { daemon } of [home, standby]) daemon?.process.pause();
      await director.keepsWriting(home, 20_000);
      director.heal();
      for (const host of [home, standby]) {
        host.keeper.kill();
        await director.keepsWriting(home, 4_000);
        host.restart("daemon");
      }
      await director.keepsWriting(home, 8_000);
      if (home.savedLease !== savedLease) throw new Error("the lease was disarmed");
      await director.isProtected();
      home.powerOff();
      await director.takesOver(standby, 30_000);
    },
  },
  "the home dies during a waiver, and the standby reboots": {
    maxLossSeconds: 15,
    play: async (director, { home, standby }) => {
      standby.daemon?.process.pause();
      await director.keepsWriting(home, 20_000);
      home.powerOff();
      standby.restart("host");
      await director.keepsHome(home, 70_000);
    },
  },
  "the standby cannot write its mark, and reboots": {
    maxLossSeconds: 15,
    play: async (director, { home, standby }) => {
      standby.diskMs = FAILOVER_MS;
      director.world.links.cut(home.id, [MANAGERS]);
      await director.wait(20_000);
      director.isolate(home);
      standby.diskMs = DISK_MS;
      standby.restart("host");
      await director.takesOver(standby);
    },
  },
  "a long renewal is followed by short ones": {
    maxLossSeconds: 120,
    play: async (director, { home, standby }) => {
      for (const route of ["relayed", "direct"] as const) {
        home.keeper.route = route;
        await director.wait(1_000);
      }
      director.isolate(home);
      await director.takesOver(standby);
    },
  },
  "the standby reboots after a long renewal": {
    maxLossSeconds: 120,
    play: async (director, { home, standby }) => {
      home.keeper.route = "relayed";
      await director.wait(1_000);
      director.isolate(home);
      standby.restart("host");
      await director.takesOver(standby);
    },
  },
  "the leader removes the lease while the home's daemon pauses": {
    maxLossSeconds: 15,
    play: async (director, { home, standby }) => {
      home.daemon?.process.pause();
      void callLeader(director.world, ({ store }) =>
        store.update((tx) => {
          for (const job of tx.volumeJobs.byNode(standby.id)) tx.volumeJobs.remove(job.id);
        }),
      );
      await director.keepsWriting(home, 20_000);
      director.heal();
      await director.keepsWriting(home, 15_000);
    },
  },
};
