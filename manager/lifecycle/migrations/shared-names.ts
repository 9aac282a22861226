// Under 0.4.0, everyone on a deployer's network resolved the aliases and host names that the deployer chose there. The
// network records those that a service or container from outside would no longer resolve in the same way.

import { shortList } from "../../../proto/base/text.ts";
import { capturingNames } from "../users/shared-names.ts";
import type { Migration } from "./migration.ts";

export const SHARED_NAMES: Migration = {
  name: "DNS names that deployers chose for others",
  level: 5,
  when: "after the upgrade",
  changes: {
    network: (network, view) => {
      const names = network.sharedNames === undefined ? capturingNames(view, network) : [];
      return names.length === 0 ? network : { ...network, sharedNames: { names: [...names] } };
    },
  },
  *oldBehavior(view) {
    for (const network of view.networks.all()) {
      const { sharedNames, spec } = network;
      const names = sharedNames && capturingNames(view, network).filter((name) => sharedNames.names.includes(name));
      if (names !== undefined && names.length > 0)
        yield {
          id: `deployer-names/${spec.name}`,
          detail: `on network ${spec.name}, a deployer decides what others get for ${shortList(names, 5)}`,
          remedy: "connect the other services through a network outside the deployer's stacks, and grant that network",
        };
    }
  },
};
