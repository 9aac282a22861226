// Validates the settings of a container spec that change its isolation: devices, namespaces and shared memory. Devices
// and seccomp rules depend on the node, which checks them when it creates a task.

import { errorText } from "../../../proto/base/errors.ts";
import { type ContainerSpec, NamespaceMode } from "../../../proto/gen/specs.ts";
import { deviceKey } from "../../../proto/model/task/device.ts";
import { APPARMOR_NAME } from "../../../proto/model/task/security-options.ts";
import { USERNS_MODES, USERNS_PRIVATE, usernsConflictText, usernsConflicts } from "../../../proto/model/task/userns.ts";
import { type Field, checkEnum, checkList, checkNumber, checkText, checkUnique, invalidField } from "./fields.ts";

const DEVICES_MAX = 256;
const SHM_BYTES_MAX = 2 ** 50;

export function checkIsolation({ path, value: spec }: Field<ContainerSpec>): void {
  const devices = { path: `${path}.devices`, value: spec.devices };
  checkList(devices, DEVICES_MAX, checkDevice);
  checkUnique(devices, deviceKey, (key) => `device ${key} is listed twice`);
  checkNumber({ path: `${path}.shm_bytes`, value: spec.shmBytes }, { min: 0, max: SHM_BYTES_MAX });
  const { PRIVATE, HOST } = NamespaceMode;
  checkEnum<NamespaceMode>({ path: `${path}.pid_mode`, value: spec.pidMode }, { PRIVATE, HOST });
  checkEnum({ path: `${path}.ipc_mode`, value: spec.ipcMode }, NamespaceMode);
  checkUserns({ path: `${path}.userns_mode`, value: spec.usernsMode }, spec);
  if (spec.apparmor !== "" && !APPARMOR_NAME.test(spec.apparmor))
    throw invalidField(
      { path: `${path}.apparmor`, value: spec.apparmor },
      'it must be "unconfined" or the name of a profile',
    );
}

function checkUserns(field: Field<string>, spec: ContainerSpec): void {
  if (!USERNS_MODES.includes(field.value)) throw invalidField(field, 'it must be "private" or "host"');
  const conflicts = field.value === USERNS_PRIVATE ? usernsConflicts(spec) : [];
  if (conflicts.length > 0) throw invalidField(field, usernsConflictText(conflicts));
}

function checkDevice(field: Field<string>): void {
  checkText(field, 4_095);
  try {
    deviceKey(field.value);
  } catch (error) {
    throw invalidField(field, errorText(error));
  }
}
