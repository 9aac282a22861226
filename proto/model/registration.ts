// All nodes register with a new leader at once, so agents and managers allow more time for that in a large cluster.

/** This many nodes can all register within the usual timeouts. */
const SMALL_CLUSTER = 50;
const MS_PER_NODE = 60;
const EXTRA_MS_MAX = 115_000;

/** How much longer than usual an agent may wait for one manager. */
export function extraRegistrationMs(nodeCount: number): number {
  return Math.min(EXTRA_MS_MAX, Math.max(0, nodeCount - SMALL_CLUSTER) * MS_PER_NODE);
}
