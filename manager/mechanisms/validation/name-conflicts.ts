// Rejects service names that would collide in a network's DNS, which ignores case and reserves `tasks.NAME` for the
// tasks of a service. Only joining a network is checked, so existing services keep their names.

import { SwarmError } from "../../../proto/base/errors.ts";
import { HOST_DRIVER, NULL_DRIVER } from "../../../proto/model/network/driver.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { fieldError } from "./fields.ts";

const OF_TASKS = /^tasks\./i;

/** Throws if the name is ambiguous on a network that the service is joining. `id` is the service's own ID. */
export function checkDnsNames(view: ReadTx, id: string, spec: NormalizedServiceSpec): void {
  const before = view.services.get(id)?.spec.task.networks.map(({ target }) => target) ?? [];
  const joined = new Set(
    spec.task.networks
      .map(({ target }) => target)
      .filter((target) => !before.includes(target) && hasNames(view, target)),
  );
  const [first] = joined;
  if (first === undefined) return;
  const { name } = spec;
  if (OF_TASKS.test(name))
    throw fieldError(
      "name",
      `service ${name} cannot join network ${networkName(view, first)}: the DNS name ${name} is reserved for the tasks of service ${name.replace(OF_TASKS, "")}; choose a name that does not begin with "tasks."`,
    );
  for (const other of view.services.byDnsName(name)) {
    if (other.id === id || other.pendingDelete) continue;
    const shared = other.spec.task.networks.find(({ target }) => joined.has(target));
    if (shared !== undefined)
      throw new SwarmError(
        "AlreadyExists",
        `service ${name} cannot join network ${networkName(view, shared.target)}: its name conflicts with service ${other.spec.name}, because DNS names are case-insensitive; choose another name`,
      );
  }
}

function hasNames(view: ReadTx, networkId: string): boolean {
  const driver = view.networks.get(networkId)?.spec.driver;
  return driver !== undefined && driver !== HOST_DRIVER && driver !== NULL_DRIVER;
}

function networkName(view: ReadTx, networkId: string): string {
  return view.networks.get(networkId)?.spec.name ?? networkId;
}
