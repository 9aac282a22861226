// Converts HostConfig.DeviceRequests, which `--gpus` and CDI devices use. They are resolved when the container starts.

import type { DeviceRequest } from "../../../../proto/gen/containers.ts";
import type { Fields } from "../fields.ts";
import type { Json } from "../value.ts";

const COUNT_MAX = 1_024;

export function readDeviceRequests(host: Fields): readonly DeviceRequest[] {
  return host.objects("DeviceRequests").map((request) => ({
    driver: request.string("Driver"),
    count: request.integer("Count", { min: -1, max: COUNT_MAX }),
    deviceIds: request.strings("DeviceIDs"),
    capabilities: request.stringLists("Capabilities").map((names) => ({ names })),
    options: request.stringMap("Options"),
  }));
}

export function deviceRequestsJson(requests: readonly DeviceRequest[]): Json {
  if (requests.length === 0) return null;
  return requests.map(({ capabilities, count, deviceIds, driver, options }) => ({
    Driver: driver,
    Count: count,
    DeviceIDs: deviceIds.length === 0 ? null : deviceIds,
    Capabilities: capabilities.length === 0 ? null : capabilities.map(({ names }) => names),
    Options: Object.keys(options).length === 0 ? null : options,
  }));
}
