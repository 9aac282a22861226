// Fills in the settings that older clusters do not store.

import { type ClusterSpec, VolumePolicy } from "../../../proto/gen/specs.ts";
import { tunnelPortOf } from "../../../proto/model/network/encryption.ts";
import type { Changes, Migration } from "./migration.ts";

/**
 * Without a volume policy, a task started without its data if that was unavailable. Such a cluster gets the new
 * default, because waiting for a volume stops no running task.
 */
export const WAIT_FOR_VOLUMES: Migration = {
  name: "volume policy",
  level: 5,
  when: "at once",
  changes: settings(({ onVolumeUnavailable }) => ({ onVolumeUnavailable: onVolumeUnavailable ?? VolumePolicy.WAIT })),
};

/**
 * An older cluster keeps isolation off, because it would cut the connections between services that share no network.
 */
export const ISOLATION_OFF: Migration = {
  name: "network isolation",
  level: 5,
  when: "at once",
  changes: settings(({ networkIsolation }) => ({ networkIsolation: networkIsolation ?? false })),
  *oldBehavior(view) {
    if (view.clusters.all()[0]?.spec.networkIsolation === false)
      yield {
        id: "network-isolation-off",
        detail: "network isolation is off, so a container can reach unpublished ports of tasks on other networks",
        remedy:
          'give services that talk to each other a common network, then run "tsswarm swarm update --network-isolation"',
      };
  },
};

/**
 * An older cluster stays unencrypted, because encryption would cut off nodes whose firewall blocks the tunnel's port.
 * An absent setting already means off, so nothing is written.
 */
export const ENCRYPTION_OFF: Migration = {
  name: "data path encryption",
  level: 5,
  when: "at once",
  changes: {},
  *oldBehavior(view) {
    const [cluster] = view.clusters.all();
    if (cluster !== undefined && cluster.spec.encryptDataPath === undefined)
      yield {
        id: "data-path-unencrypted",
        detail: "traffic between nodes is not encrypted, except on networks with the option encrypted",
        remedy: `allow ${tunnelPortOf(cluster.spec)}/udp between the nodes and run "tsswarm swarm update --encrypt-data-path", or confirm a private network with --encrypt-data-path=false`,
      };
  },
};

export const ADDRESS_POOLS: Migration = {
  name: "address pools",
  level: 5,
  when: "at once",
  changes: settings(({ addressPools }) => ({
    addressPools: addressPools.length > 0 ? addressPools : [{ base: "10.0.0.0/8", size: 16 }],
  })),
};

function settings(change: (spec: ClusterSpec) => Partial<ClusterSpec>): Changes {
  return { cluster: (cluster) => ({ ...cluster, spec: { ...cluster.spec, ...change(cluster.spec) } }) };
}
