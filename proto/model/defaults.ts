// Default values for absent fields. They are SwarmKit's (api/defaults/service.go and manager/*) unless noted.

export const DEFAULTS = {
  /** Time between the stop signal and SIGKILL. */
  stopGraceMs: 10_000,
  restartDelayMs: 5_000,
  /** Consecutive failures increase the delay up to this limit, like Kubernetes' CrashLoopBackOff. */
  restartDelayMaxMs: 300_000,
  updateParallelism: 1,
  updateMonitorMs: 5_000,
  /** Ten minutes, as in Nomad and Kubernetes. SwarmKit waits forever. */
  progressDeadlineMs: 600_000,
  healthIntervalMs: 30_000,
  healthTimeoutMs: 30_000,
  healthRetries: 3,
  healthStartIntervalMs: 5_000,
  rebalanceMovesPerMinute: 5,
  /** Revisions retained per service, as in Kubernetes. */
  revisionsMax: 10,
  taskHistoryBytes: 1_048_576,
  taskHistoryAgeMs: 604_800_000,
  taskHistoryLimit: 5,
  heartbeatPeriodMs: 5_000,
  /** Maximum jitter, in either direction, of each heartbeat period. */
  heartbeatEpsilonMs: 500,
  /** Missed heartbeats before a node is marked down. */
  heartbeatGrace: 3,
  /** A new node that has a certificate but does not register within this time is removed. */
  registerWithinMs: 600_000,
  nodeCertExpiryMs: 7_776_000_000,
  /** The shortest allowed certificate lifetime. */
  nodeCertExpiryMinMs: 3_600_000,
  /** Certificates are backdated by this much to allow for clock skew. */
  certBackdateMs: 3_600_000,
  clusterPort: 2377,
  /** For peer-to-peer image transfer. This is Docker Swarm's gossip port, so firewalls set up for Swarm allow it. */
  imagePort: 7946,
  /** Used instead on a host where dockerd is installed, or where another process has that port. */
  imagePortBesideDocker: 7947,
  /**
   * The pools that a new cluster stores, in ranges that clouds, VPNs and Compose files rarely use. They hold 224
   * networks of 4,093 addresses, each enough for 1,000 services while all of their tasks are being replaced.
   */
  addressPools: [
    { base: "10.58.0.0/15", size: 20 },
    { base: "10.60.0.0/14", size: 20 },
    { base: "10.72.0.0/13", size: 20 },
  ],
  /** The IANA-registered UDP port for VXLAN. */
  dataPathPort: 4_789,
  /** WireGuard's UDP port. It avoids Docker Swarm's 7946 and 4789, and the 51820 of users' own VPNs. */
  tunnelPort: 4_797,
  /** Limits per store transaction, which is one log entry. */
  transactionChangesMax: 200,
  transactionBytesMax: 1_572_864,
} as const;
