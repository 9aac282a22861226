// The reasons why some of Docker's swarm settings are not supported, shared by the CLI and the Engine API.

export const NO_CA =
  "the cluster's root certificate cannot be replaced; use `tsswarm swarm join-token --rotate` to invalidate a join token";
