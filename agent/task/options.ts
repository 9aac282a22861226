// Converts a task's privileges, devices and namespaces to the options that standalone containers also use.

import { MachineOptions } from "../../proto/gen/containers.ts";
import { NamespaceMode } from "../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { parseDeviceMapping } from "../../proto/model/task/device.ts";

const MODES: Readonly<Record<NamespaceMode, string>> = {
  [NamespaceMode.PRIVATE]: "",
  [NamespaceMode.HOST]: "host",
  [NamespaceMode.NONE]: "none",
};

export function optionsOf({ spec }: NormalizedTask): MachineOptions {
  const { devices, ipcMode, pidMode, privileged, seccomp, shmBytes } = spec.container;
  return {
    ...MachineOptions.create(),
    privileged,
    seccomp,
    shmBytes,
    pid: MODES[pidMode],
    ipc: MODES[ipcMode],
    devices: devices.map(parseDeviceMapping),
  };
}
