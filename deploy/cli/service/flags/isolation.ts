// The flags for a service's security options and devices.

import { invalid } from "../../../../proto/base/errors.ts";
import { CONTAINER } from "../../../../proto/fields/container.ts";
import type { ContainerSpec } from "../../../../proto/gen/specs.ts";
import { deviceKey, normalizeDevice } from "../../../../proto/model/task/device.ts";
import { seccompProfileOf, seccompSetting } from "../../../../proto/model/task/seccomp.ts";
import { readLines } from "../../text.ts";
import type { Flag, ListFlag } from "./types.ts";

export const SECURITY_OPT: Flag = {
  flag: "--security-opt <list>",
  help: 'Security options ("no-new-privileges", "seccomp=FILE", "seccomp=unconfined", "seccomp=builtin")',
  isRepeatable: true,
  // The file may be a pipe, which can be read only once.
  check: (option) => {
    if (seccompProfileOf(option) === undefined) securityOption(option);
  },
  set: (spec, option) => CONTAINER.set(spec, securityOption(option)),
};

function securityOption(option: string): Partial<ContainerSpec> {
  const profile = seccompProfileOf(option);
  if (profile !== undefined)
    return { seccomp: seccompSetting(profile, (path) => readLines(path, "the seccomp profile").join("\n")) };
  const match = /^no-new-privileges(?:[:=](true|false))?$/.exec(option);
  if (match === null)
    throw invalid(`invalid --security-opt "${option}": only no-new-privileges and seccomp are supported`);
  return { noNewPrivileges: match[1] !== "false" };
}

export const DEVICES: ListFlag<string> = {
  name: "device",
  help: "Add a host device or a CDI device to the containers",
  one: "a device",
  removedBy: "its path in the container or its CDI name",
  parse: (text) => [normalizeDevice(text)],
  get: (spec) => spec.task.container.devices,
  set: (spec, devices) => CONTAINER.set(spec, { devices }),
  key: deviceKey,
  matches: (device, text) => deviceKey(device) === deviceKey(text),
  checkRemoval: (text) => void deviceKey(text),
};
