// A service's published ports as a spec. A port that the file keeps to one address is refused: Docker would open it to everybody,
// with a warning.

import { ENDPOINT } from "../../../proto/fields/service.ts";
import {
  type EndpointSpec,
  PortConfig,
  PortConfig_Protocol,
  PortConfig_PublishMode,
} from "../../../proto/gen/specs.ts";
import { placeOf, refusal, sortedBy } from "../place.ts";
import { namesAddress } from "../schema/ports.ts";
import type { Port, Service } from "../types.ts";
import { messageOf } from "./field-values.ts";
import { type Scope, choice, make } from "./scope.ts";

const PROTOCOLS = { tcp: PortConfig_Protocol.TCP, udp: PortConfig_Protocol.UDP, sctp: PortConfig_Protocol.SCTP };
const PUBLISH_MODES = { ingress: PortConfig_PublishMode.INGRESS, host: PortConfig_PublishMode.HOST };

export function endpointOf(service: Service, scope: Scope): EndpointSpec {
  const { ports = [] } = service;
  // "0.0.0.0:80:80" and "[::]:80:80" are one port here.
  const once = new Map(ports.map((port) => portOf(port, scope)).map((port) => [JSON.stringify(port), port]));
  return messageOf(ENDPOINT, service, {
    ports: sortedBy([...once.values()], ({ publishedPort }) => publishedPort),
  });
}

function portOf(port: Port, { notes }: Scope): PortConfig {
  const { published = 0, target = 0 } = port;
  if (namesAddress(port))
    throw refusal(
      placeOf(port),
      `port ${target} cannot be published on ${port.host_ip ?? ""} alone: remove the address to open it on all addresses of the nodes, or the port to keep it inside`,
    );
  if (typeof published === "string") notes.add(placeOf(port), `of the ports ${published} the first is published`);
  return make(PortConfig, {
    name: port.name,
    targetPort: target,
    publishedPort: Number.parseInt(String(published), 10),
    protocol: choice(port, "protocol", PROTOCOLS),
    publishMode: choice(port, "mode", PUBLISH_MODES),
  });
}
