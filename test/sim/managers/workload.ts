// The `--managers` workload. One of three managers dies and a worker replaces it. The seed selects how, and a fault at
// one of the steps: 54 consecutive seeds cover every combination.

import { theCluster } from "../../../manager/persistence/store/lookups.ts";
import type { MemberView } from "../../../manager/persistence/replication/group-log.ts";
import type { WriteTx } from "../../../manager/persistence/store/tx.ts";
import { defined } from "../../../proto/base/assert.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { ManagerReplacement_State as State } from "../../../proto/gen/managers.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { SimAgent } from "../agent.ts";
import type { Machine, Running } from "../machine.ts";
import { Operators } from "../operators.ts";
import type { Workload, WorkloadDeps } from "../workload.ts";

const { MANAGER, WORKER } = NodeRole;
const [OLD, NEW] = ["m3", "m4"];
const POLICY = { count: 3, constraints: [`node.id==${NEW}`], replaceAfterMs: 2_000 };
/** Long enough for a leader without a quorum to step down. */
const OUTAGE_MS = 6_000;
const METHODS = ["automatic", "promote first", "demote first"] as const;
const FAULTS = ["the new manager dies", "the leader restarts", "the old manager returns"] as const;
const STEPS = Object.entries<(leader: Running) => boolean>({
  chosen: ({ store }) => store.view().nodes.get(NEW)?.spec.role === MANAGER,
  certified: ({ store }) => store.view().nodes.get(NEW)?.role === MANAGER,
  learner: (leader) => memberOf(leader, NEW) !== undefined,
  "caught up": (leader) => memberOf(leader, NEW)?.isCaughtUp === true,
  removed: (leader) => memberOf(leader, OLD) === undefined,
  voter: (leader) => memberOf(leader, NEW)?.isLearner === false,
});

export function managersWorkload({ admin, clusterId, fail, machines, scheduler, seed, trace }: WorkloadDeps): Workload {
  const fault = defined(FAULTS[seed % 3], "a fault");
  const [step, isAtStep] = defined(STEPS[Math.floor(seed / 3) % 6], "a step");
  const method = defined(METHODS[Math.floor(seed / 18) % 3], "a method");
  let agents: readonly SimAgent[] = [];
  let hasStruck = false;
  let hasCaughtUp = false;
  const hostOf = (id: string): Machine =>
    defined(
      machines.find(({ name }) => name === id),
      id,
    );
  const powerOff = (id: string): void => {
    hostOf(id).kill("keep");
    admin().poweredOff.add(hostOf(id));
    agents.find(({ nodeId }) => nodeId === id)?.leave(Infinity);
  };
  const powerOn = (id: string): void => {
    admin().poweredOff.delete(hostOf(id));
    hostOf(id).boot();
    agents.find(({ nodeId }) => nodeId === id)?.comeBack();
  };
  const strike = (leader: Running): void => {
    hasStruck = true;
    trace(`${method}: ${fault} at the step "${step}"`);
    if (fault === "the old manager returns") {
      powerOn(OLD);
      return;
    }
    const id = fault === "the new manager dies" ? NEW : leader.name;
    powerOff(id);
    scheduler.after(OUTAGE_MS, () => {
      if (id === NEW && admin().leader() === undefined) fail("the new manager's failure cost the quorum");
      powerOn(id);
    });
  };
  /** A user's next command. */
  const command = (tx: WriteTx): void => {
    if (hasCaughtUp) setRole(tx, OLD, WORKER);
    else if (tx.nodes.get(OLD)?.spec.role === WORKER) setRole(tx, NEW, MANAGER);
    else if (isDown(tx.nodes.get(OLD)) && method === "promote first") setRole(tx, NEW, MANAGER);
    else if (isDown(tx.nodes.get(OLD))) setRole(tx, OLD, WORKER);
  };
  return {
    faultsMs: 35_000,
    faults: { managers: false, agents: false, tasks: false },
    managers: 4,
    managersHaveAgents: true,
    storesRoles: true,
    fill: async (store) => {
      await Operators.createCluster(store, clusterId);
      await store.update((tx) => {
        for (const id of ["m2", OLD]) setRole(tx, id, MANAGER);
      });
    },
    disturb: (all) => {
      if (agents.length > 0) return;
      agents = all;
      powerOff(OLD);
    },
    act: ({ store }) =>
      store.update(method === "automatic" ? turnOn : command).catch((error: unknown) => {
        if (!(error instanceof SwarmError)) throw error;
      }),
    afterEvent: () => {
      const leader = admin().leader();
      if (leader === undefined || agents.length === 0) return;
      hasCaughtUp ||= memberOf(leader, NEW)?.isCaughtUp === true;
      if (method === "automatic" && !hasCaughtUp && memberOf(leader, OLD) === undefined)
        fail("a voter was removed before its replacement had caught up");
      if (!hasStruck && isAtStep(leader)) strike(leader);
    },
    repair: () => {
      powerOn(OLD);
      return Promise.resolve();
    },
    restProblem: (view) => {
      if (!hasStruck) return `the step "${step}" was not reached`;
      const state = theCluster(view).managers?.replacement?.state;
      const isCancelled = fault === "the old manager returns" && state === State.CANCELLED;
      if (method === "automatic" && state !== State.COMPLETED && !isCancelled)
        return `the replacement's state is ${state}`;
      const ids = view.nodes
        .all()
        .flatMap(({ id, role }) => (role === MANAGER ? id : []))
        .sort()
        .join();
      return ids === `m1,m2,${isCancelled ? OLD : NEW}` ? undefined : `the managers are ${ids}`;
    },
  };
}

function memberOf({ log }: Running, id: string): MemberView | undefined {
  return log.members().find(({ nodeId }) => nodeId === id);
}

function setRole(tx: WriteTx, id: string, role: NodeRole): void {
  const node = defined(tx.nodes.get(id), id);
  if (node.spec.role !== role) tx.nodes.update({ ...node, spec: { ...node.spec, role } });
}

function turnOn(tx: WriteTx): void {
  const cluster = theCluster(tx);
  if (cluster.spec.managers === undefined)
    tx.clusters.update({ ...cluster, spec: { ...cluster.spec, managers: POLICY } });
}
