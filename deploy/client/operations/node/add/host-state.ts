// Reads what is installed on a host and which cluster it belongs to, without changing either.

import { ARCHITECTURES, type PackageFormat } from "../../../package-file.ts";
import type { RemoteHost } from "./remote-host.ts";

export interface Installation {
  /** "other" is a clone or an npm installation. */
  readonly format: PackageFormat | "other";
  /** Empty if an unfinished installation does not say. */
  readonly version: string;
  readonly isFinished: boolean;
}

export interface Membership {
  readonly clusterId: string;
  readonly nodeId: string;
}

export interface HostState {
  readonly system: string;
  /** Debian's name, for the architectures that tsswarm supports. */
  readonly architecture: string;
  readonly hasDpkg: boolean;
  readonly hasDnf: boolean;
  readonly installed: Installation | undefined;
  readonly isRunning: boolean;
  readonly membership: Membership | undefined;
  /** Why the daemon cannot use its cluster state. Empty if it can, or has none. */
  readonly stateError: string;
}

const TIMEOUT_MS = 120_000;
const DPKG_ABSENT = ["", "not-installed", "config-files"];
const DPKG_FINISHED = ["installed", "triggers-awaited", "triggers-pending"];

/** Prints KEY=VALUE lines. If the daemon is stopped or uninstalled, its stored identity shows the membership. */
const SCRIPT = `
echo "system=$(uname -s)"
echo "machine=$(uname -m)"
if command -v dpkg > /dev/null; then
  echo "dpkg=$(dpkg-query -W -f='\${db:Status-Status} \${Version}' tsswarm 2> /dev/null)"
fi
if command -v dnf > /dev/null; then
  echo "dnf="
  if version=$(rpm -q --queryformat '%{VERSION}-%{RELEASE} ' tsswarm); then
    echo "rpm=\${version%% *}"
  elif [ -d /usr/lib/tsswarm/deploy ]; then
    echo "rpm="
  fi
fi
archive=/usr/local/lib/tsswarm
if [ -d $archive ]; then
  state=finished
  while read -r file; do [ -s "$file" ] || state=unfinished; done < $archive/installed-files || state=unfinished
  echo "archive=$state $($archive/deploy/bin/tsswarm --version)"
fi
command -v tsswarm > /dev/null && echo "cli=$(tsswarm --version)"
identity=/var/lib/tsswarm/node
if info=$(tsswarm info --format '{{json .Swarm}}' 2> /dev/null); then
  printf 'swarm=%s' "$info"
elif [ -e $identity/cert.pem ]; then
  echo "stored=$(tr -d '[:space:]' < $identity/node.json)"
fi
`;

export async function readHostState(host: RemoteHost): Promise<HostState> {
  const output = await host.must(SCRIPT, { timeoutMs: TIMEOUT_MS });
  const value = (key: string): string | undefined => new RegExp(`^${key}=(.*)$`, "m").exec(output)?.[1];
  const machine = value("machine") ?? "";
  return {
    system: value("system") ?? "",
    architecture: ARCHITECTURES.get(machine) ?? machine,
    hasDpkg: value("dpkg") !== undefined,
    hasDnf: value("dnf") !== undefined,
    installed: installationOf(value),
    isRunning: value("swarm") !== undefined,
    ...membershipOf(value),
  };
}

type Values = (key: string) => string | undefined;

function installationOf(value: Values): Installation | undefined {
  const versionIn = (text: string): string => /tsswarm version (\S+)/.exec(text)?.[1] ?? "";
  const [status = "", version = ""] = (value("dpkg") ?? "").split(" ");
  if (!DPKG_ABSENT.includes(status)) return { format: "deb", version, isFinished: DPKG_FINISHED.includes(status) };
  // rpm records a package only after it has written the files, so files without a version are an unfinished installation.
  const rpm = value("rpm");
  if (rpm !== undefined) return { format: "rpm", version: rpm, isFinished: rpm !== "" };
  const archive = value("archive");
  if (archive !== undefined)
    return { format: "archive", version: versionIn(archive), isFinished: /^finished \S/.test(archive) };
  const cli = value("cli");
  return cli === undefined ? undefined : { format: "other", version: versionIn(cli), isFinished: cli !== "" };
}

function membershipOf(value: Values): Pick<HostState, "membership" | "stateError"> {
  const swarm = value("swarm");
  if (swarm !== undefined) {
    const info = parsed(swarm) as {
      NodeID?: unknown;
      Cluster?: { ID?: unknown };
      Error?: unknown;
      LocalNodeState?: unknown;
    };
    if (info.LocalNodeState === "inactive") return { membership: undefined, stateError: "" };
    return identified({ clusterId: info.Cluster?.ID, nodeId: info.NodeID }, info.Error);
  }
  const stored = value("stored");
  if (stored === undefined) return { membership: undefined, stateError: "" };
  return identified(parsed(stored), undefined);
}

function identified(
  { clusterId, nodeId }: { readonly clusterId?: unknown; readonly nodeId?: unknown },
  error: unknown,
): Pick<HostState, "membership" | "stateError"> {
  if (typeof clusterId === "string" && typeof nodeId === "string" && clusterId !== "" && nodeId !== "")
    return { membership: { clusterId, nodeId }, stateError: "" };
  return {
    membership: undefined,
    stateError: typeof error === "string" && error !== "" ? error : "its node identity is unreadable",
  };
}

function parsed(json: string): object {
  try {
    return Object(JSON.parse(json)) as object;
  } catch {
    // Without IDs, the caller reports the identity as unreadable.
    return {};
  }
}
