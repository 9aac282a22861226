// Moves an upgrade forward: every node prepares, then one at a time installs, is judged and is confirmed.

import { humanDuration } from "../../../../proto/base/units.ts";
import {
  HostOrder_Action as Action,
  HostReport_Progress as Progress,
  type MaintenanceStep,
  MaintenanceStep_State as Step,
  Maintenance_State as State,
} from "../../../../proto/gen/maintenance.ts";
import { isRestarting } from "../../../../proto/model/maintenance/state.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { beginRestart, healthProblem, isConnected, judge } from "../restart.ts";
import {
  type Run,
  current,
  isStalled,
  patchStep,
  progressOf,
  setMaintenance,
  setOrder,
  setState,
  setStep,
} from "../run.ts";
import { firstOrder, orderOf, runsVersion, setAction, upgradeOf } from "./orders.ts";
import { fail } from "./rollback.ts";
import { NODES_MAX, newStep } from "./start.ts";
import { lostTask, steadyTasks } from "./tasks.ts";

/** Limits the load on the nodes that serve the packages. */
const PREPARING_MAX = 10;
const PREPARE_MS = 900_000;
const LEAD_ATTEMPTS_MAX = 3;

export function advance(run: Run): void {
  const { tx } = run;
  addJoinedNodes(tx);
  const { steps } = current(tx);
  const active = steps.find(isRestarting);
  const unprepared = steps.filter(({ state }) => state === Step.PENDING || state === Step.PREPARING);
  const next = steps.find(({ state }) => state === Step.PREPARED);
  if (active !== undefined) supervise(run, active);
  else if (unprepared.length > 0) for (const step of unprepared.slice(0, PREPARING_MAX)) prepare(run, step);
  else if (next === undefined) setState(tx, State.UPGRADED);
  else install(run, next);
}

function addJoinedNodes(tx: WriteTx): void {
  const { steps } = current(tx);
  const known = new Set(steps.map(({ nodeId }) => nodeId));
  const joined = tx.nodes.all().find(({ host, id }) => host !== undefined && !known.has(id));
  if (joined !== undefined && steps.length < NODES_MAX)
    setMaintenance(tx, { ...current(tx), steps: [...steps, newStep(tx, joined, upgradeOf(tx).version)] });
}

function prepare(run: Run, step: MaintenanceStep): void {
  const { tx } = run;
  const node = tx.nodes.get(step.nodeId);
  if (step.state === Step.PENDING && node !== undefined) {
    const order = firstOrder(node, upgradeOf(tx));
    if (typeof order === "string") {
      setStep(tx, step, Step.SKIPPED, `it ${order}`);
      return;
    }
    setOrder(tx, step.nodeId, order);
    setStep(tx, step, Step.PREPARING);
  } else if (progressOf(tx, node) === Progress.PREPARED) setStep(tx, step, Step.PREPARED);
  else if (isDown(node)) fail(tx, step, "it is down");
  else wait(run, step, "fetching its packages", PREPARE_MS);
}

function install(run: Run, step: MaintenanceStep): void {
  const { tx } = run;
  const { monitorMs, timeoutMs, version } = upgradeOf(tx);
  if (runsVersion(tx.nodes.get(step.nodeId), version)) {
    setOrder(tx, step.nodeId, undefined);
    setStep(tx, step, Step.SKIPPED, "it was upgraded by hand");
    return;
  }
  const order = { ...orderOf(tx, step.nodeId), action: Action.INSTALL };
  const blocker = absentNode(run) ?? beginRestart(run, step, order, steadyTasks(tx, step.nodeId, monitorMs));
  if (blocker !== undefined) wait(run, step, blocker, timeoutMs);
}

/**
 * Names a node that is not connected, for which the upgrade must wait. The cause may be the new version, on that node
 * or on the leader.
 */
export function absentNode(run: Run): string | undefined {
  const absent = current(run.tx).steps.find(({ nodeId, state }) => state !== Step.SKIPPED && !isConnected(run, nodeId));
  return absent && `node ${absent.nodeName} is not connected`;
}

function supervise(run: Run, step: MaintenanceStep): void {
  const { tx } = run;
  const { timeoutMs, version } = upgradeOf(tx);
  const node = tx.nodes.get(step.nodeId);
  const lost = lostTask(tx, step.baseline);
  if (step.state === Step.CONFIRMING) {
    if (progressOf(tx, node) === Progress.CONFIRMED) setStep(tx, step, Step.DONE);
    else wait(run, step, "storing the confirmation", timeoutMs);
  } else if (isDown(node)) fail(tx, step, "it went down");
  else if (lost !== undefined) fail(tx, step, `it did not keep task ${lost} running`);
  // The host allows the timeout once for the installation, and once more for the confirmation.
  else if (!runsVersion(node, version)) wait(run, step, `installing ${version}`, 2 * timeoutMs);
  else if (step.state === Step.RESTARTING) setStep(tx, step, Step.VERIFYING);
  else verify(run, step);
}

function verify(run: Run, step: MaintenanceStep): void {
  const { leader, tx } = run;
  const { monitorMs, timeoutMs } = upgradeOf(tx);
  const member = leader.members().find(({ nodeId }) => nodeId === step.nodeId);
  const isLeader = member?.isSelf === true;
  const mustLead = member !== undefined && !current(tx).steps.some(({ hasLed }) => hasLed);
  if (mustLead && !isLeader && !member.isLearner && healthProblem(run, step) === undefined) {
    if (step.leadAttempts >= LEAD_ATTEMPTS_MAX) {
      fail(tx, step, "it could not lead the cluster");
      return;
    }
    if (leader.handOver(step.nodeId)) patchStep(tx, step, { leadAttempts: step.leadAttempts + 1 });
  }
  const asLeader = isLeader ? absentNode(run) : "it has not led the cluster";
  const unmet = judge(run, step, monitorMs, mustLead ? asLeader : undefined);
  if (unmet !== undefined) {
    wait(run, step, unmet, timeoutMs);
    return;
  }
  setAction(tx, step.nodeId, Action.CONFIRM);
  setStep(tx, step, Step.CONFIRMING);
  patchStep(tx, step, { baseline: undefined, hasLed: isLeader });
}

function wait(run: Run, step: MaintenanceStep, reason: string, limitMs: number): void {
  if (isStalled(run, limitMs)) fail(run.tx, step, `timed out after ${humanDuration(limitMs).toLowerCase()}: ${reason}`);
  else setStep(run.tx, step, step.state, reason);
}
