// The networks that a kept container is on. Their names are kept beside their ids: a network that was removed and made again while the
// container did not run is found by its name.

import { isSwarmError, invalid } from "../../../proto/base/errors.ts";
import { NetworkPlace } from "../../../proto/gen/containers.ts";
import { peerOf } from "../config.ts";
import type { EngineParts } from "../parts.ts";
import type { Stored } from "./records.ts";

/** On the places that were asked for; without any, on the network that its mode names. */
export async function withFirstPlaces(parts: EngineParts, stored: Stored): Promise<Stored> {
  const { networkMode, places, ports } = stored.config;
  if (peerOf(networkMode) === undefined)
    return withPlaces(parts, stored, places.length > 0 ? places : [NetworkPlace.create({ network: networkMode })]);
  if (ports.length > 0) throw invalid("conflicting options: port publishing and the container type network mode");
  return { ...stored, config: { ...stored.config, places: [] } };
}

/** Throws for a network that is not there, and for what a container cannot have on one. */
export async function withPlaces(parts: EngineParts, stored: Stored, asked: readonly NetworkPlace[]): Promise<Stored> {
  const { network, signal } = parts;
  const networkNames: Record<string, string> = {};
  const found: NetworkPlace[] = [];
  for (const place of asked) {
    const { id, name } = await network.resolve(place.network, signal).catch((error: unknown) => {
      if (!Object.hasOwn(stored.networkNames, place.network) || !isSwarmError(error, "NotFound")) throw error;
      return network.resolve(stored.networkNames[place.network] ?? "", signal);
    });
    networkNames[id] = name;
    found.push({ ...place, network: id });
  }
  return { ...stored, networkNames, config: { ...stored.config, places: await network.check(found, signal) } };
}
