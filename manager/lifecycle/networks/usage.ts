// Finds the users of a network and counts its allocated addresses.

import { type Reason, because } from "../../../proto/base/reason.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { NetworkTask, SubnetUse } from "../../../proto/gen/control.ts";
import { addressesOn, usesNetwork } from "../../../proto/model/network/users.ts";
import type { NormalizedNetwork, NormalizedService } from "../../../proto/model/objects.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { isOnNetwork } from "../../../proto/model/task/networks.ts";
import { wantsToRun } from "../../../proto/model/task/state.ts";
import { offsetOf, spanOf } from "../../mechanisms/addresses/span.ts";
import { isUpdateHeld } from "../../../proto/model/service/update-plan.ts";
import { UNTIL_UPDATED, specStillNeeded } from "../../../proto/model/service/working-spec.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { compareText } from "../../../proto/base/text.ts";

/** Address usage, in percent, at which warnings begin. */
const NEARLY_FULL = 75;

/** Returns the attached services. For the ingress network, these are the services with ingress ports or routes. */
export function servicesOn(view: ReadTx, network: NormalizedNetwork): readonly NormalizedService[] {
  return view.services.all().filter((service) => usesNetwork(service, network));
}

/** Returns the attached tasks that have not exited and the standalone containers, sorted by name. */
export function networkTasks(view: ReadTx, networkId: string): readonly NetworkTask[] {
  const found = view.tasks.byNetwork(networkId).flatMap((task): readonly NetworkTask[] => {
    const addresses = addressesOn(task, networkId);
    if (addresses === undefined) return [];
    const { id, nodeId, serviceId } = task;
    return [{ id, name: taskName(task), serviceId, nodeId, addresses }];
  });
  for (const { addresses, id, names, nodeId } of view.attachments.byNetwork(networkId))
    found.push({ id, name: names[0] ?? "", serviceId: "", nodeId, addresses });
  return found.sort((a, b) => compareText(a.name, b.name) || compareText(a.id, b.id));
}

/** Describes a user that blocks the network's removal, such as "service web" or "task web.1". */
export function userOf(
  view: ReadTx,
  networkId: string,
): { readonly text: string; readonly reason?: Reason } | undefined {
  const service = view.services
    .all()
    .find(({ pendingDelete, spec }) => !pendingDelete && isOnNetwork(spec.task, networkId));
  if (service !== undefined) return { text: `service ${service.spec.name}`, reason: because("network-attached") };
  const updating = view.services.all().find((each) => !each.pendingDelete && mayNeedAgain(view, each, networkId));
  if (updating !== undefined)
    return { text: `service ${updating.spec.name} ${UNTIL_UPDATED}`, reason: because("needed-by-update") };
  const [task] = networkTasks(view, networkId);
  if (task?.serviceId === "")
    return {
      text: `container ${task.name} on node ${view.nodes.get(task.nodeId)?.description.hostname ?? task.nodeId}`,
      reason: because("network-attached"),
    };
  if (task !== undefined) return { text: `task ${task.name} (${task.id}), which has not stopped yet` };
  // A service holds its virtual IP until the allocator releases it.
  const [holder] = view.services.byNetwork(networkId);
  return holder === undefined ? undefined : { text: `service ${holder.spec.name}, which still has an address there` };
}

/** Whether an unfinished update may still create a task with an earlier spec that uses the network. */
function mayNeedAgain(view: ReadTx, service: NormalizedService, networkId: string): boolean {
  const heldBack = isUpdateHeld(service.updateStatus) ? view.tasks.byService(service.id) : [];
  const specs = heldBack.filter((task) => wantsToRun(task.desiredState)).map(({ spec }) => spec);
  return [specStillNeeded(service)?.task, ...specs].some((spec) => spec !== undefined && isOnNetwork(spec, networkId));
}

/** Returns the address usage of each subnet. */
export function usageOf(view: ReadTx, network: NormalizedNetwork): SubnetUse[] {
  const addresses = [
    ...networkTasks(view, network.id).flatMap((task) => task.addresses),
    ...(network.spec.ingress ? view.nodes.all().flatMap((node) => node.ingressAddresses) : []),
  ];
  for (const { endpoint } of view.services.byNetwork(network.id))
    for (const { address, networkId } of endpoint?.virtualAddresses ?? [])
      if (networkId === network.id) addresses.push(address);
  return network.ipam.map((config) => {
    const span = spanOf(config);
    const used = addresses.filter((address) => offsetOf(span, address) !== undefined).length;
    return { subnet: config.subnet, total: span.total, used };
  });
}

/** Returns a warning for each nearly full subnet. Skips counting if all possible holders would fit. */
export function usageWarnings(view: ReadTx, network: NormalizedNetwork): WarningText[] {
  const holders =
    view.tasks.byNetwork(network.id).length + view.services.count() + view.nodes.count() + view.attachments.count();
  if (network.ipam.every((config) => holders * 100 < spanOf(config).total * NEARLY_FULL)) return [];
  return usageOf(view, network).flatMap(({ subnet, total, used }) => {
    if (used * 100 < total * NEARLY_FULL) return [];
    const share = total === 0 ? 100 : Math.floor((used * 100) / total);
    return [
      asWarning(
        "network-full",
        `network ${network.spec.name} is ${share}% full: ${used} of the ${total} addresses of ${subnet} are in use; ` +
          "new tasks will stay pending when none is left",
      ),
    ];
  });
}
