// Publishes a service's ports no more widely than Compose would. A port on one address is opened only on the task's
// node, so the task must run on a node that has the address.

import { parseAddress, printAddress } from "../../../../proto/base/ip.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { requiredAddresses } from "../../../../proto/model/network/port.ts";
import { ANY_ADDRESS } from "../../../../proto/model/service/constraint.ts";
import { locationOf, own } from "../location.ts";
import { networksOf } from "../schema/model.ts";
import { hasHostIp } from "../schema/ports.ts";
import { type StackScope, isSet, warnIgnored } from "../stack/scope.ts";
import type { Port, Service } from "../types.ts";

/** The address for the ports that name none. */
export const HOST_BINDING_OPTION = "com.docker.network.bridge.host_binding_ipv4";

export function withPorts(service: Service, scope: StackScope): Service {
  const { deploy, network_mode: mode = "" } = service;
  if (service.ports === undefined) return service;
  const networks = networksOf(service).map((key) => own(scope.model.networks, key) ?? {});
  const open = networks.filter(({ internal }) => internal !== true);
  if (mode === "host" || mode === "none" || open.length === 0) {
    warnIgnored(scope, service, {
      ports: mode === "" ? "the service is only on internal networks" : `the service has network_mode ${mode}`,
    });
    return { ...service, ports: [] };
  }
  const usual = open
    .map(({ driver_opts: options }) => ({ host_ip: own(options, HOST_BINDING_OPTION) }))
    .find(hasHostIp);
  const ports = service.ports.map((port) => onAddress(isSet(port.host_ip) ? port : { ...port, ...usual }, scope));
  const bound = ports.filter(hasHostIp).map(({ host_ip: hostIp }) => ({ hostIp }));
  if (bound.length === 0) return { ...service, ports };
  const constraints = [
    ...(deploy?.placement?.constraints ?? []),
    ...requiredAddresses(bound).map((address) => `${ANY_ADDRESS}==${address}`),
  ];
  if (constraints.length === 0)
    scope.notes.add(
      locationOf(service, "ports"),
      asWarning(
        "loopback-port",
        "a port on a loopback address is open only on the node that runs the task: to choose that node, add a placement constraint",
      ),
    );
  const ordered = ports.some((port) => hasHostIp(port) && Number(port.published) > 0)
    ? stopFirst(deploy, scope)
    : deploy;
  return { ...service, ports, deploy: { ...ordered, placement: { ...deploy?.placement, constraints } } };
}

/** With start-first, the port would move to another node, or the update would wait for it forever. */
function stopFirst(deploy: Service["deploy"], scope: StackScope): Service["deploy"] {
  const changed = { ...deploy };
  for (const key of ["update_config", "rollback_config"] as const) {
    const config = deploy?.[key];
    if (config?.order !== "start-first") continue;
    warnIgnored(scope, config, { order: "two tasks cannot share a port on one address, so the old one stops first" });
    changed[key] = { ...config, order: "stop-first" };
  }
  return changed;
}

function onAddress(port: Port, { obstacles }: StackScope): Port {
  const { host_ip: written = "" } = port;
  if (!hasHostIp(port)) return port;
  const ip = parseAddress(written);
  if (ip === undefined) obstacles.add(locationOf(port), `invalid IP address "${written}": use one such as 127.0.0.1`);
  return ip === undefined || ip.address === 0n
    ? { ...port, host_ip: "" }
    : { ...port, host_ip: printAddress(ip), mode: "host" };
}
