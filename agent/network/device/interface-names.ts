// Chooses the names of a task's interfaces. With network isolation, its networks start at eth0, ingress follows them
// and the default bridge is last. Without it, the bridge is eth0, the networks follow, and ingress is ingress0. In a
// task that may forward traffic as under Compose, eth0 is the interface with the default route.

import type { NetworkWorker } from "../../../native/index.ts";
import type { AttachedNetwork, NetworkTable } from "../component.ts";
import { NamespaceClient } from "../mesh/namespace-client.ts";
import { deviceOf } from "../overlay/plan.ts";
import type { NetworkRequest } from "../request.ts";
import { isBridged, isForwarder } from "../task-mode.ts";
import { deviceIn } from "./container-interface.ts";
import { isMacvlan } from "./macvlan.ts";

/** Which interface is eth0. */
export type Naming = "bridge first" | "networks first" | "ingress first";

export function chooseNaming(
  request: NetworkRequest,
  table: Pick<NetworkTable, "networks">,
  isIsolated: boolean,
): Naming {
  const networks = request.networks.flatMap(({ networkId }) => table.networks.get(networkId) ?? []);
  // Programs on a physical network, such as DHCP servers, expect that one as eth0.
  if (isForwarder(request) && isBridged(request, table.networks) && !networks.some(isMacvlan))
    return networks.some(({ ingress }) => ingress) ? "ingress first" : "bridge first";
  return isIsolated && networks.length > 0 ? "networks first" : "bridge first";
}

/** Names the interfaces from eth0 up, with the service's networks in their order. */
export function withNames(attachments: readonly AttachedNetwork[], naming: Naming): readonly AttachedNetwork[] {
  if (naming === "bridge first") return attachments;
  const rank = ({ network }: AttachedNetwork): number => Number(network.ingress !== (naming === "ingress first"));
  return attachments
    .toSorted((a, b) => rank(a) - rank(b))
    .map((attachment, at) => ({ ...attachment, interfaceName: `eth${at}` }));
}

/** How a running container was attached. The cluster's setting or the release may have changed since it started. */
export async function findNaming(
  worker: NetworkWorker,
  container: { readonly pid: number; readonly attachments: readonly AttachedNetwork[] },
): Promise<Naming> {
  const space = new NamespaceClient({ worker, path: "" });
  for (const naming of ["networks first", "ingress first"] as const) {
    const [first] = withNames(container.attachments, naming);
    const mac = first && deviceOf(first)?.mac;
    if (mac !== undefined && (await deviceIn(space, { pid: container.pid, mac }))?.name === "eth0") return naming;
  }
  return "bridge first";
}
