// Scenarios in which a deposed leader or a restored state does not know the latest lease or failover.

import { defined } from "../../../proto/base/assert.ts";
import { FAILOVER_MS, type Scenario } from "./director.ts";
import { MANAGERS } from "./links.ts";
import { backUp } from "./state-restore.ts";

export const STALE_MANAGERS: Readonly<Record<string, Scenario>> = {
  "a promoted standby gets its lease job again": {
    maxLossSeconds: 120,
    play: async (director, { home, standby }) => {
      const sendOldJobs = standby.session.rememberJobs();
      director.world.links.cut(home.id, [MANAGERS]);
      await director.takesOver(standby);
      sendOldJobs();
      await director.wait(15_000);
    },
  },
  "an earlier standby grants again": {
    replicas: 3,
    play: async (director, { home, standby }) => {
      const { failovers, links } = director.world;
      const sendOldJobs = home.session.rememberJobs();
      links.cut(standby.id, [MANAGERS]);
      await director.expect("another standby", 120_000, () => (failovers.armedStandbyId ?? standby.id) !== standby.id);
      sendOldJobs();
      await director.takesOver(director.host(failovers.armedStandbyId));
    },
  },
  "a leader without a quorum is asked to disarm": {
    play: async (director, { home, standby }) => {
      const leader = director.leader();
      const followers = director.world.machines.filter((each) => each !== leader);
      for (const follower of followers) follower.kill("keep");
      await director.disarm(home);
      director.isolate(home);
      leader.kill("keep");
      for (const follower of followers) follower.boot();
      await director.takesOver(standby);
    },
  },
  "a restored state has a lease that was disarmed": {
    play: async (director, { home }) => {
      // The leader keeps the lease of a home that is down.
      director.world.links.cut(home.id, [MANAGERS]);
      await director.wait(15_000);
      const restore = defined(backUp(director.world), "the backup");
      director.heal();
      await director.disarm(home);
      director.isolate(home);
      await restore();
      await director.keepsWriting(home, FAILOVER_MS);
    },
  },
  "a restored state lacks the failover": {
    play: async (director, { home, standby }) => {
      const restore = defined(backUp(director.world), "the backup");
      director.isolate(home);
      await director.takesOver(standby);
      await restore();
      director.heal();
      for (const host of director.world.workers.values()) if (host !== home) director.isolate(host);
      await director.wait(12_000);
    },
  },
};
