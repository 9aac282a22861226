// Keeps the routers' ports apart from published and reserved ones. A published port would take the routers' traffic
// without an error, because the kernel forwards it before HAProxy sees it.

import type { RouterConfig } from "../../../proto/gen/route-specs.ts";
import { type PortConfig, PortConfig_Protocol } from "../../../proto/gen/specs.ts";
import { routerPorts } from "../../../proto/model/routes/defaults.ts";
import { reservedPortsOf } from "../../mechanisms/addresses/reserved-ports.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";

export const BESIDE = "move the routers with `tsswarm swarm update --router-http-port PORT --router-https-port PORT`";

/** Returns a port of the routers that these publish, in either mode. */
export function takenRouterPort(ports: readonly PortConfig[], config: RouterConfig | undefined): number | undefined {
  const { httpPort, httpsPort } = routerPorts(config);
  return ports.find(
    ({ protocol, publishedPort }) =>
      protocol === PortConfig_Protocol.TCP && (publishedPort === httpPort || publishedPort === httpsPort),
  )?.publishedPort;
}

/** Throws InvalidArgument if the routers could not listen. The ports of service `exceptId` do not count. */
export function checkRouterPorts(view: ReadTx, config: RouterConfig | undefined, exceptId = ""): void {
  checkNotReserved(view, config);
  for (const { endpoint, id, pendingDelete, spec } of view.services.all()) {
    if (pendingDelete || id === exceptId) continue;
    const port = takenRouterPort(spec.endpoint.ports, config) ?? takenRouterPort(endpoint?.ports ?? [], config);
    if (port !== undefined)
      throw fieldError(
        "routes",
        `the routers need port ${port}, but service ${spec.name} publishes it: remove that port, or ${BESIDE}`,
      );
  }
}

export function checkNotReserved(view: ReadTx, config: RouterConfig | undefined): void {
  const ports: readonly number[] = Object.values(routerPorts(config));
  const reserved = reservedPortsOf(view).find(({ port, protocol }) => protocol === "tcp" && ports.includes(port));
  if (reserved !== undefined)
    throw fieldError("router", `port ${reserved.port} is reserved by the cluster (${reserved.use}): ${BESIDE}`);
}
