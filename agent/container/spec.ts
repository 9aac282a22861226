// From what was asked and the image to an OCI runtime-spec document, by Docker's rules for what an absent field means. Pure: reads no
// file and knows nothing of the machine; compose.ts brings what lies outside.

import { posix } from "node:path";
import {
  type NamespaceType,
  type RuntimeSpec,
  STDIN_ANNOTATION,
  type SpecLinux,
  containerCapabilities,
  defaultSeccomp,
  readSeccompProfile,
} from "../../native/index.ts";
import type { MachineOptions } from "../../proto/gen/containers.ts";
import type { Ulimit } from "../../proto/gen/specs.ts";
import type { ContainerRequest, Neighbour } from "./request.ts";
import { type GivenDevice, specDeviceRules, specDevices } from "./spec-devices.ts";
import { cgroupParentOf, specResources, specSysctls } from "./spec-limits.ts";
import { specMounts, specPropagation } from "./spec-mounts.ts";
import { type ImageConfig, specProcess } from "./spec-process.ts";

export interface RuntimeSpecRequest {
  readonly request: ContainerRequest;
  /** `config` is the image's configuration document (OCI image-spec); its inner `config` says how to run it. */
  readonly image: { readonly config: { readonly config?: ImageConfig | undefined } };
  /** "/tsswarm" */
  readonly cgroupParent: string;
  readonly hostname: string;
  /** The container's folder, which holds the files named in ETC_FILES. */
  readonly dir: string;
  /** It has this machine's network namespace. */
  readonly onHostNetwork: boolean;
  /** Of every container on this machine. */
  readonly defaultUlimits: readonly Ulimit[];
  /** What only this machine has to hide. */
  readonly maskedPaths: readonly string[];
  readonly devices?: readonly GivenDevice[];
}

/** Files of the container's folder that are mounted over the image's, by what they cover. */
export const ETC_FILES: readonly (readonly [string, string])[] = [
  ["/etc/hosts", "hosts"],
  ["/etc/resolv.conf", "resolv.conf"],
  ["/etc/hostname", "hostname"],
];

/** What shows the kernel or the machine rather than the container, or lets it be changed. */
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

/** The document. Throws InvalidArgument with a sentence for the user when it asks for what cannot be. */
export function runtimeSpec(asked: RuntimeSpecRequest): RuntimeSpec {
  const { defaultUlimits, dir, hostname, request } = asked;
  const { annotations, joins, options, size, spec: container } = request;
  const capabilities = containerCapabilities(
    options.privileged ? { add: ["ALL"], drop: [] } : { add: container.capabilityAdd, drop: container.capabilityDrop },
  );
  const etcFiles = ETC_FILES.map(([target, name]) => ({
    target,
    source: posix.join(joins?.network?.dir ?? dir, name),
  }));
  const image = asked.image.config.config ?? {};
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
    linux: specLinux(asked, capabilities),
  };
}

function specLinux(asked: RuntimeSpecRequest, capabilities: readonly string[]): SpecLinux {
  const { cgroupParent, devices = [], maskedPaths, request } = asked;
  const { id, options, spec } = request;
  const propagation = specPropagation(spec.mounts);
  const isMasked = !options.privileged && !options.unmasked;
  return {
    namespaces: specNamespaces(asked),
    cgroupsPath: posix.join(cgroupParentOf(options, cgroupParent), id),
    resources: { ...specResources(request), devices: specDeviceRules(options, devices) },
    sysctl: specSysctls(request, asked),
    ...(devices.length > 0 ? { devices: specDevices(devices, spec.mounts) } : {}),
    ...(isMasked ? { maskedPaths: [...MASKED_PATHS, ...maskedPaths], readonlyPaths: READ_ONLY_PATHS } : {}),
    ...specSeccomp(options, capabilities),
    ...(propagation === undefined ? {} : { rootfsPropagation: propagation }),
  };
}

/** One that is not listed is the machine's. */
function specNamespaces({ onHostNetwork, request: { joins, options } }: RuntimeSpecRequest): SpecLinux["namespaces"] {
  const of = (type: NamespaceType, mode: string, other?: Neighbour): SpecLinux["namespaces"] => {
    if (other !== undefined) return [{ type, path: `/proc/${other.pid}/ns/${type === "network" ? "net" : type}` }];
    return mode === "host" ? [] : [{ type }];
  };
  return [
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
