// Builds an OCI runtime spec from a request and an image, with Docker's defaults for absent fields. It is pure:
// prepare.ts supplies all host information.

import { posix } from "node:path";
import {
  type NamespaceType,
  type RuntimeSpec,
  STDIN_ANNOTATION,
  type SpecLinux,
  containerCapabilities,
  defaultSeccomp,
  readSeccompProfile,
  specMappings,
} from "../../../native/index.ts";
import type { MachineOptions } from "../../../proto/gen/containers.ts";
import type { Ulimit } from "../../../proto/gen/specs.ts";
import type { ContainerRequest, JoinedContainer } from "../request.ts";
import { checkUserNamespace } from "../userns/conflicts.ts";
import { type HostDevice, specDeviceRules, specDevices } from "./devices.ts";
import { cgroupParentOf, specResources, specSysctls } from "./limits.ts";
import { specMounts, specPropagation, withDefaultPropagation } from "./mounts.ts";
import { type ImageConfig, specProcess } from "./process.ts";

export interface RuntimeSpecRequest {
  readonly request: ContainerRequest;
  /** `config` is the OCI image config document. Its inner `config` holds the run settings. */
  readonly image: { readonly config: { readonly config?: ImageConfig | undefined } };
  /** For example "/tsswarm". */
  readonly cgroupParent: string;
  readonly hostname: string;
  /** The container's directory, which holds the files in ETC_FILES. */
  readonly dir: string;
  /** Whether the container uses the host's network namespace. */
  readonly onHostNetwork: boolean;
  /** The defaults for all containers on this host. */
  readonly defaultUlimits: readonly Ulimit[];
  /** Host-specific paths to mask, in addition to MASKED_PATHS. */
  readonly maskedPaths: readonly string[];
  readonly devices?: readonly HostDevice[];
}

/** Pairs of a path in the container and the file in the container's directory that is mounted over it. */
export const ETC_FILES: readonly (readonly [string, string])[] = [
  ["/etc/hosts", "hosts"],
  ["/etc/resolv.conf", "resolv.conf"],
  ["/etc/hostname", "hostname"],
];

/** Paths that expose, or allow changes to, the kernel or the host. */
export const MASKED_PATHS: readonly string[] = [
  "/proc/acpi",
  "/proc/asound",
  "/proc/interrupts",
  "/proc/kcore",
  "/proc/keys",
  "/proc/latency_stats",
  "/proc/sched_debug",
  "/proc/scsi",
  "/proc/timer_list",
  "/proc/timer_stats",
  "/sys/devices/virtual/powercap",
  "/sys/firmware",
];
export const READ_ONLY_PATHS: readonly string[] = [
  "/proc/bus",
  "/proc/fs",
  "/proc/irq",
  "/proc/sys",
  "/proc/sysrq-trigger",
];

/** Throws InvalidArgument with a user-facing message if the request is invalid. */
export function runtimeSpec(written: RuntimeSpecRequest): RuntimeSpec {
  const mounts = written.request.spec.mounts.map((mount) => withDefaultPropagation(mount, written.dir));
  const input = { ...written, request: { ...written.request, spec: { ...written.request.spec, mounts } } };
  const { defaultUlimits, dir, hostname, request } = input;
  checkUserNamespace(request, { onHostNetwork: input.onHostNetwork && request.isOfBuild !== true });
  const { annotations, joins, options, size, spec: container } = request;
  const capabilities = containerCapabilities(
    options.privileged ? { add: ["ALL"], drop: [] } : { add: container.capabilityAdd, drop: container.capabilityDrop },
  );
  const etcFiles = ETC_FILES.map(([target, name]) => ({
    target,
    source: posix.join(joins?.network?.dir ?? dir, name),
  }));
  const image = input.image.config.config ?? {};
  return {
    ociVersion: "1.0.2",
    hostname,
    ...(options.domainName === "" ? {} : { domainname: options.domainName }),
    root: { path: posix.join(dir, "rootfs"), readonly: container.readOnly },
    process: {
      ...specProcess({ container, image, hostname, capabilities, defaultUlimits }),
      ...(size === undefined ? {} : { consoleSize: { height: size.rows, width: size.columns } }),
    },
    mounts: specMounts(request, etcFiles),
    annotations: {
      ...options.annotations,
      ...annotations,
      ...(options.openStdin ? { [STDIN_ANNOTATION]: "true" } : {}),
    },
    linux: specLinux(input, capabilities),
  };
}

function specLinux(input: RuntimeSpecRequest, capabilities: readonly string[]): SpecLinux {
  const { cgroupParent, devices = [], maskedPaths, request } = input;
  const { id, idMap, options, spec } = request;
  const propagation = specPropagation(spec.mounts);
  const isMasked = !options.privileged && !options.unmasked;
  return {
    namespaces: specNamespaces(input),
    ...(idMap && specMappings(idMap)),
    cgroupsPath: posix.join(cgroupParentOf(options, cgroupParent), id),
    resources: { ...specResources(request), devices: specDeviceRules(options, devices) },
    sysctl: specSysctls(request, input),
    ...(devices.length > 0 ? { devices: specDevices(devices, spec.mounts) } : {}),
    ...(isMasked ? { maskedPaths: [...MASKED_PATHS, ...maskedPaths], readonlyPaths: READ_ONLY_PATHS } : {}),
    ...specSeccomp(options, capabilities),
    ...(propagation === undefined ? {} : { rootfsPropagation: propagation }),
  };
}

/** A namespace that is not listed is shared with the host. */
function specNamespaces({ onHostNetwork, request }: RuntimeSpecRequest): SpecLinux["namespaces"] {
  const { idMap, joins, options } = request;
  const of = (type: NamespaceType, mode: string, other?: JoinedContainer): SpecLinux["namespaces"] => {
    if (other !== undefined) return [{ type, path: `/proc/${other.pid}/ns/${type === "network" ? "net" : type}` }];
    return mode === "host" ? [] : [{ type }];
  };
  return [
    // Capabilities apply only to the namespaces that the user namespace owns, so it is shared along with them.
    ...(idMap === undefined ? [] : of("user", "", joins?.network ?? joins?.ipc ?? joins?.pid)),
    ...of("pid", options.pid, joins?.pid),
    ...of("network", onHostNetwork ? "host" : "", joins?.network),
    { type: "mount" },
    ...of("ipc", options.ipc, joins?.ipc),
    ...of("uts", options.uts),
    ...of("cgroup", options.cgroupNamespace),
  ];
}

function specSeccomp(
  { privileged, seccomp }: MachineOptions,
  capabilities: readonly string[],
): Pick<SpecLinux, "seccomp"> {
  if (seccomp === "unconfined" || (seccomp === "" && privileged)) return {};
  if (seccomp === "" || seccomp === "builtin") return { seccomp: defaultSeccomp({ capabilities }) };
  return { seccomp: readSeccompProfile(seccomp, { capabilities }) };
}
