// The single-field flags of `run` and `create`, grouped by request section, and the unsupported flags.

import { parseBytes } from "../../../../proto/base/units.ts";
import { parseUlimit } from "../../../../proto/model/task/ulimit.ts";
import { readLines } from "../../text.ts";
import { type FieldFlag, PAIRS, TEXTS, each, integer, nanoseconds } from "./field.ts";
import { LIMIT_FLAGS } from "./limits.ts";
import { mount, tmpfs } from "./mounts.ts";
import { address, extraHost } from "./networks.ts";

export const CONFIG_FLAGS: readonly FieldFlag[] = [
  ["--domainname <string>", "Domainname", "Container NIS domain name"],
  ["--entrypoint <string>", "Entrypoint", "Overwrite the ENTRYPOINT of the image", (text) => [text]],
  ["-h, --hostname <string>", "Hostname", "Container host name"],
  ["-i, --interactive", "OpenStdin", "Keep STDIN open even if not attached"],
  ["--stop-signal <string>", "StopSignal", "Signal to stop the container"],
  [
    "--stop-timeout <int>",
    "StopTimeout",
    "Seconds to wait after the stop signal before killing the container",
    integer(-1),
  ],
  ["-t, --tty", "Tty", "Allocate a pseudo-TTY"],
  ["-u, --user <string>", "User", "Username or UID (format: <name|uid>[:<group|gid>])"],
  ["-w, --workdir <string>", "WorkingDir", "Working directory inside the container"],
];

export const HEALTH_FLAGS: readonly FieldFlag[] = [
  [
    "--health-cmd <string>",
    "Test",
    "Command to run to check health",
    (line) => (line === "" ? [] : ["CMD-SHELL", line]),
  ],
  ["--health-interval <duration>", "Interval", "Time between checks (ms|s|m|h)", nanoseconds],
  ["--health-retries <int>", "Retries", "Consecutive failures needed to report unhealthy", integer(0)],
  ["--health-start-interval <duration>", "StartInterval", "Time between checks during the start period", nanoseconds],
  [
    "--health-start-period <duration>",
    "StartPeriod",
    "Initial period during which failed checks do not count",
    nanoseconds,
  ],
  ["--health-timeout <duration>", "Timeout", "Maximum time to allow one check to run", nanoseconds],
];

export const LOG_FLAGS: readonly FieldFlag[] = [
  ["--log-driver <string>", "Type", 'Logging driver ("journald", "json-file", "local", "none", "syslog")'],
  ["--log-opt <list>", "Config", "Log driver options", PAIRS],
];

export const HOST_FLAGS: readonly FieldFlag[] = [
  ...LIMIT_FLAGS,
  ["--add-host <list>", "ExtraHosts", "Add a line to /etc/hosts (host:ip)", each(extraHost)],
  ["--annotation <map>", "Annotations", "Add an annotation to the container", PAIRS],
  ["--cap-add <list>", "CapAdd", "Add Linux capabilities", TEXTS],
  ["--cap-drop <list>", "CapDrop", "Drop Linux capabilities", TEXTS],
  ["--cgroup-parent <string>", "CgroupParent", "Parent cgroup of the container"],
  ["--cgroupns <string>", "CgroupnsMode", "Cgroup namespace to use (host|private)"],
  ["--cidfile <string>", "ContainerIDFile", "Write the container ID to the file"],
  ["--device-cgroup-rule <list>", "DeviceCgroupRules", "Allow access to devices by number ('c 189:* rwm')", TEXTS],
  ["--dns <list>", "Dns", "Set custom DNS servers", each(address)],
  ["--dns-option <list>", "DnsOptions", "Set DNS options", TEXTS],
  ["--dns-search <list>", "DnsSearch", "Set custom DNS search domains", TEXTS],
  ["--group-add <list>", "GroupAdd", "Add additional groups to join", TEXTS],
  ["--init", "Init", "Run an init that forwards signals and reaps processes"],
  ["--ipc <string>", "IpcMode", "IPC mode to use"],
  ["--link <list>", "Links", "Add link to another container", TEXTS],
  ["--memory-swappiness <int>", "MemorySwappiness", "Tune memory swappiness (0 to 100)", integer(-1, 100)],
  ["--mount <mount>", "Mounts", "Attach a filesystem mount to the container", each(mount)],
  ["--oom-kill-disable", "OomKillDisable", "Disable OOM Killer"],
  ["--oom-score-adj <int>", "OomScoreAdj", "Tune host's OOM preferences (-1000 to 1000)", integer(-1_000, 1_000)],
  ["--pid <string>", "PidMode", "PID namespace to use"],
  ["--privileged", "Privileged", "Grant the container all capabilities and devices"],
  ["-P, --publish-all", "PublishAllPorts", "Publish all exposed ports to random ports"],
  ["--read-only", "ReadonlyRootfs", "Mount the root filesystem read-only"],
  ["--rm", "AutoRemove", "Remove the container and its anonymous volumes when it exits"],
  ["--runtime <string>", "Runtime", "Runtime to use for this container"],
  ["--security-opt <list>", "SecurityOpt", "Security options", each(securityOption)],
  ["--shm-size <bytes>", "ShmSize", "Size of /dev/shm", parseBytes],
  ["--storage-opt <list>", "StorageOpt", "Limit the size of the writable layer (size=10g)", PAIRS],
  ["--sysctl <map>", "Sysctls", "Sysctl options", PAIRS],
  ["--tmpfs <list>", "Tmpfs", "Mount a tmpfs directory", { many: tmpfs }],
  ["--ulimit <ulimit>", "Ulimits", "Ulimit options", each(ulimit)],
  ["--userns <string>", "UsernsMode", 'User namespace to use ("private", "host") (default: the node\'s)'],
  ["--uts <string>", "UTSMode", "UTS namespace to use"],
  ["--volume-driver <string>", "VolumeDriver", "Driver for the container's volumes"],
  ["--volumes-from <list>", "VolumesFrom", "Mount the volumes of other containers", TEXTS],
];

const UNSUPPORTED: readonly (readonly [names: string, reason: string])[] = [
  ["cpu-count cpu-percent io-maxbandwidth io-maxiops isolation", "it applies only to Windows containers"],
  ["cpu-rt-period cpu-rt-runtime", "real-time CPU scheduling is not available"],
  [
    "blkio-weight blkio-weight-device device-read-bps device-read-iops device-write-bps device-write-iops",
    "disk throttling is not available",
  ],
  ["kernel-memory", "Linux no longer has this limit; --memory includes kernel memory"],
  ["link-local-ip", "assign an address from the network with --ip"],
];

export const ABSENT_FLAGS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    UNSUPPORTED.flatMap(([names, reason]) => names.split(" ").map((name) => [`--${name} <value>`, reason])),
  ),
  "--use-api-socket": "use -v /var/run/docker.sock:/var/run/docker.sock",
};

function ulimit(text: string): object {
  const { name, soft, hard } = parseUlimit(text);
  return { Name: name, Soft: soft, Hard: hard };
}

/** A seccomp profile is a file on the client, so its content is sent. */
function securityOption(text: string): string {
  const [, path] = /^seccomp[=:](?!unconfined$|builtin$)(.+)$/.exec(text) ?? [];
  return path === undefined ? text : `seccomp=${readLines(path, "the seccomp profile").join("\n")}`;
}
