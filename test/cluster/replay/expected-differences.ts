// Recordings that are skipped, and intended differences from the recorded responses. docs/reference/docker-api.md gives
// each reason.

import { type Exchange, callOf } from "./recordings.ts";

const UNLOCKING = /^s28_(swarm_unlock_key|locked_|unlock_)/;

export function isLeftOut({ rec, req }: Exchange): boolean {
  return rec === "s28_buildx_build" || UNLOCKING.test(rec) || req.endsWith("/swarm/unlockkey");
}

/** Keyed by reason. Patterns are matched against "LABEL METHOD /path DIFFERENCE". */
export const WANTED: Readonly<Record<string, readonly RegExp[]>> = {
  "local images have a digest without a registry": [/ GET \/distribution\/(busybox|nginx)\S+ status 200, not 500/],
  "the image is looked up before the push starts": [/^push .* \[\]\.status: absent/],
  "the routing mesh needs no virtual IP": [/^s28_(service_(?!logs)|svc_|task_logs2).*\.Endpoint\.VirtualIPs: absent/],
  "an update that changes nothing raises only `Version.Index`": [
    /^s28_(stack_\w+|service_logs|task_logs) .*\.PreviousSpec: absent/,
  ],
  "networks are created and removed in one step": [
    /^s28_stack_rm_wait (GET \/networks \S+ no item|DELETE \S+ status 404, not 500)/,
    /^s28_events .*\.Action: "(create|remove)", not "update"/,
  ],
  "containers and services share one `host` network": [/\.Labels\.com\.docker\.swarm\.predefined: absent/],
  "there is no runc, containerd or storage plugin": [
    / \[\]\.(Runtimes\.\S+|DriverStatus\[\]|GraphDriver\.Data\.\w+Dir): /,
  ],
  "Docker has also removed them": [
    /^(?!s28_(?!join )).*\.(KernelMemory(TCP)?|BridgeNfIp6?tables|AllowNondistributable\w+|BuilderSize): absent/,
  ],
  "a terminal always has a size": [/^(run_it|exec_t) .* no line "terminal stty: /],
};

/** Differences that also occur between two runs of Docker. */
const CIRCUMSTANCES: readonly RegExp[] = [
  // The recorded daemon was started with --experimental, and could not attach containers to overlay networks.
  /^version .*\.Experimental: absent/,
  /^s28_run_ov .*(status 204, not 500|StatusCode: 0, not 128)/,
  // These stats depend on the cgroup version and on disk reads.
  /^stats.*\.(percpu_usage|blkio_stats\.\S+|memory_stats\.(max_usage|failcnt|stats\.\w+)): /,
  // Depends on whether the update before the scaling has finished.
  /^s28_service_(scale|rollback) .*\.UpdateStatus(\.CompletedAt)?: absent/,
  // Depends on whether cat replies before the client's EOF closes the attach.
  /^s28_attach_i .* no line "stdout hello"/,
];

export function isWanted(exchange: Exchange, difference: string): boolean {
  const line = `${exchange.rec} ${callOf(exchange)} ${difference}`;
  return [...Object.values(WANTED).flat(), ...CIRCUMSTANCES].some((pattern) => pattern.test(line));
}
