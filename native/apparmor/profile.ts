// The text of the default AppArmor profile for containers. It denies what Docker's default denies, and includes none of
// the host's files, whose rules differ between distributions.

export const APPARMOR_PROFILE = "tsswarm-default";
/** The default with CAP_SYS_ADMIN, which is granted in order to mount. It allows that, and is otherwise the same. */
export const APPARMOR_MOUNT_PROFILE = "tsswarm-default-mount";

/**
 * With Ubuntu's sysctl kernel.apparmor_restrict_unprivileged_unconfined, an unconfined process without privileges gets
 * a new profile only stacked on "unconfined", where the host's profiles still attach. So the shim's child first enters
 * this one, which restricts nothing.
 */
const SHIM_PROFILE = "profile tsswarm-shim flags=(unconfined) {}";

/**
 * The ABI fixes what is mediated, so a newer kernel or parser denies nothing more, such as user namespaces or message
 * queues. Parsers before 3.0 have neither ABI files nor the unconfined flag, and may not know AF_XDP.
 */
export function profileText({ hasAbi }: { readonly hasAbi: boolean }): string {
  const families = ["alg", "vsock", ...(hasAbi ? ["xdp"] : [])];
  return `${hasAbi ? `abi <abi/3.0>,\n${SHIM_PROFILE}` : ""}
${containerProfile(APPARMOR_MOUNT_PROFILE, "mount, pivot_root", families)}
${containerProfile(APPARMOR_PROFILE, "audit deny mount", families)}`;
}

function containerProfile(name: string, mountRules: string, deniedFamilies: readonly string[]): string {
  return `profile ${name} flags=(attach_disconnected, mediate_deleted) {
  # Every program inherits this profile, so none of the host's can attach.
  file,
  audit deny /proc/${notStartingWith("sys/kernel/shm", "0-9")} w,
  audit deny /sys/${notStartingWith("fs/cgroup")} wlkx,
  deny /proc/{kcore,sysrq-trigger} rlkx,
  deny /sys/{devices/virtual/powercap,firmware,kernel/security}/** r,

  capability,
  ${mountRules},
  umount,

  # Seccomp cannot see the address family when a 32-bit program uses socketcall.
  ${deniedFamilies.map((family) => `audit deny network ${family},`).join("\n  ")}
  network,
  unix,

  # Whether another process may act on a container is up to that process's own profile.
  signal receive,
  ptrace (readby, tracedby),
  signal send set=exists,
  signal send peer=${APPARMOR_PROFILE},
  signal send peer=${APPARMOR_MOUNT_PROFILE},
  ptrace (read, trace) peer=${APPARMOR_PROFILE},
  ptrace (read, trace) peer=${APPARMOR_MOUNT_PROFILE},
}
`;
}

/** A glob for the paths that start neither with `prefix` nor with one of `initials`. Deny rules have no exceptions. */
function notStartingWith(prefix: string, initials = ""): string {
  const branches = Array.from(prefix, (next, at) => `${prefix.slice(0, at)}[^${next}${at === 0 ? initials : ""}]`);
  return `{${branches.join(",")}}**`;
}
