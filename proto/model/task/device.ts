// The text form of a device in `--device`, stack files and service specs: a host path with its mapping, or the name of
// a CDI (Container Device Interface) device.

import { invalid } from "../../base/errors.ts";
import type { DeviceMapping } from "../../gen/containers.ts";

/** The driver of a device request that lists CDI names. */
export const CDI_DRIVER = "cdi";

const ACCESS = /^[rwm]{1,3}$/;
const CDI_NAME = /^[a-z](?:[\w.-]*[a-z\d])?\/[a-z](?:[\w.-]*[a-z\d])?=[a-z\d](?:[\w.:-]*[a-z\d])?$/i;

/** Whether the text is a fully qualified CDI device name, such as "nvidia.com/gpu=0". */
export function isCdiName(text: string): boolean {
  return CDI_NAME.test(text);
}

/** Parses a device that is not a CDI name. Throws InvalidArgument. */
export function parseDeviceMapping(text: string): DeviceMapping {
  const [source = "", ...rest] = text.split(":");
  const access = (ACCESS.test(rest.at(-1) ?? "") ? rest.pop() : undefined) ?? "rwm";
  const [target = source, ...surplus] = rest;
  if (!source.startsWith("/") || !target.startsWith("/") || surplus.length > 0)
    throw invalid("it must be /HOST/PATH[:/CONTAINER/PATH][:rwm], or a CDI name such as vendor.com/class=name");
  return { source, target, access };
}

/** The form that a spec stores, so that another spelling replaces no tasks. Throws InvalidArgument. */
export function normalizeDevice(text: string): string {
  if (isCdiName(text)) return text;
  const { source, target, access } = parseDeviceMapping(text);
  return `${source}:${target}:${access}`;
}

/** Identifies a device within a container: its path there, or its CDI name. */
export function deviceKey(text: string): string {
  return isCdiName(text) ? text : parseDeviceMapping(text).target;
}
