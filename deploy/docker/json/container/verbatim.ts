// The values of a create request that change nothing here, but that Docker returns as it received them: empty lists,
// explicit defaults and settings without effect. Tools compare them with their request to detect a change.

import type { Fields } from "../fields.ts";
import { type Json, type JsonObject, compact } from "../value.ts";
import { bindingsJson } from "./port-bindings.ts";
import { readPorts } from "./read-network.ts";
import { UNSUPPORTED_LISTS, WINDOWS_NUMBERS } from "./unsupported.ts";

export interface VerbatimValues {
  readonly config: JsonObject;
  readonly host: JsonObject;
  /** By the key in EndpointsConfig, which is a network's name or ID. */
  readonly endpoints: Readonly<Record<string, JsonObject>>;
}

/** The fields of HostConfig that are null unless the client sent a list, even an empty one. */
export const HOST_LISTS: readonly string[] = [
  "Binds",
  "VolumesFrom",
  "CapAdd",
  "CapDrop",
  "GroupAdd",
  "SecurityOpt",
  "Ulimits",
  "Dns",
  "DnsOptions",
  "DnsSearch",
  "ExtraHosts",
  "Devices",
  "DeviceCgroupRules",
  "DeviceRequests",
  ...UNSUPPORTED_LISTS,
];

export function readVerbatim(body: Fields): VerbatimValues {
  const endpoints = body.object("NetworkingConfig").objectEntries("EndpointsConfig");
  const host = body.object("HostConfig");
  return {
    config: {
      ...emptyValues(body, ["Cmd", "Entrypoint", "OnBuild", "Healthcheck"]),
      ...compact({
        OnBuild: body.strings("OnBuild"),
        Shell: body.strings("Shell"),
        ArgsEscaped: body.boolean("ArgsEscaped"),
        NetworkDisabled: body.boolean("NetworkDisabled"),
      }),
    },
    host: { ...hostValues(host), ...(body.boolean("NetworkDisabled") && disabledNetworkValues(host)) },
    endpoints: Object.fromEntries(endpoints.map(([network, given]) => [network, endpointValues(given)])),
  };
}

function hostValues(host: Fields): JsonObject {
  const bindings = host.object("PortBindings");
  return {
    ...emptyValues(host, HOST_LISTS),
    ...(host.has("PortBindings") && { PortBindings: emptyValues(bindings, Object.keys(bindings.json)) }),
    ...(host.has("Init") && !host.boolean("Init") && { Init: false }),
    ...compact({
      ...Object.fromEntries(["Runtime", "Isolation", "UsernsMode"].map((key) => [key, host.string(key)])),
      ...Object.fromEntries(WINDOWS_NUMBERS.map((key) => [key, host.integer(key)])),
      CpuQuota: Math.min(host.integer("CpuQuota"), 0),
    }),
  };
}

function disabledNetworkValues(host: Fields): JsonObject {
  const bindings = host.object("PortBindings");
  return {
    NetworkMode: host.string("NetworkMode").replace(/^(default)?$/, "bridge"),
    ...compact({
      PortBindings: { ...emptyValues(bindings, Object.keys(bindings.json)), ...bindingsJson(readPorts(host)) },
    }),
  };
}

function endpointValues(given: Fields): JsonObject {
  return {
    ...emptyValues(given, ["Aliases", "Links", "DriverOpts"]),
    ...(given.has("IPAMConfig") && { IPAMConfig: {} }),
    ...compact({ Links: given.strings("Links") }),
  };
}

function emptyValues(given: Fields, keys: readonly string[]): JsonObject {
  const empty = keys.filter((key) => typeof given.value(key) === "object" && isEmpty(given.value(key)));
  return Object.fromEntries(empty.map((key) => [key, given.value(key) as Json]));
}

/** Whether a JSON value is absent or one of Go's zero or empty values. */
export function isEmpty(value: unknown): boolean {
  return typeof value === "object" && value !== null ? Object.keys(value).length === 0 : !value;
}
