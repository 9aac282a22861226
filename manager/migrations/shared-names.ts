// Under 0.4.0, everyone on a deployer's network resolved the aliases and host names that the deployer chose there. The
// network records those that a service or container from outside would no longer resolve in the same way.

import { equalValues } from "../../proto/base/equal.ts";
import { unlessInvalid } from "../../proto/base/errors.ts";
import { shortList } from "../../proto/base/text.ts";
import { deployersOf } from "../../proto/model/network/deployers.ts";
import type { NormalizedService } from "../../proto/model/objects.ts";
import { isOnNetwork } from "../../proto/model/task/networks.ts";
import { hostnameOf } from "../../proto/model/task/template-context.ts";
import type { Objects } from "../store/kinds.ts";
import { liveServices } from "../store/lookups.ts";
import type { ReadTx } from "../store/tx.ts";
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

/** The deployers' names that have a dot, or that an outsider can also get from another service. */
function capturingNames(view: ReadTx, network: Objects["network"]): readonly string[] {
  const { id } = network;
  const users = view.users.all();
  const ownersOf = ({ spec }: Pick<NormalizedService | typeof network, "spec">): readonly string[] =>
    deployersOf(users, spec, [network]);
  const on = (networkId: string): readonly NormalizedService[] =>
    liveServices(view).filter((service) => isOnNetwork(service.spec.task, networkId));
  const deployers = ownersOf(network);
  const hasSameDeployers = (service: NormalizedService): boolean => equalValues(ownersOf(service), deployers);
  const names = deployers.flatMap((deployer) => {
    const isTheirs = (service: NormalizedService): boolean => ownersOf(service).includes(deployer);
    const outsiders = on(id).filter((service) => !isTheirs(service));
    if (outsiders.length === 0 && !view.attachments.all().some(({ networkId }) => networkId === id)) return [];
    const reached = new Set(outsiders.flatMap((service) => service.spec.task.networks.map(({ target }) => target)));
    const rivals = new Set(
      [...reached].flatMap((target) =>
        on(target).flatMap((service) =>
          hasSameDeployers(service) ? [] : [service.spec.name, ...namesOn(view, service, target)],
        ),
      ),
    );
    const chosen = on(id).flatMap((service) => (isTheirs(service) ? namesOn(view, service, id) : []));
    return chosen.filter((name) => name.includes(".") || rivals.has(name));
  });
  return [...new Set(names)].sort();
}

function namesOn(view: ReadTx, { id, spec }: NormalizedService, networkId: string): readonly string[] {
  const hostnames = view.tasks.byService(id).flatMap((task) => {
    const node = view.nodes.get(task.nodeId)?.description;
    const platform = node?.platform ?? { architecture: "", os: "" };
    return (node && unlessInvalid(() => hostnameOf(task, { ...node, platform }))) ?? [];
  });
  const aliases = spec.task.networks.flatMap((each) => (each.target === networkId ? each.aliases : []));
  return [...aliases, ...hostnames].filter((name) => name !== "").map((name) => name.toLowerCase());
}
