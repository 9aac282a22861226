// Checks a service's network attachments and published ports against the rest of the cluster, and resolves network
// names to IDs. The rest of the spec is validated without the store.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { networkOf, parseAddress, parseCidr } from "../../../proto/base/ip.ts";
import type { WarningText } from "../../../proto/base/warning.ts";
import {
  type EndpointSpec,
  type NetworkAttachmentConfig,
  type PortConfig,
  type ServiceSpec,
} from "../../../proto/gen/specs.ts";
import { HOST_DRIVER, NULL_DRIVER } from "../../../proto/model/network/driver.ts";
import type { NormalizedNetwork, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isIngressPort, printPort } from "../../../proto/model/network/port.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { USERNS_PRIVATE, usernsConflictText } from "../../../proto/model/task/userns.ts";
import { reservedPortsOf } from "../../mechanisms/addresses/reserved-ports.ts";
import { offsetOf, spanOf, subnetSpanOf } from "../../mechanisms/addresses/span.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { checkOptions } from "../routes/options.ts";
import { checkDnsNames } from "../../mechanisms/validation/name-conflicts.ts";
import { findNetwork } from "../networks/networks.ts";
import { usageWarnings } from "../networks/usage.ts";
import { invalidField, fieldError } from "../../mechanisms/validation/fields.ts";
import { checkRouteConflicts } from "../routes/conflicts.ts";
import { checkSources } from "../routes/sources.ts";
import { UP_LABEL } from "../../../proto/model/service/stack.ts";

/**
 * Replaces network names with IDs, and merges attachments to the same network. Throws if a network does not exist or
 * the attachment is invalid.
 */
export function withNetworkIds(view: ReadTx, spec: NormalizedServiceSpec): NormalizedServiceSpec {
  if (spec.task.networks.length === 0) return spec;
  const byId = new Map<string, NetworkAttachmentConfig>();
  spec.task.networks.forEach((attachment, index) => {
    const path = `task.networks[${index}]`;
    const network = networkNamed(view, attachment.target, path);
    const { id } = network;
    checkAttachment(network, spec, path);
    attachment.addresses.forEach((address, at) =>
      checkAddress(network, { path: `${path}.addresses[${at}]`, value: address }, spec),
    );
    const first = byId.get(id);
    if (first !== undefined && attachment.addresses.length > 0)
      throw fieldError(`${path}.target`, `network ${network.spec.name} is specified more than once`);
    byId.set(id, first === undefined ? { ...attachment, target: id } : merged(first, attachment));
  });
  return { ...spec, task: { ...spec.task, networks: [...byId.values()] } };
}

function merged(
  first: NetworkAttachmentConfig,
  { aliases, driverOptions }: NetworkAttachmentConfig,
): NetworkAttachmentConfig {
  return {
    ...first,
    aliases: [...new Set([...first.aliases, ...aliases])],
    driverOptions: { ...first.driverOptions, ...driverOptions },
  };
}

/** Replaces the IDs of existing networks with their names, for display. */
export function withNetworkNames<T extends ServiceSpec | undefined>(view: ReadTx, spec: T): T {
  if (spec?.task === undefined) return spec;
  const networks = spec.task.networks.map((attachment) => ({
    ...attachment,
    target: view.networks.get(attachment.target)?.spec.name ?? attachment.target,
  }));
  return { ...spec, task: { ...spec.task, networks } };
}

/** Like `checkClaims`, and also throws if a new route cannot get its certificate or use its options. */
export function checkConflicts(view: ReadTx, id: string, spec: NormalizedServiceSpec): void {
  checkClaims(view, id, spec);
  const [routed, before] = [{ id, routes: routesOf(spec) }, routesOf(view.services.get(id)?.spec ?? {})];
  checkSources(view, routed, before);
  checkOptions(view, routed, before);
}

/**
 * Throws if a name, port, route or static address belongs to another service, or a port is reserved by the cluster.
 * `id` is the service's own ID, so that it keeps what it already has.
 */
export function checkClaims(view: ReadTx, id: string, spec: NormalizedServiceSpec): void {
  checkRouteConflicts(view, id, spec);
  checkReservedPorts(view, spec, view.services.get(id)?.spec);
  checkDnsNames(view, id, spec);
  const attachments = spec.task.networks.filter(({ addresses }) => addresses.length > 0);
  const published = spec.endpoint.ports.filter(({ publishedPort }) => publishedPort !== 0);
  const ports = new Map(published.map((port) => [printPort(port), port]));
  if (attachments.length + ports.size === 0) return;
  for (const other of view.services.all()) {
    if (other.id === id || other.pendingDelete) continue;
    // A service that is only planned has no ID yet.
    const named = `service '${other.spec.name}'${other.id.startsWith(":") ? "" : ` (${other.id})`}`;
    for (const theirs of [...other.spec.endpoint.ports, ...(other.endpoint?.ports ?? [])])
      checkPort(ports.get(printPort(theirs)), { theirs, named }, spec);
    for (const attachment of attachments) checkSlots(attachment, other.spec, named);
  }
}

/** Warns about the service's networks that are nearly full. */
export function networkWarnings(view: ReadTx, { task }: NormalizedServiceSpec): WarningText[] {
  return task.networks.flatMap(({ target }) => {
    const network = view.networks.get(target);
    return network === undefined ? [] : usageWarnings(view, network);
  });
}

function networkNamed(view: ReadTx, ref: string, path: string): NormalizedNetwork {
  try {
    return findNetwork(view, ref);
  } catch (error) {
    if (!isSwarmError(error, "NotFound", "InvalidArgument")) throw error;
    throw new SwarmError(error.code, error.message, { details: { field: `${path}.target` }, cause: error });
  }
}

function checkAttachment(network: NormalizedNetwork, { endpoint, task }: NormalizedServiceSpec, path: string): void {
  const { driver, ingress, name } = network.spec;
  if (ingress)
    throw fieldError(
      `${path}.target`,
      `service cannot be explicitly attached to the ingress network "${name}": publish a port instead`,
    );
  if (driver !== HOST_DRIVER && driver !== NULL_DRIVER) return;
  if (task.networks.length > 1)
    throw fieldError(`${path}.target`, `network ${name} cannot be combined with other networks`);
  if (driver === HOST_DRIVER && task.container.usernsMode === USERNS_PRIVATE)
    throw fieldError(`${path}.target`, usernsConflictText(["--network host"]));
  checkNoIngressPorts(endpoint, name);
}

function checkNoIngressPorts({ ports }: EndpointSpec, name: string): void {
  const port = ports.find(isIngressPort);
  if (port === undefined) return;
  throw fieldError(
    `endpoint.ports[${ports.indexOf(port)}]`,
    name === "none"
      ? `port ${port.targetPort} cannot be published: the service is on network none`
      : `port ${port.targetPort} cannot be published: on network ${name}, tasks use the node's ports directly`,
  );
}

function checkAddress(
  network: NormalizedNetwork,
  field: { readonly path: string; readonly value: string },
  { task }: NormalizedServiceSpec,
): void {
  const found = parseAddress(field.value);
  const { name } = network.spec;
  const subnets = network.ipam.map(({ subnet }) => subnet);
  if (subnets.length === 0) throw invalidField(field, `network ${name} does not support static addresses`);
  const config = network.ipam.find(({ subnet }) => parseCidr(subnet)?.bits === found?.bits);
  if (found === undefined || config === undefined)
    throw invalidField(field, `it must be an address of network ${name} (${subnets.join(", ")})`);
  if (offsetOf(spanOf(config), field.value) !== undefined) return;
  // Compose files keep their static addresses outside the IP range.
  if (task.discovery !== undefined && offsetOf(subnetSpanOf(config), field.value) !== undefined) return;
  const range = parseCidr(config.ipRange);
  const where =
    range === undefined
      ? config.subnet
      : `${config.ipRange}${config.ipRange === config.subnet ? "" : ` of ${config.subnet}`}`;
  const isNetwork = range !== undefined && networkOf(range).address === found.address;
  throw invalidField(
    field,
    `network ${name} assigns addresses from ${where}, except ${isNetwork ? "the first address and " : ""}the gateway ${config.gateway}`,
  );
}

function checkReservedPorts(
  view: ReadTx,
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): void {
  const published = spec.endpoint.ports.filter(({ publishedPort }) => publishedPort !== 0).map(printPort);
  if (published.length === 0) return;
  const had = new Set(before?.endpoint.ports.map(printPort));
  for (const { port, protocol, use } of reservedPortsOf(view)) {
    const name = `${port}/${protocol}`;
    if (published.includes(name) && !had.has(name))
      throw fieldError(
        portPath(spec, name),
        `port ${name} is reserved by the cluster (${use}): publish a different port`,
      );
  }
}

function checkPort(
  port: PortConfig | undefined,
  { theirs, named }: { readonly theirs: PortConfig; readonly named: string },
  spec: NormalizedServiceSpec,
): void {
  // The scheduler handles host ports: two services may use the same one on different nodes.
  if (port === undefined || (!isIngressPort(port) && !isIngressPort(theirs))) return;
  const as = isIngressPort(theirs) ? "an ingress port" : "a host-published port";
  const fix = UP_LABEL in spec.labels ? ": publish a different port" : "";
  throw fieldError(
    portPath(spec, printPort(port)),
    `port '${port.publishedPort}' is already in use by ${named} as ${as}${fix}`,
  );
}

function portPath({ endpoint }: NormalizedServiceSpec, printed: string): string {
  return `endpoint.ports[${endpoint.ports.map(printPort).indexOf(printed)}]`;
}

function checkSlots(attachment: NetworkAttachmentConfig, other: NormalizedServiceSpec, named: string): void {
  const theirs = other.task.networks.find(({ target }) => target === attachment.target)?.addresses ?? [];
  const taken = attachment.addresses.find((address) => theirs.includes(address));
  if (taken !== undefined)
    throw fieldError("task.networks", `address ${taken} is already in use by a slot of ${named}: choose another`);
}
