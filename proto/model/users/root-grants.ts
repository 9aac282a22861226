// Finds the grants with which a deployer can become root on the nodes.

import { DEFAULT_CAPABILITIES } from "../../base/capabilities.ts";
import { isWithin } from "../../base/path.ts";

/** These act only on the container's own namespaces, processes and memory. */
const CONTAINED_CAPABILITIES: ReadonlySet<string> = new Set([
  ...DEFAULT_CAPABILITIES.map((name) => name.replace("CAP_", "")),
  ...["IPC_LOCK", "IPC_OWNER", "LEASE", "NET_BROADCAST", "SYS_NICE", "SYS_PTRACE"],
]);

/** Root runs or trusts what is in these directories. A bind of one, of a part of one or of a parent can change it. */
const SYSTEM_PATHS = [
  ...["/bin", "/boot", "/dev", "/etc", "/lib", "/lib64", "/proc", "/root", "/run", "/sbin", "/snap", "/sys", "/usr"],
  ...["/opt/tsswarm", "/var/run", "/var/spool/cron"],
  ...["containerd", "docker", "dpkg", "rpm", "systemd", "tsswarm"].map((name) => `/var/lib/${name}`),
];

/** A home directory's hidden files have the keys and start-up scripts of an account that may use sudo. */
const HOME = /^\/home(\/[^/]+(\/\..*)?)?$/;

/** `grants` are all of the user's, normalized. Returns why each such grant amounts to root, by grant. */
export function rootGrants(grants: readonly string[]): ReadonlyMap<string, string> {
  const binds = grants.flatMap((grant) => /^bind=(.*)/.exec(grant)?.[1] ?? []);
  return new Map(
    grants.flatMap((grant) => {
      const [, kind = "", value = ""] = /^(.*?)=(.*)/.exec(grant) ?? [];
      const reason = kind === "bind" ? bindReason(value, binds) : otherReason(kind, value);
      return reason === undefined ? [] : [[grant, reason] as const];
    }),
  );
}

function bindReason(path: string, binds: readonly string[]): string | undefined {
  if (path.endsWith("*") || binds.some((other) => other !== path && isWithin(path, other)))
    return "a symbolic link there can lead to any path";
  if (path.endsWith(".sock")) return "a daemon's socket can control the node";
  const isSystem = HOME.test(path) || SYSTEM_PATHS.some((system) => isWithin(path, system) || isWithin(system, path));
  return isSystem ? "it can change the node's own files" : undefined;
}

function otherReason(kind: string, value: string): string | undefined {
  if (kind === "capability" && value === "NET_ADMIN")
    return "it can send with the addresses of other containers, and so pass for one that may read cloud credentials";
  if (kind === "capability" && !CONTAINED_CAPABILITIES.has(value)) return "it acts on the node's kernel";
  if (kind === "network" && value === "host") return "it reaches the node's own services and traffic";
  if (kind === "metadata") return "it reads the node's cloud credentials, which can often control the node";
  return kind === "build" && value === "*" ? "it can replace the image of any service" : undefined;
}
