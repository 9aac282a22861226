// Finds the names on a deployer's network that others there resolve differently because it has a deployer.

import { equalValues } from "../../../proto/base/equal.ts";
import { unlessInvalid } from "../../../proto/base/errors.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import { deployersOf } from "../../../proto/model/network/deployers.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { isOnNetwork } from "../../../proto/model/task/networks.ts";
import { hostnameOf } from "../../../proto/model/task/template-context.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { Objects } from "../../persistence/store/kinds.ts";
import { liveServices } from "../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";

/**
 * Call it after a change to a user. Once a network has a deployer, their aliases and host names with a dot stop
 * resolving for other services there. Its first deployer did not choose the existing ones, and others may rely on them,
 * so they are recorded as shared. Short names are not recorded: they go on resolving, and must not hide another
 * service.
 */
export function keepDottedNames(tx: WriteTx, usersBefore: readonly NormalizedUser[]): void {
  if (!isMigrated(tx, 5)) return;
  const users = tx.users.all();
  for (const network of tx.networks.all()) {
    const has = (among: readonly NormalizedUser[]): boolean => deployersOf(among, network.spec, [network]).length > 0;
    if (has(usersBefore) || !has(users)) continue;
    const names = capturingNames(tx, network).filter((name) => name.includes("."));
    if (names.length > 0) tx.networks.update({ ...network, sharedNames: { names } });
  }
}

/** The deployers' names that have a dot, or that an outsider can also get from another service. */
export function capturingNames(view: ReadTx, network: Objects["network"]): readonly string[] {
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
