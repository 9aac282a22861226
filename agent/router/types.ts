// The interfaces between the network table, the router and the HAProxy process.

import type { Clock } from "../../proto/base/clock.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { EndpointEntry } from "../../proto/gen/networks.ts";
import type { CertificateEntry, RouteEntry, RouterEntry, RouterReport, TrafficSample } from "../../proto/gen/routes.ts";

/** The part of the network table that a router serves. Maps are keyed by ID. */
export interface RoutingTable {
  readonly sequence: number;
  /** Undefined if this node is not a router, or the cluster has no routes. */
  readonly router: RouterEntry | undefined;
  readonly routes: ReadonlyMap<string, RouteEntry>;
  readonly certificates: ReadonlyMap<string, CertificateEntry>;
  /** Only those with `http` set matter. */
  readonly endpoints: ReadonlyMap<string, EndpointEntry>;
  readonly ingressNetworkId: string;
}

export type SendReport = (report: RouterReport, signal: AbortSignal) => Promise<void>;

/** Called after each measurement, and empty when the router stops. `serviceNames` is keyed by ID, and has every routed service. */
export type TrafficListener = (samples: readonly TrafficSample[], serviceNames: ReadonlyMap<string, string>) => void;

/** Called before HAProxy binds its ports, and empty if it cannot, because another program has one of them. */
export type PortsListener = (ports: readonly number[]) => void;

export interface RouterOptions {
  readonly process: HaproxyProcess;
  readonly report: SendReport;
  readonly onTraffic?: TrafficListener | undefined;
  readonly onPorts?: PortsListener;
  /** Whether anything responds at a task's host:port, if only by refusing the connection. */
  readonly reaches: (addr: string, signal: AbortSignal) => Promise<boolean>;
  /** Aborts every worker's connections to these host:port addresses. */
  readonly disconnect: (addrs: ReadonlySet<string>) => Promise<void>;
  /** Default: every IPv4 and IPv6 address. */
  readonly listenAddresses?: readonly string[];
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface Connectivity {
  readonly hasSession: boolean;
  /** No other node responds over the overlay network, and the leader has not made this router a fallback. */
  readonly isIsolated: boolean;
  /** Whether a manager confirms that the cluster has a leader. */
  readonly hasLeader: () => Promise<boolean>;
}

export interface Router {
  /**
   * Starts to serve a table from the leader, once the kernel routes to its endpoints. Returns at once, and the latest
   * table wins. Until the first call, an adopted HAProxy keeps its routes.
   */
  update(table: RoutingTable): void;
  /** Updates the health URL, also that of an adopted HAProxy. Call it every few seconds. */
  checkHealth(connectivity: Connectivity, signal: AbortSignal): Promise<void>;
  /** Fails the health URL, then waits for the cluster's drain delay. */
  drain(signal: AbortSignal): Promise<void>;
  /** Without `remove`, HAProxy keeps running. */
  stop(options: { readonly remove: boolean }, signal: AbortSignal): Promise<void>;
}

/** The workers' root directory, relative to HAProxy's working directory. It holds the sockets that they need. */
export const JAIL = "jail";

/** HAProxy's master process under a supervisor that outlives the daemon and restarts it. */
export interface HaproxyProcess {
  /**
   * Holds `haproxy.cfg`, which a start or reload reads, and the files that it refers to. The caller creates it. It is
   * HAProxy's working directory, so the configuration can use relative paths, and must for sockets, whose paths are limited.
   * Workers are confined to its subdirectory `jail`: they reach `bind unix@jail/NAME mode 666` as `unix@/NAME`.
   * HAProxy's output goes to `stdout.log` and `stderr.log`, which are rotated.
   */
  readonly directory: string;
  /**
   * Lines for the `global` section that confine the workers and declare their socket. They also identify the binary, so
   * that a daemon with a new one finds the adopted configuration outdated and reloads.
   */
  readonly confinement: readonly string[];
  /** Whether a supervisor is running, possibly one that an earlier daemon started. */
  isRunning(): Promise<boolean>;
  /** Throws FailedPrecondition if a running version is too old, and there is no binary to replace it. */
  checkVersion(version: string, signal: AbortSignal): Promise<void>;
  /**
   * Starts HAProxy, or reloads it if it is running. Resolves once a new worker serves, or throws HAProxy's reason.
   * Check new ports first: if one is in use, the old worker refuses connections for two seconds.
   */
  load(signal: AbortSignal): Promise<void>;
  /** Process IDs. The current worker changes with every reload or restart, and is undefined while there is none. */
  workers(signal: AbortSignal): Promise<{ readonly current: number | undefined; readonly old: readonly number[] }>;
  /** Sends one line to the master socket and returns the response. "@!PID COMMAND" addresses a worker. */
  master(line: string, signal: AbortSignal): Promise<string>;
  /** The same for the current worker's socket. Only this line may hold several commands. */
  worker(line: string, signal: AbortSignal): Promise<string>;
  /** Lets open requests finish within a bound, ends the supervisor and removes the directory. */
  stop(signal: AbortSignal): Promise<void>;
}
