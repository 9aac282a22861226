// Converts a service's ports to an endpoint spec. `stack deploy` rejects a port on one address, whereas Docker would
// warn and publish it on all addresses.

import { ENDPOINT } from "../../../../proto/fields/service.ts";
import {
  type EndpointSpec,
  PortConfig,
  PortConfig_Protocol,
  PortConfig_PublishMode,
} from "../../../../proto/gen/specs.ts";
import { locationOf, sortedBy } from "../location.ts";
import { hasHostIp } from "../schema/ports.ts";
import type { Port, Service } from "../types.ts";
import { messageOf } from "./field-values.ts";
import { type StackScope, choice, convertEach, createMessage } from "./scope.ts";

const PROTOCOLS = { tcp: PortConfig_Protocol.TCP, udp: PortConfig_Protocol.UDP, sctp: PortConfig_Protocol.SCTP };
const PUBLISH_MODES = { ingress: PortConfig_PublishMode.INGRESS, host: PortConfig_PublishMode.HOST };

export function endpointOf(service: Service, scope: StackScope): EndpointSpec {
  const { ports = [] } = service;
  // "0.0.0.0:80:80" and "[::]:80:80" are the same port here.
  const once = new Map(
    convertEach(scope, ports, (port) => portOf(port, scope)).map((port) => [JSON.stringify(port), port]),
  );
  return messageOf(ENDPOINT, service, {
    ports: sortedBy([...once.values()], ({ publishedPort }) => publishedPort),
  });
}

function portOf(port: Port, { obstacles, reading }: StackScope): PortConfig {
  const { published = 0, target = 0 } = port;
  if (hasHostIp(port) && !reading.isUp)
    obstacles.add(
      locationOf(port),
      `port ${target} cannot be published only on ${port.host_ip ?? ""}: deploy with "tsswarm up" to open it there on the task's node, remove the address to publish it on all node addresses, or remove the port to keep it private`,
    );
  if (typeof published === "string")
    reading.losses.add(locationOf(port), {
      setting: "port_range",
      message: `only the first port of the range ${published} is published`,
    });
  return createMessage(PortConfig, {
    name: port.name,
    hostIp: hasHostIp(port) ? port.host_ip : undefined,
    targetPort: target,
    publishedPort: Number.parseInt(String(published), 10),
    protocol: choice(port, "protocol", PROTOCOLS),
    publishMode: choice(port, "mode", PUBLISH_MODES),
  });
}
