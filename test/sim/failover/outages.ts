// What must happen to a protected volume in each kind of outage, planned stop and manual failover.

import { VERSION } from "../../../proto/model/levels.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { FAILOVER_MS, type Scenario } from "./director.ts";
import { MANAGERS } from "./links.ts";
import { VOLUME } from "./world.ts";

export const OUTAGES: Readonly<Record<string, Scenario>> = {
  "the home loses its power, and the next one does so together with the leader": {
    isGroup: true,
    play: async (director, { home, standby }) => {
      for (const { jobs } of director.world.workers.values()) jobs.isPrompt = true;
      const [aloneMs, withLeaderMs] = home.engineVersion === VERSION ? [15_000, 20_000] : [90_000, 90_000];
      home.powerOff();
      await director.takesOver(standby, aloneMs);
      await director.isProtected();
      standby.powerOff();
      director.leader().kill("lose");
      await director.takesOver(director.host(director.world.failovers.armedStandbyId), withLeaderMs);
    },
  },
  "the quorum is lost": {
    play: (director, { home }) => {
      for (const machine of director.world.machines.slice(1)) machine.kill("keep");
      return director.keepsWriting(home, 120_000);
    },
  },
  "the home loses the managers": {
    maxLossSeconds: 120,
    play: (director, { home, standby }) => {
      director.world.links.cut(home.id, [MANAGERS]);
      return director.takesOver(standby);
    },
  },
  "the home loses the standby, and then the managers": {
    play: async (director, { home, standby }) => {
      director.world.links.set([standby.id, home.id], "cut");
      await director.keepsWriting(home, 20_000);
      director.isolate(home);
      await director.keepsWriting(home, FAILOVER_MS);
    },
  },
  "the home's daemon hangs until the watchdog ends it": {
    play: async (director, { home }) => {
      home.daemon?.process.pause();
      await director.keepsHome(home, 120_000);
      home.killDaemon();
    },
  },
  "the home's daemon is stopped": {
    play: async (director, { home }) => {
      await director.stop(home, "daemon");
      await director.keepsWriting(home, 220_000);
      await director.keepsHome(home, 0);
    },
  },
  "the home shuts down": {
    play: async (director, { home, standby }) => {
      await director.stop(home, "host");
      await director.takesOver(standby, 15_000);
      if (director.world.failovers.situations["automatic failovers"] > 0) throw new Error("a shutdown fails over");
    },
  },
  "a failover is forced": {
    play: async (director, { home, standby }) => {
      director.world.links.cut(home.id, [MANAGERS]);
      await director.wait(25_000);
      director.send((control) =>
        control.failoverVolume({ name: VOLUME, nodeRef: "", force: true, dryRun: false }, LOCAL),
      );
      return director.takesOver(standby);
    },
  },
  "a failover is cancelled": {
    maxLossSeconds: 120,
    play: async (director, { home, standby }) => {
      director.world.links.cut(home.id, [MANAGERS]);
      // Only a forced failover leaves time to cancel it, while the standby waits for the lease to expire.
      await director.wait(15_000);
      home.keeper.route = "relayed";
      await director.wait(1_000);
      director.send((control) =>
        control.failoverVolume({ name: VOLUME, nodeRef: "", force: true, dryRun: false }, LOCAL),
      );
      await director.isChosen(standby);
      director.heal();
      await director.expect("the old writer stops", 30_000, () => !home.hasWriter);
      director.send((control) => control.cancelVolumeOperation({ kind: "failover", volume: VOLUME }, LOCAL));
      await director.takesOver(home);
    },
  },
};
