// The service keys that weaken a container's isolation. `docker stack deploy` ignores them, so many files have them
// without effect. Each applies only if the deploy allows it, and otherwise needs `--ignore`.

import { isObject } from "../../../../proto/base/json.ts";
import { type ContainerSpec, NamespaceMode } from "../../../../proto/gen/specs.ts";
import { PRIVILEGES, type Privilege } from "../../../../proto/model/service/privileges.ts";
import { normalizeDevice } from "../../../../proto/model/task/device.ts";
import { seccompSetting } from "../../../../proto/model/task/seccomp.ts";
import { UNCONFINED, parseSecurityOptions } from "../../../../proto/model/task/security-options.ts";
import { USERNS_HOST, USERNS_MODES, USERNS_PRIVATE } from "../../../../proto/model/task/userns.ts";
import { locationOf, own, withErrorContext } from "../location.ts";
import { absolutePath } from "../read-context.ts";
import type { Service } from "../types.ts";
import { type StackScope, isSet } from "./scope.ts";
import { noteInput } from "../usage.ts";

type Privileges = Pick<ContainerSpec, (typeof PRIVILEGES)[Privilege] | "noNewPrivileges">;

const KEYS: Readonly<Partial<Record<Privilege, string>>> = {
  seccomp: "security_opt",
  apparmor: "security_opt",
  userns: "userns_mode",
};
const IPC_MODES: Readonly<Record<string, NamespaceMode>> = { host: NamespaceMode.HOST, none: NamespaceMode.NONE };

/** The privileges that the service requests and the deploy does not allow. */
export function withheldPrivileges(service: Service, allowed: readonly Privilege[]): readonly Privilege[] {
  const { apparmor, seccomp } = parseSecurityOptions(service.security_opt);
  const requested: Readonly<Record<Privilege, boolean>> = {
    privileged: service.privileged === true,
    devices: isSet(service.devices),
    pid: service.pid === "host",
    ipc: own(IPC_MODES, service.ipc ?? "") !== undefined,
    seccomp: seccomp !== "builtin",
    apparmor: apparmor !== "",
    userns: service.userns_mode === USERNS_HOST,
  };
  return (Object.keys(requested) as Privilege[]).filter((name) => requested[name] && !allowed.includes(name));
}

/** The values of keys that are not allowed are neither read nor checked. Throws InvalidArgument. */
export function privilegesOf(service: Service, { allowed, obstacles, reading }: StackScope): Privileges {
  const at = (name: Privilege) => locationOf(service, KEYS[name] ?? name);
  const { apparmor, noNewPrivileges, seccomp } = parseSecurityOptions(service.security_opt);
  const lose = (setting: Privilege, message: string): void => reading.losses.add(at(setting), { setting, message });
  for (const name of withheldPrivileges(service, allowed))
    // A named profile may be stricter than the default, so it is never ignored.
    if (name === "apparmor" && apparmor !== UNCONFINED)
      obstacles.add(at(name), `AppArmor profile ${apparmor} replaces the default: add --allow apparmor to accept that`);
    else if (reading.isUp)
      obstacles.add(at(name), `${name} weakens the container's isolation: add --allow ${name} to accept that`);
    else lose(name, `${name} is ignored: deploy with --allow ${name} to apply it`);
  for (const name of ["pid", "ipc"] as const)
    if (!["", "host", "private", ...(name === "ipc" ? ["none", "shareable"] : [])].includes(service[name] ?? ""))
      lose(name, `${name} is ignored: a task can share only the host's namespace`);
  const { userns_mode: userns = "" } = service;
  if (!USERNS_MODES.includes(userns)) lose("userns", 'userns_mode is ignored: it must be "private" or "host"');
  const read = <T>(name: Privilege, value: () => T): T | undefined =>
    allowed.includes(name) ? obstacles.attempt(() => withErrorContext(at(name), name, value)) : undefined;
  const readFile = (path: string): string => {
    noteInput(reading, "file", "security_opt");
    const absolute = absolutePath(path, reading);
    const text = reading.files.text(absolute);
    reading.used.texts.set(absolute, text);
    return text;
  };
  return {
    privileged: read("privileged", () => service.privileged) ?? false,
    devices: read("devices", () => service.devices?.map(deviceOf)) ?? [],
    pidMode: read("pid", () => service.pid) === "host" ? NamespaceMode.HOST : NamespaceMode.PRIVATE,
    ipcMode: read("ipc", () => own(IPC_MODES, service.ipc ?? "")) ?? NamespaceMode.PRIVATE,
    seccomp: read("seccomp", () => seccompSetting(seccomp, readFile)) ?? "",
    apparmor: read("apparmor", () => apparmor) ?? "",
    noNewPrivileges,
    // A private namespace only adds isolation.
    usernsMode: userns === USERNS_PRIVATE || (userns === USERNS_HOST && allowed.includes("userns")) ? userns : "",
  };
}

function deviceOf(device: unknown): string {
  if (!isObject(device)) return normalizeDevice(String(device));
  const parts = [device["source"], device["target"], device["permissions"]];
  return normalizeDevice(parts.filter((part) => typeof part === "string").join(":"));
}
