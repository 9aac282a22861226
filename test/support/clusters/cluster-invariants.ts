// Invariants that must hold in every committed cluster state.

import assert from "node:assert/strict";
import { slotKey } from "../../../manager/persistence/store/slot-name.ts";
import { type Span, offsetOf, spanOf } from "../../../manager/mechanisms/addresses/span.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { type IpamConfig, PortConfig_PublishMode } from "../../../proto/gen/specs.ts";
import { NodeStatus_State, type TaskStatus } from "../../../proto/gen/objects.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { isIngressPort, printPort } from "../../../proto/model/network/port.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { progressOfTask } from "../../../proto/model/task/status.ts";
import { type Reason, isReason } from "../../../proto/base/reason.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";

/** The inputs with which each subject last passed. Stored objects and their lists never change in place. */
const passed = new WeakMap<object, readonly unknown[]>();

/** `inputs` must include everything that `check` reads, apart from `subject`. */
function ifChanged(subject: object, inputs: readonly unknown[], check: () => void): void {
  const before = passed.get(subject);
  if (before?.length === inputs.length && inputs.every((input, at) => input === before[at])) return;
  check();
  passed.set(subject, inputs);
}

export function checkClusterInvariants(view: ReadTx): void {
  const [tasks, nodes, services] = [view.tasks.all(), view.nodes.all(), view.services.all()];
  ifChanged(view, [tasks, nodes, services, view.networks.all()], () => {
    checkSlots(tasks);
    for (const { status } of tasks) checkTaskReason(status);
    for (const { status } of nodes)
      assert.ok(status.why === undefined || status.state === NodeStatus_State.DOWN, "only a down node has a reason");
    for (const node of nodes)
      ifChanged(node, [services, ...view.tasks.byNode(node.id)], () => checkNode(view, node.id));
    checkAddresses(view);
    ifChanged(services, [], () => checkPublished(view));
  });
  for (const { updateStatus: status } of services) {
    checkNote(status?.message ?? "", status?.why);
    checkNote(status?.reason ?? "", status?.whyStopped);
  }
  for (const { reason, why } of view.deployments.all()) checkNote(reason, why);
  for (const { message, why } of view.deploymentSteps.all()) checkNote(message, why);
}

/** A task's reason has not outlived its text or its state. */
function checkTaskReason(status: TaskStatus): void {
  const { error, message, state, why } = status;
  if (why === undefined) return;
  assert.notEqual(progressOfTask(status).why === undefined ? error : message, "", `reason ${why.code} has a text`);
  if (state >= TaskState.ASSIGNED)
    assert.ok(!isReason(why, "no-suitable-node", "volume-obstacle"), `a placed task has reason ${why.code}`);
}

/** A reason was written for the text beside it. */
function checkNote(text: string, why: Reason | undefined): void {
  assert.ok(why !== undefined || text === "", `"${text}" has no reason, so viewers would not see it`);
  if (why === undefined) return;
  const { shown } = why.fields;
  const fits = shown === text || (shown?.endsWith(HIDDEN) === true && text.startsWith(shown.slice(0, -HIDDEN.length)));
  assert.ok(fits, `"${text}" has the reason of "${shown ?? ""}"`);
}

function checkSlots(tasks: readonly NormalizedTask[]): void {
  const outgoing = new Set(tasks.filter((task) => wantsToRun(task.desiredState)).map((task) => task.replaces));
  const slots = new Set<string>();
  for (const task of tasks) {
    // A task retained by a restore does not occupy its slot.
    if (wantsToRun(task.desiredState) && task.kept === undefined && !outgoing.has(task.id)) {
      const slot = slotKey(task);
      assert.ok(!slots.has(slot), `slot ${slot} has two wanted tasks`);
      slots.add(slot);
    }
    if (task.slot > 0)
      assert.equal(task.nodeId === "", neverAssigned(task), `task ${task.id} has a node exactly from ASSIGNED on`);
  }
}

const subnets = new WeakMap<IpamConfig, { readonly span: Span; readonly verdicts: Map<string, boolean> }>();

/** Cached, because parsing addresses would cost more than all other checks together. */
function isAllocatable(config: IpamConfig, address: string): boolean {
  let subnet = subnets.get(config);
  if (subnet === undefined) subnets.set(config, (subnet = { span: spanOf(config), verdicts: new Map() }));
  let verdict = subnet.verdicts.get(address);
  if (verdict === undefined) subnet.verdicts.set(address, (verdict = offsetOf(subnet.span, address) !== undefined));
  return verdict;
}

/** Addresses are unique and allocatable in their subnet, and a schedulable task has one on each of its networks. */
function checkAddresses(view: ReadTx): void {
  const networks = view.networks.all();
  if (networks.length === 0) return;
  ifChanged(networks, [], () => networks.flatMap(({ ipam }) => ipam.map(spanOf)));
  const ipamOf = (id: string): readonly IpamConfig[] => view.networks.get(id)?.ipam ?? [];
  const ingress = networks.find(({ spec }) => spec.ingress)?.id ?? "";
  const owners = new Map<string, string>();
  const claim = (
    owner: string,
    at: { readonly networkId: string; readonly address: string },
    isStatic = false,
  ): void => {
    const found = ipamOf(at.networkId).filter(
      (config) =>
        isAllocatable(config, at.address) ||
        (isStatic && isAllocatable({ ...config, ipRange: config.subnet }, at.address)),
    );
    assert.equal(found.length, 1, `address ${at.address} of ${owner} is one of its network`);
    const key = `${at.networkId}/${at.address}`;
    if (owners.has(key)) assert.fail(`address ${at.address} is given to ${owners.get(key) ?? ""} and to ${owner}`);
    owners.set(key, owner);
  };
  for (const { id, ingressAddresses } of view.nodes.all())
    for (const address of ingressAddresses) claim(`node ${id}`, { networkId: ingress, address });
  for (const { endpoint, id } of view.services.all())
    for (const at of endpoint?.virtualAddresses ?? []) claim(`service ${id}`, at);
  for (const task of view.tasks.all()) {
    if (isTerminal(task.status.state) || (neverAssigned(task) && !wantsToRun(task.desiredState))) continue;
    for (const { addresses, networkId } of task.networks)
      for (const address of addresses)
        claim(
          `task ${task.id}`,
          { networkId, address },
          task.spec.networks.some((each) => each.addresses.some((fixed) => address.startsWith(`${fixed}/`))),
        );
    // A task that is being stopped on a lost node may have lost its address to its replacement.
    if (task.status.state === TaskState.NEW || !wantsToRun(task.desiredState)) continue;
    for (const { addresses, target } of task.spec.networks) {
      if (addresses.length > 0 && isStandby(task)) continue;
      const attachment = task.networks.find(({ networkId }) => networkId === target);
      const count = ipamOf(target).length;
      assert.equal(attachment?.addresses.length ?? 0, count, `task ${task.id} has its addresses on network ${target}`);
    }
  }
}

/** Each port is published by only one service. */
function checkPublished(view: ReadTx): void {
  const ports = view.services
    .all()
    .flatMap(({ endpoint }) => (endpoint?.ports ?? []).filter(isIngressPort).map(printPort));
  assert.equal(new Set(ports).size, ports.length, `no port is published by two services: ${ports.join(" ")}`);
}

function checkGeneric(view: ReadTx, nodeId: string, tasks: readonly NormalizedTask[]): void {
  const held = tasks.filter((task) => !neverAssigned(task)).flatMap((task) => task.generic);
  for (const { kind, count, names } of view.nodes.get(nodeId)?.description.resources?.generic ?? []) {
    const given = held.filter((each) => each.kind === kind);
    const total = given.reduce((sum, each) => sum + each.count, 0);
    assert.ok(names.length > 0 || total <= count, `node ${nodeId} gives away no more ${kind} than it has`);
    const named = given.flatMap((each) => each.names);
    assert.equal(new Set(named).size, named.length, `no ${kind} of node ${nodeId} is given twice`);
  }
}

/** A standby may not start yet, and may share the allocations of the task it replaces. */
function isStandby(task: NormalizedTask): boolean {
  return task.replaces !== "" && task.desiredState === TaskState.READY;
}

function neverAssigned(task: NormalizedTask): boolean {
  return task.status.state < TaskState.ASSIGNED;
}

/** A node has capacity for its tasks both before and after its standbys replace their predecessors. */
function checkNode(view: ReadTx, nodeId: string): void {
  const live = view.tasks.byNode(nodeId).filter((task) => !neverAssigned(task) && !isTerminal(task.status.state));
  // A standby that is recreated with its static address takes over its own room.
  const isRecreated = ({ desiredState, replaces, status }: NormalizedTask): boolean =>
    desiredState === TaskState.REMOVE &&
    status.state <= TaskState.READY &&
    live.some((other) => isStandby(other) && other.replaces === replaces);
  const tasks = live.filter((task) => !isRecreated(task));
  // A withdrawn standby has not run either.
  const pairs = tasks.filter(
    (task) =>
      (isStandby(task) || (!wantsToRun(task.desiredState) && task.status.state <= TaskState.READY)) &&
      tasks.some(({ id }) => id === task.replaces),
  );
  checkRoom(
    view,
    nodeId,
    tasks.filter((task) => !pairs.includes(task)),
  );
  const waiting = pairs.filter(isStandby);
  const after = tasks.filter((task) =>
    pairs.includes(task) ? waiting.includes(task) : !waiting.some(({ replaces }) => replaces === task.id),
  );
  if (waiting.length > 0) checkRoom(view, nodeId, after);
}

function checkRoom(view: ReadTx, nodeId: string, tasks: readonly NormalizedTask[]): void {
  const { nanoCpus = 0, memoryBytes = 0 } = view.nodes.get(nodeId)?.description.resources ?? {};
  const sum = (of: (task: NormalizedTask) => number): number => tasks.reduce((total, task) => total + of(task), 0);
  assert.ok(sum((task) => task.spec.reservations.nanoCpus) <= nanoCpus, `the CPUs of node ${nodeId} are not oversold`);
  assert.ok(
    sum((task) => task.spec.reservations.memoryBytes) <= memoryBytes,
    `the memory of node ${nodeId} is not oversold`,
  );
  checkGeneric(view, nodeId, tasks);
  const fixed = tasks.flatMap((task) =>
    task.ports.filter((port) => port.publishMode === PortConfig_PublishMode.HOST && port.publishedPort !== 0),
  );
  const everywhere = new Set(fixed.filter(({ hostIp }) => hostIp === undefined).map(printPort));
  const ports = fixed.map((port) => `${everywhere.has(printPort(port)) ? "*" : port.hostIp}:${printPort(port)}`);
  assert.equal(new Set(ports).size, ports.length, `no port of node ${nodeId} is given away twice: ${ports.join(" ")}`);
  for (const serviceId of new Set(tasks.map((task) => task.serviceId))) {
    const most = view.services.get(serviceId)?.spec.task.placement.maxReplicasPerNode ?? 0;
    const count = tasks.filter((task) => task.serviceId === serviceId && wantsToRun(task.desiredState)).length;
    assert.ok(most === 0 || count <= most, `node ${nodeId} has ${count} tasks of ${serviceId}, at most ${most} may be`);
  }
}
