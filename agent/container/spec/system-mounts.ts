// The kernel file systems mounted in every container, adjusted for its namespaces and privileges.

import type { SpecMount } from "../../../native/index.ts";
import type { ContainerRequest } from "../request.ts";

const SHM_BYTES = 67_108_864;
const INERT: readonly string[] = ["nosuid", "noexec", "nodev"];

const STANDARD: readonly SpecMount[] = [
  { destination: "/proc", type: "proc", source: "proc", options: INERT },
  {
    destination: "/dev",
    type: "tmpfs",
    source: "tmpfs",
    options: ["nosuid", "strictatime", "mode=755", "size=65536k"],
  },
  {
    destination: "/dev/pts",
    type: "devpts",
    source: "devpts",
    options: ["nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"],
  },
];

export function systemMounts(request: Pick<ContainerRequest, "joins" | "options" | "spec">): readonly SpecMount[] {
  const { cgroupNamespace, privileged, writableCgroups = privileged } = request.options;
  const readOnly = privileged ? [] : ["ro"];
  const ofCgroups = writableCgroups ? [] : ["ro"];
  return [
    ...STANDARD,
    { destination: "/sys", type: "sysfs", source: "sysfs", options: [...INERT, ...readOnly] },
    // Bind it, because mounting cgroup v2 again in the host's namespace would reset the host's mount options.
    cgroupNamespace === "host"
      ? hostBind("/sys/fs/cgroup", ofCgroups)
      : { destination: "/sys/fs/cgroup", type: "cgroup", source: "cgroup", options: [...ofCgroups, ...INERT] },
    { destination: "/dev/mqueue", type: "mqueue", source: "mqueue", options: INERT },
    ...sharedMemory(request),
  ];
}

function sharedMemory({ joins, options }: Pick<ContainerRequest, "joins" | "options" | "spec">): readonly SpecMount[] {
  const destination = "/dev/shm";
  if (options.ipc === "none") return [];
  if (options.ipc === "host") return [hostBind(destination, [])];
  if (joins?.ipc !== undefined) return [{ destination, type: "borrowed", source: `/proc/${joins.ipc.pid}/ns/mnt` }];
  const size = `size=${options.shmBytes > 0 ? options.shmBytes : SHM_BYTES}`;
  return [{ destination, type: "tmpfs", source: "shm", options: [...INERT, "mode=1777", size] }];
}

function hostBind(path: string, options: readonly string[]): SpecMount {
  return { destination: path, type: "bind", source: path, options: ["rbind", "rprivate", ...options] };
}
