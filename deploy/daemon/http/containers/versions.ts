// How a container's JSON differs between API versions.

import type { ContainerView } from "../../../../agent/index.ts";
import { type JsonObject, compact } from "../../../docker/json/value.ts";
import type { ApiRequest } from "../server/request.ts";
import { knowsApi52 } from "../server/versions.ts";

interface Details {
  readonly Config: JsonObject;
  readonly NetworkSettings: JsonObject & { readonly Networks: JsonObject };
}

export function detailsForVersion<T extends Details>(details: T, view: ContainerView, request: ApiRequest): T {
  const { Config, NetworkSettings } = details;
  const { Networks, Ports, SandboxID, SandboxKey } = NetworkSettings;
  if (request.version < 45)
    return { ...details, NetworkSettings: { ...NetworkSettings, Networks: withOwnAliases(Networks, view) } };
  if (!knowsApi52(request)) return details;
  const { MacAddress: _removed, OnBuild, ...config } = Config;
  return {
    ...details,
    Config: { ...config, ...compact({ OnBuild: OnBuild ?? [] }) },
    NetworkSettings: { SandboxID, SandboxKey, Ports, Networks },
  };
}

/** Before API 1.45, the aliases on a user-defined network include the container's short ID and host name. */
function withOwnAliases(networks: JsonObject, { config, id, networks: endpoints }: ContainerView): JsonObject {
  const changed = endpoints
    .filter(({ name }) => !["bridge", "host", "none"].includes(name))
    .map(({ name, place: { aliases } }) => {
      const Aliases = [...new Set([...aliases, id.slice(0, 12), config.container.hostname])];
      return [name, { ...(networks[name] as JsonObject), Aliases }] as const;
    });
  return { ...networks, ...Object.fromEntries(changed) };
}

/** The list has annotations from API 1.46, and health from 1.52. */
export function summaryForVersion<T extends { readonly HostConfig: JsonObject }>(
  summary: T,
  { state }: ContainerView,
  version: number,
): T {
  if (version < 46) return { ...summary, HostConfig: { NetworkMode: summary.HostConfig["NetworkMode"] } };
  const { failingStreak = 0, status = "none" } = state.health ?? {};
  return version < 52 ? summary : { ...summary, Health: { Status: status, FailingStreak: failingStreak } };
}
