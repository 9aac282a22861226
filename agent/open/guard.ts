// Connects the network guard to the engine.

import type { Logger } from "../../proto/base/log.ts";
import { METADATA_ENTITLEMENT, METADATA_LABEL } from "../../proto/model/network/metadata.ts";
import type { EngineOptions } from "../engine/deps.ts";
import { containerEvent } from "../engine/container-event.ts";
import type { EventBus } from "../engine/events.ts";
import type { ContainerView } from "../engine/types.ts";
import type { NetworkGuard } from "../container/guard/guard.ts";
import type { LocalNetworks } from "../network/local/local-networks.ts";

export function guardedLocalNetworks(guard: NetworkGuard, networks: LocalNetworks): EngineOptions["network"] {
  return {
    ...guard.around(networks, ({ containerId }) => networks.addressesOf(containerId)),
    change: async (request, signal) => {
      const reservation = await networks.change(request, signal);
      await guard.changed(request, networks.addressesOf(request.containerId));
      return reservation;
    },
    check: (attachments, signal) => networks.check(attachments, signal),
    resolve: (ref, signal) => networks.resolve(ref, signal),
    connectionsOf: (id) => networks.connectionsOf(id),
    driverOf: (id) => networks.driverOf(id),
    nameOf: (id) => networks.nameOf(id),
  };
}

/** A rejected connection cannot say why, so an event and the daemon's log name the exception. */
export function reportBlockedMetadata(
  { events, logger }: { readonly events: EventBus; readonly logger: Logger },
  container: ContainerView | undefined,
): void {
  const hint = `if it needs an instance role, use --allow-metadata, x-tsswarm.allow_metadata, the label ${METADATA_LABEL}=true in Docker's API, or --allow ${METADATA_ENTITLEMENT} for a build`;
  logger.info("blocked a container's connection to a cloud's metadata service", {
    container: container?.name ?? "",
    hint,
  });
  if (container !== undefined) events.publish(containerEvent(container, "metadata_blocked", { hint }));
}
