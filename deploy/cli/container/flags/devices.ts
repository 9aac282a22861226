// Converts --device and --gpus for Docker's API, where CDI devices and GPUs are device requests.

import type { Command } from "commander";
import { parseCsvFields } from "../../../../proto/base/csv.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { CDI_DRIVER, isCdiName, normalizeDevice, parseDeviceMapping } from "../../../../proto/model/task/device.ts";
import { labelsOf } from "../../options.ts";
import { collectIf } from "./field.ts";

export interface DeviceFlags {
  readonly device?: readonly string[];
  readonly gpus?: readonly string[];
}

const GPU_KEYS: readonly string[] = ["count", "device", "driver", "capabilities", "options"];

export function addDeviceFlags(command: Command): Command {
  return command
    .option("--device <list>", "Add a host device or a CDI device to the container", collectIf(normalizeDevice))
    .option(
      "--gpus <gpu-request>",
      'GPUs to add to the container ("all", a count or device=ID)',
      collectIf(gpuRequest),
    );
}

/** The fields of HostConfig. */
export function deviceFields({ device = [], gpus = [] }: DeviceFlags): object {
  const mappings = device.filter((text) => !isCdiName(text)).map(parseDeviceMapping);
  const names = device.filter(isCdiName);
  const requests = [...gpus.map(gpuRequest), ...(names.length > 0 ? [{ Driver: CDI_DRIVER, DeviceIDs: names }] : [])];
  const Devices = mappings.map(({ source, target, access }) => ({
    PathOnHost: source,
    PathInContainer: target,
    CgroupPermissions: access,
  }));
  return { ...(Devices.length > 0 ? { Devices } : {}), ...(requests.length > 0 ? { DeviceRequests: requests } : {}) };
}

/** A field without a key is the count. A field with several values must be in double quotes. */
function gpuRequest(text: string): object {
  const given = new Map<string, string>();
  for (const field of parseCsvFields(text)) {
    const [key, value] = field.value === undefined ? ["count", field.key] : [field.key, field.value];
    if (!GPU_KEYS.includes(key)) throw invalid(`unexpected key '${key}' in '${key}=${value}'`);
    if (given.has(key)) throw invalid(`gpu request key '${key}' can be specified only once`);
    given.set(key, value);
  }
  const count = given.get("count") ?? (given.has("device") ? "0" : "1");
  if (!/^(all|-1|\d+)$/.test(count))
    throw invalid(`invalid count (${count}): value must be either "all" or an integer`);
  return {
    Driver: given.get("driver") ?? "",
    Count: count === "all" ? -1 : Number(count),
    DeviceIDs: given.get("device")?.split(","),
    Capabilities: [[...(given.get("capabilities")?.split(",") ?? []), "gpu"]],
    Options: labelsOf(given.get("options")?.split(",") ?? []),
  };
}
