// Scenarios in which a failover group changes.

import { LOCAL } from "../../support/clusters/network-control.ts";
import { FAILOVER_MS, type Scenario } from "./director.ts";
import { memberSpec } from "./world.ts";

export const GROUPS: Readonly<Record<string, Scenario>> = {
  "a service joins the group, fails over with it, and is removed while the next home is down": {
    isGroup: true,
    play: async (director, { home, standby }) => {
      const { failovers, hosts } = director.world;
      director.send((control) => control.createService({ spec: memberSpec() }, LOCAL));
      await director.expect("the lease covers the new volume", FAILOVER_MS, () => failovers.leased.length === 3);
      await director.isProtected();
      home.powerOff();
      await director.expect(
        "both services run again",
        FAILOVER_MS,
        () => standby.acceptsWrites && hosts.tasks().length === 2,
      );
      await director.isProtected();
      const next = director.host(failovers.armedStandbyId);
      director.isolate(standby);
      await director.expect("the standby is asked to take over", FAILOVER_MS, () => failovers.isExpiring);
      director.send((control) => control.removeService({ ref: memberSpec().name }, LOCAL));
      await director.takesOver(next);
    },
  },
};
