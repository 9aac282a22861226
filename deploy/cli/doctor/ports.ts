// The checks of `tsswarm doctor` for the cluster's ports, most of which Docker Swarm uses too. A conflict is a warning,
// because flags can move each port.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { KernelCheck } from "../../../native/index.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { PortHolder } from "./port-holders.ts";

const DAEMON = "tsswarmd";

export interface PortsHost {
  readonly holders: readonly PortHolder[];
  readonly hasDockerd: boolean;
  /** The port that this node has stored for cluster traffic. Undefined outside a cluster. */
  readonly clusterPort: number | undefined;
}

export function checkPorts(host: PortsHost): readonly KernelCheck[] {
  return [clusterPort(host), imagePort(host), dataPathPort(host), ...tunnelPort(host)];
}

/** Returns the port of the listen address that the node stored when it joined its cluster. */
export function storedClusterPort(stateDir: string): number | undefined {
  try {
    const text = readFileSync(join(stateDir, "node", "addresses.json"), "utf8");
    const port = /"listenAddr":\s*"[^"]*:(\d+)"/.exec(text)?.[1];
    return port === undefined ? undefined : Number(port);
  } catch {
    // The node is not in a cluster, or the caller is not root, which another check reports.
    return undefined;
  }
}

function clusterPort(host: PortsHost): KernelCheck {
  const name = "cluster port";
  const port = host.clusterPort ?? DEFAULTS.clusterPort;
  const holder = holderOf(host, "tcp", port);
  if (holder === undefined || holder === DAEMON) return { name, ok: true, detail: usage(`${port}/tcp`, holder) };
  return conflict(
    name,
    `${usage(`${port}/tcp`, holder)}, so this node cannot be a manager on it; ` +
      `use --listen-addr 0.0.0.0:${port + 1} with "tsswarm swarm init" or "tsswarm swarm join"`,
  );
}

function imagePort(host: PortsHost): KernelCheck {
  const name = "image port";
  const { imagePort: port, imagePortBesideDocker: other } = DEFAULTS;
  const holder = holderOf(host, "tcp", port);
  const used = usage(`${port}/tcp`, holder);
  if (holder === DAEMON && host.hasDockerd)
    return conflict(
      name,
      `${used}, which breaks service discovery if dockerd is in a swarm; ` +
        `start tsswarmd with --image-port ${other}, allow that port between nodes, then restart dockerd`,
    );
  if (holder === DAEMON || (holder === undefined && !host.hasDockerd)) return { name, ok: true, detail: used };
  const reason = holder === undefined ? `${port}/tcp is left to dockerd` : used;
  const detail = `${reason}; allow ${other}/tcp between nodes instead, or choose a port with tsswarmd --image-port`;
  return { name, ok: true, detail };
}

function dataPathPort(host: PortsHost): KernelCheck {
  const name = "data path port";
  const port = DEFAULTS.dataPathPort;
  const holder = holderOf(host, "udp", port);
  if (holder === undefined) return { name, ok: true, detail: usage(`${port}/udp`, holder) };
  if (holder === "") return { name, ok: true, detail: `${port}/udp is used for VXLAN, and can be shared with Docker` };
  return conflict(
    name,
    `${usage(`${port}/udp`, holder)}, so overlay networks cannot use it; ` +
      `stop that process, or create the cluster with "tsswarm swarm init --data-path-port ${port + 1}"`,
  );
}

/** A cluster may use another port, so only a conflict is listed. The kernel's WireGuard socket has no process. */
function tunnelPort(host: PortsHost): readonly KernelCheck[] {
  const port = DEFAULTS.tunnelPort;
  const holder = holderOf(host, "udp", port) ?? "";
  if (["", "wireguard-go", "wireguard"].includes(holder)) return [];
  const fix = `stop that process, or choose another port with "tsswarm swarm update --tunnel-port"`;
  return [conflict("tunnel port", `${usage(`${port}/udp`, holder)}, so encrypted networks cannot use it; ${fix}`)];
}

function holderOf({ holders }: PortsHost, protocol: PortHolder["protocol"], port: number): string | undefined {
  return holders.find((each) => each.protocol === protocol && each.port === port)?.name;
}

function usage(port: string, holder: string | undefined): string {
  return holder === undefined ? `${port} is free` : `${port} is used by ${holder === "" ? "another process" : holder}`;
}

function conflict(name: string, detail: string): KernelCheck {
  return { name, ok: false, optional: true, detail };
}
