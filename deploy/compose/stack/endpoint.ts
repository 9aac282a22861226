// Converts a service's ports to an endpoint spec. A port restricted to one address is rejected, whereas Docker would
// warn and publish it on all addresses.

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
  // "0.0.0.0:80:80" and "[::]:80:80" are the same port here.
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
      `port ${target} cannot be published only on ${port.host_ip ?? ""}: remove the address to publish it on all node addresses, or remove the port to keep it private`,
    );
  if (typeof published === "string")
    notes.add(placeOf(port), `only the first port of the range ${published} is published`);
  return make(PortConfig, {
    name: port.name,
    targetPort: target,
    publishedPort: Number.parseInt(String(published), 10),
    protocol: choice(port, "protocol", PROTOCOLS),
    publishMode: choice(port, "mode", PUBLISH_MODES),
  });
}
