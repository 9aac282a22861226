// Networks with their users, and the published ports.

import { isSwarmError, notFound } from "../../../../../proto/base/errors.ts";
import { isDirect } from "../../../../../proto/model/network/driver.ts";
import { hasEncryptedOption } from "../../../../../proto/model/network/encryption.ts";
import { effectivePorts, isIngressPort, protocolName, addressPrefix } from "../../../../../proto/model/network/port.ts";
import { addressesOn, usesNetwork } from "../../../../../proto/model/network/users.ts";
import { nodeNameOf } from "../../../../../proto/model/node.ts";
import { activeServices } from "../find.ts";
import type { NormalizedNetwork, NormalizedService } from "../../../../../proto/model/objects.ts";
import { labelTexts } from "../../../../client/describe/labels.ts";
import type { NetworkDetail, NetworkRow, NetworkUsage, PortRow } from "../../../api/resources.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";
import type { ViewContext } from "../../handlers.ts";
import { taskRow } from "../task-row.ts";
import { byName } from "../../../api/order.ts";

const TASKS_MAX = 1_000;
const NO_USAGE: NetworkUsage = { subnets: [], containers: [], warnings: [] };

export function networkRows(snapshot: Snapshot): readonly NetworkRow[] {
  const services = servicesOf(snapshot);
  return [...snapshot.networks.values()]
    .map((network) => ({
      ...outline(network),
      services: services.filter((service) => usesNetwork(service, network)).map(({ spec }) => spec.name),
    }))
    .sort(byName);
}

export function portRows(snapshot: Snapshot): readonly PortRow[] {
  return servicesOf(snapshot)
    .flatMap((service) => effectivePorts(service).map((port) => ({ service: service.spec.name, port })))
    .sort((a, b) => a.port.publishedPort - b.port.publishedPort)
    .map(({ port, service }) => ({
      service,
      published: `${addressPrefix(port)}${port.publishedPort || "any"}/${protocolName(port.protocol)}`,
      target: port.targetPort,
      isIngress: isIngressPort(port),
    }));
}

export async function networkDetail(context: ViewContext, name: string): Promise<NetworkDetail> {
  const { isPast, snapshot } = context;
  const network = [...snapshot.networks.values()].find(({ spec }) => spec.name === name) ?? snapshot.networks.get(name);
  if (network === undefined) throw notFound(`network ${name} not found`);
  const { id, ipam, meta, mtu, spec, vni } = network;
  const tasks = [...snapshot.tasks.values()].flatMap((task) => {
    const addresses = addressesOn(task, id);
    return addresses === undefined ? [] : { ...taskRow(snapshot, task), addresses };
  });
  return {
    ...outline(network),
    gateways: ipam.map(({ gateway }) => gateway),
    mtu,
    vni,
    createdAtMs: meta.createdAtMs,
    labels: labelTexts(spec.labels).toSorted(),
    options: labelTexts(spec.options).toSorted(),
    services: servicesOf(snapshot)
      .filter((service) => usesNetwork(service, network))
      .map((service) => ({
        name: service.spec.name,
        addresses: (service.endpoint?.virtualAddresses ?? []).flatMap((vip) =>
          vip.networkId === id ? vip.address : [],
        ),
        aliases: service.spec.task.networks.find(({ target }) => target === id)?.aliases ?? [],
      })),
    tasks: tasks.sort(byName).slice(0, TASKS_MAX),
    tasksOmitted: Math.max(0, tasks.length - TASKS_MAX),
    usage: isPast ? NO_USAGE : await usageOf(context, id),
  };
}

async function usageOf({ control, signal, snapshot }: ViewContext, ref: string): Promise<NetworkUsage> {
  try {
    const { tasks, use, warnings } = await control.getNetwork({ ref }, { signal });
    const containers = tasks
      .filter(({ serviceId }) => serviceId === "")
      .map(({ addresses, id, name, nodeId }) => ({
        id,
        name,
        nodeId,
        node: nodeNameOf(snapshot.nodes, nodeId),
        addresses,
      }));
    return { subnets: use, containers, warnings };
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return { ...NO_USAGE, warnings: [`address usage is not available: ${error.message}`] };
  }
}

function outline({ id, ipam, spec }: NormalizedNetwork): Omit<NetworkRow, "services"> {
  const { attachable, driver, ingress, internal, name } = spec;
  const traits = Object.entries({
    ingress,
    internal,
    attachable,
    encrypted: hasEncryptedOption(spec),
    direct: isDirect(spec),
  });
  return {
    id,
    name,
    driver,
    traits: traits.flatMap(([trait, holds]) => (holds ? trait : [])),
    subnets: ipam.map(({ subnet }) => subnet),
  };
}

function servicesOf(snapshot: Snapshot): readonly NormalizedService[] {
  return activeServices(snapshot).sort((a, b) => byName(a.spec, b.spec));
}
