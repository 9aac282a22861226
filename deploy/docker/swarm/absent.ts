// Why some of Docker's settings of a swarm are not here, for the command and the Engine API alike.

export const NO_LOCK =
  "the managers' log is sealed with a key that lies beside it, and no key has to be typed after a restart";
export const NO_CA =
  "the root certificate is the cluster's own and is not changed; `tsswarm swarm join-token --rotate` changes who may join";
export const SNAPSHOTS = "the managers keep two snapshots and decide by themselves when to make one";
