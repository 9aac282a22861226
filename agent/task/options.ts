// Converts a task's privileges, devices and namespaces to the options that standalone containers also use.

import { DeviceRequest, MachineOptions } from "../../proto/gen/containers.ts";
import { NamespaceMode } from "../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { CDI_DRIVER, isCdiName, parseDeviceMapping } from "../../proto/model/task/device.ts";

const MODES: Readonly<Record<NamespaceMode, string>> = {
  [NamespaceMode.PRIVATE]: "",
  [NamespaceMode.HOST]: "host",
  [NamespaceMode.NONE]: "none",
};

export function optionsOf({ generic, spec }: NormalizedTask): MachineOptions {
  const { devices, ipcMode, pidMode, privileged, seccomp, shmBytes } = spec.container;
  const deviceIds = [...devices, ...generic.flatMap(({ names }) => names)].filter(isCdiName);
  return {
    ...MachineOptions.create(),
    openStdin: spec.oneOff?.stdin === true && spec.oneOff.scratch?.command === undefined,
    privileged,
    seccomp,
    shmBytes,
    pid: MODES[pidMode],
    ipc: MODES[ipcMode],
    devices: devices.filter((device) => !isCdiName(device)).map(parseDeviceMapping),
    deviceRequests: deviceIds.length === 0 ? [] : [{ ...DeviceRequest.create(), driver: CDI_DRIVER, deviceIds }],
  };
}
