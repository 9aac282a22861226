// The reasons why some of Docker's swarm settings are not supported, shared by the CLI and the Engine API.

export const NO_LOCK =
  "the Raft log is encrypted with a key stored next to it, so managers need no unlock key after a restart";
export const NO_CA =
  "the cluster's root certificate cannot be replaced; use `tsswarm swarm join-token --rotate` to invalidate a join token";
export const SNAPSHOTS = "managers take snapshots automatically and keep two";
