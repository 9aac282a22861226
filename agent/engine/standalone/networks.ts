// The network attachments of a standalone container. Network names are stored with the IDs, so that a network recreated
// while the container was stopped is found by name.

import { isSwarmError, invalid } from "../../../proto/base/errors.ts";
import { NetworkPlace } from "../../../proto/gen/containers.ts";
import { peerOf } from "../config.ts";
import type { EngineDeps } from "../deps.ts";
import type { Stored } from "./records.ts";

/** Resolves the requested attachments or, if there are none, the network named by the network mode. */
export async function withInitialNetworks(deps: EngineDeps, stored: Stored): Promise<Stored> {
  const { networkMode, places: attachments, ports } = stored.config;
  if (peerOf(networkMode) === undefined)
    return withNetworks(
      deps,
      stored,
      attachments.length > 0 ? attachments : [NetworkPlace.create({ network: networkMode })],
    );
  if (ports.length > 0) throw invalid("conflicting options: port publishing and the container type network mode");
  return { ...stored, config: { ...stored.config, places: [] } };
}

/** Throws if a network does not exist or does not support the requested settings. */
export async function withNetworks(
  deps: EngineDeps,
  stored: Stored,
  requested: readonly NetworkPlace[],
): Promise<Stored> {
  const { network, signal } = deps;
  const networkNames: Record<string, string> = {};
  const found: NetworkPlace[] = [];
  for (const attachment of requested) {
    const { id, name } = await network.resolve(attachment.network, signal).catch((error: unknown) => {
      if (!Object.hasOwn(stored.networkNames, attachment.network) || !isSwarmError(error, "NotFound")) throw error;
      return network.resolve(stored.networkNames[attachment.network] ?? "", signal);
    });
    networkNames[id] = name;
    found.push({ ...attachment, network: id });
  }
  return { ...stored, networkNames, config: { ...stored.config, places: await network.check(found, signal) } };
}
