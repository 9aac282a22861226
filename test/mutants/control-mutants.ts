// Deliberate bugs in routing, certificates and access control, which the simulator's mixed workload must catch.

import type { Edit, Mutant } from "./mutants.ts";

/** Files are relative to manager/. */
const BUGS: readonly (Edit & Omit<Mutant, "edits">)[] = [
  {
    it: "sends routers a task that is still starting",
    seed: 30,
    file: "mechanisms/dispatcher/network/entries.ts",
    find: "task.status.state === TaskState.RUNNING || announced",
    replace: "task.status.state >= TaskState.STARTING || announced",
  },
  {
    it: "begins a second certificate order instead of resuming the first",
    seed: 30,
    file: "features/certificates/order.ts",
    find: "await resume(session, stored)",
    replace: "await begin(deps, job, account)",
  },
  {
    it: "autoscales past the maximum",
    seed: 30,
    file: "features/autoscale/decide.ts",
    find: "Math.min(policy.max, needed)",
    replace: "needed",
  },
  {
    it: "advances a CA rotation once any node has caught up",
    seed: 3,
    file: "mechanisms/ca/rotation.ts",
    find: "view.nodes.all().every((node) => hasCaughtUp(node, cluster.rootCa))",
    replace: "view.nodes.all().some((node) => hasCaughtUp(node, cluster.rootCa))",
  },
  {
    it: "confirms an unlock key without rewriting the log's keys",
    seed: 30,
    file: "features/autolock/rewrap.ts",
    find: "await rewriteLog(deps, signal)",
    replace: "await deps.renewNodeKey(signal)",
  },
  {
    it: "leaves a deployer's other services out of their total",
    seed: 30,
    file: "control/deployer/limits.ts",
    find: "changed.has(name) ? 0 : amount",
    replace: "0",
  },
  {
    it: "stops kept tasks before a restored backup is applied",
    seed: 30,
    file: "mechanisms/orchestrator/restore/restore.ts",
    find: "!run.hold.applying && service?.pendingDelete !== true",
    replace: "false",
  },
];

export const CONTROL_MUTANTS: readonly Mutant[] = BUGS.map(({ file, find, replace, ...about }) => ({
  ...about,
  edits: [{ file, find, replace }],
}));
