// Allocates cluster-wide resources: virtual IPs and published ports of services, and addresses of nodes and new tasks.
// A task either gets everything it needs and becomes PENDING, or its status says what it is waiting for.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { Endpoint } from "../../../proto/gen/objects.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedNetwork, NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isIngressPort } from "../../../proto/model/network/port.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { withTaskError } from "../../../proto/model/task/status.ts";
import { withoutFirewall } from "../../../proto/model/task/version.ts";
import { type NewId, type Pass, type StepResult, visit } from "../passes/pass.ts";
import { StateRestoreGate, mayOpenGate } from "../placement/state-restore-gate.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { AddressBook } from "./address-book.ts";
import { attachmentsFor, nodeAddressesFor, virtualAddressesFor } from "./choose-addresses.ts";
import { allocateAttachment } from "./attachments.ts";
import { missingNetworks } from "./predefined-networks.ts";
import { Leftovers } from "./leftovers.ts";
import { PortBook } from "./ports.ts";
import { liveTasks, portsOfNewTask, withChangedPorts, withFirewall } from "./task-ports.ts";
import { WaitList } from "./waiting.ts";

/** Wait keys: a published port that is in use, a missing ingress network, and a held restore. */
const PORTS = "ports";
const INGRESS = "ingress";
const RESTORE = "restore";
/** The cost of comparing one task's ports, as a fraction of a step. */
const TASK_COST = 0.1;

interface Run {
  readonly now: UnixMs;
  readonly limit: number;
  /** Undefined unless a restore is held. */
  readonly gate: StateRestoreGate | undefined;
}

/** What blocks a service, and therefore its tasks. */
interface Blocker {
  readonly error: string;
  /** The ID of a network, service or task, or one of the wait keys above. */
  readonly waitsFor: string;
}

export class AllocatePass implements Pass {
  readonly name = "allocate";
  readonly carriesOn = true;
  readonly seesKeptTasks = true;
  readonly #newNetworkId: NewId;
  #addresses: AddressBook = new AddressBook();
  #ports: PortBook = new PortBook();
  /** IDs of the objects that may need an allocation. */
  readonly #tasks = new Set<string>();
  readonly #services = new Set<string>();
  readonly #nodes = new Set<string>();
  readonly #attachments = new Set<string>();
  readonly #waiting = new WaitList();
  readonly #leftovers = new Leftovers();
  readonly #troubles = new Map<string, Blocker>();
  #ingressId = "";

  constructor(newNetworkId: NewId) {
    this.#newNetworkId = newNetworkId;
  }

  observe(event: StoreEvent): void {
    this.#addresses.observe(event);
    this.#ports.observe(event);
    const { id } = event.object;
    if (mayOpenGate(event)) this.#wake(RESTORE);
    for (const serviceId of this.#leftovers.concerned(event)) this.#services.add(serviceId);
    if (event.kind === "service") this.#services.add(id);
    else if (event.kind === "node") this.#nodes.add(id);
    else if (event.kind === "attachment") {
      this.#attachments.add(id);
      this.#wake(id);
    } else if (event.kind === "task") {
      this.#waiting.forget(id);
      this.#wake(id);
      if (event.object.status.state === TaskState.NEW) this.#tasks.add(id);
    } else if (event.kind === "network") {
      this.#wake(id);
      this.#wake(INGRESS);
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    for (const id of this.#leftovers.due(now)) this.#services.add(id);
    try {
      return this.#run(tx, { now, limit, gate: StateRestoreGate.of(tx) }) ?? this.#leftovers.nextDue();
    } catch (error) {
      // The books already include the writes that are discarded with this run.
      this.#addresses = new AddressBook();
      this.#ports = new PortBook();
      throw error;
    }
  }

  #run(tx: WriteTx, run: Run): UnixMs | null {
    const marked = this.#tasks.size + this.#services.size + this.#nodes.size + this.#attachments.size;
    if (marked === 0 && !this.#addresses.hasChanges()) return null;
    // The ports are synced first. If that stops early, the address book still has its unread changes, so the next run
    // does not return at the check above.
    if (!this.#ports.sync(tx) || !this.#addresses.sync(tx)) return run.now;
    const before = [
      visit(tx, this.#nodes, (id) => this.#node(tx, id, run)),
      visit(tx, this.#services, (id) => this.#service(tx, id, run)),
      visit(tx, this.#attachments, (id) => allocateAttachment(tx, this.#addresses, { id, limit: run.limit })),
    ];
    this.#wakeAll();
    // Tasks must wait for their service, or they would be allocated from its incomplete endpoint.
    if (!before.every(Boolean) || this.#services.size > 0) return run.now;
    const isDone = visit(tx, this.#tasks, (id) => this.#task(tx, id, run));
    return isDone && this.#services.size + this.#nodes.size === 0 ? null : run.now;
  }

  #node(tx: WriteTx, id: string, run: Run): StepResult {
    const node = tx.nodes.get(id);
    if (node === undefined) for (const each of tx.attachments.byNode(id)) this.#attachments.add(each.id);
    // Tasks waiting for a static address held on this node can now take it.
    if (isDown(node)) for (const task of tx.tasks.byNode(id)) this.#wake(task.id);
    if (node === undefined || node.description.hostname === "") return 1;
    if (!this.#hasNetworks(tx)) {
      const missing = missingNetworks(tx, this.#newNetworkId);
      if (!tx.fits(run.limit, missing)) return "full";
      for (const network of missing) tx.networks.create(network);
      for (const network of missing) this.#addresses.madeNetwork(tx, network.id);
    }
    const ingress = this.#ingress(tx);
    if (ingress === undefined) return 1;
    if (run.gate?.awaitedNodes !== undefined) {
      this.#waiting.park(id, RESTORE);
      return 1;
    }
    const outcome = nodeAddressesFor(this.#addresses, ingress, node.ingressAddresses);
    if (outcome.kind === "waits") this.#waiting.park(id, ingress.id);
    else if (outcome.value.join() !== node.ingressAddresses.join()) {
      const changed = { ...node, ingressAddresses: outcome.value };
      if (!tx.fits(run.limit, [changed])) return "full";
      tx.nodes.update(changed);
      this.#addresses.wrote(tx, id);
    }
    return 1;
  }

  #service(tx: WriteTx, id: string, run: Run): StepResult {
    const service = tx.services.get(id);
    if (service === undefined) {
      this.#troubles.delete(id);
      this.#waiting.forget(id);
      this.#leftovers.forget(id);
      return 1;
    }
    const tasks = liveTasks(tx, id);
    const outcome = this.#endpointOf(tx, { service, tasks }, run);
    if (outcome.trouble !== undefined) {
      this.#troubles.set(id, outcome.trouble);
      this.#waiting.park(id, outcome.trouble.waitsFor);
    } else if (this.#troubles.delete(id)) this.#wake(id);
    const { endpoint } = outcome;
    const changed = { ...service, endpoint };
    if (!isSameEndpoint(service.endpoint, endpoint)) {
      if (!tx.fits(run.limit, [changed])) return "full";
      // An update of the service restarts the deadlines that count from it. So if only the ports' `behindFirewall`
      // changes, as after a migration, the service is rewritten instead.
      if (isSameEndpoint(unmarked(service.endpoint), unmarked(endpoint))) tx.services.rewrite(changed);
      else tx.services.update(changed);
      this.#addresses.wrote(tx, id);
    }
    this.#ports.wrote(tx, id, tasks);
    const hasPorts = !service.pendingDelete && ![PORTS, RESTORE].includes(outcome.trouble?.waitsFor ?? "");
    for (const task of hasPorts ? withChangedPorts(tx, changed, tasks) : []) {
      if (!tx.fits(run.limit, [task])) return "full";
      const before = tx.tasks.get(task.id)?.ports.map(withoutFirewall);
      if (equalValues(before, task.ports.map(withoutFirewall))) tx.tasks.rewrite(task);
      else tx.tasks.update(task);
    }
    this.#leftovers.note(changed, { tasks, now: run.now });
    return 1 + tasks.length * TASK_COST;
  }

  /** Computes the service's endpoint. Whatever cannot be allocated now keeps its current value. */
  #endpointOf(
    tx: ReadTx,
    { service, tasks }: { readonly service: NormalizedService; readonly tasks: readonly NormalizedTask[] },
    { gate, now }: Run,
  ): { readonly endpoint: Endpoint; readonly trouble: Blocker | undefined } {
    const before = service.endpoint ?? Endpoint.create();
    // A removed service releases its ports at once, but keeps its addresses until it is deleted.
    if (service.pendingDelete) return { endpoint: { ...before, ports: [] }, trouble: undefined };
    if (gate?.awaitedNodes !== undefined)
      return { endpoint: before, trouble: { error: gate.awaitedNodes, waitsFor: RESTORE } };
    const virtual = virtualAddressesFor(tx, this.#addresses, service);
    const kept = this.#leftovers.keptAddresses(service, tasks, now);
    const ports = this.#ports.portsFor(tx, service, tasks);
    const endpoint = {
      virtualAddresses: virtual.kind === "found" ? [...virtual.value, ...kept] : before.virtualAddresses,
      ports: ports.kind === "found" ? withFirewall(tx, service, ports.ports) : before.ports,
    };
    if (ports.kind === "waits") return { endpoint, trouble: { error: ports.error, waitsFor: PORTS } };
    if (virtual.kind === "waits") return { endpoint, trouble: { error: virtual.error, waitsFor: virtual.waitsFor } };
    return { endpoint, trouble: undefined };
  }

  #task(tx: WriteTx, id: string, run: Run): StepResult {
    const task = tx.tasks.get(id);
    if (task?.status.state !== TaskState.NEW || !wantsToRun(task.desiredState)) return 1;
    const service = tx.services.get(task.serviceId);
    if (service === undefined) return 1;
    const trouble = this.#troubles.get(service.id);
    if (trouble !== undefined) return this.#hold(tx, task, { ...trouble, waitsFor: service.id, limit: run.limit });
    const held = run.gate?.reasonFor(task, service);
    if (held !== undefined) return this.#hold(tx, task, { error: held, waitsFor: RESTORE, limit: run.limit });
    const ports = withFirewall(tx, service, portsOfNewTask(tx, task, service));
    // Routers reach a task at its ingress address.
    const needsIngress = ports.some(isIngressPort) || task.routeTargets !== undefined;
    const ingress = needsIngress ? this.#ingress(tx) : undefined;
    if (needsIngress && ingress === undefined)
      return this.#hold(tx, task, {
        error: "the cluster has no ingress network yet",
        waitsFor: INGRESS,
        limit: run.limit,
      });
    const outcome = attachmentsFor(tx, this.#addresses, { task, ingress });
    if (outcome.kind === "waits")
      return this.#hold(tx, task, { error: outcome.error, waitsFor: outcome.waitsFor, limit: run.limit });
    const status = {
      ...task.status,
      state: TaskState.PENDING,
      atMs: run.now,
      message: "pending task scheduling",
      error: "",
      why: undefined,
    };
    const { networks, without } = outcome.value;
    const allocated = { ...task, status, ports, networks };
    if (!tx.fits(run.limit, [...without, allocated])) return "full";
    for (const each of [...without, allocated]) {
      tx.tasks.update(each);
      this.#addresses.wrote(tx, each.id);
    }
    // While the task waited, one of its earlier ports may have moved to another service or become a host port.
    if (ports.length > 0 && ports !== service.endpoint?.ports) this.#services.add(service.id);
    return 1;
  }

  /** Records in the task's status what it is waiting for, and parks it. */
  #hold(
    tx: WriteTx,
    task: NormalizedTask,
    { error, limit, waitsFor }: Blocker & { readonly limit: number },
  ): StepResult {
    if (task.status.error !== error) {
      const held = { ...task, status: withTaskError(task.status, error) };
      if (!tx.fits(limit, [held])) return "full";
      tx.tasks.update(held);
    }
    this.#waiting.park(task.id, waitsFor);
    return 1;
  }

  #wakeAll(): void {
    for (const networkId of this.#addresses.takeReleased()) this.#wake(networkId);
    if (this.#ports.takeReleased()) this.#wake(PORTS);
  }

  /** Requeues the waiters. Services are processed before tasks, so that tasks see their service's new state. */
  #wake(thing: string): void {
    for (const id of this.#waiting.wake(thing)) {
      if (this.#troubles.has(id)) this.#services.add(id);
      else {
        this.#tasks.add(id);
        this.#nodes.add(id);
      }
    }
  }

  #hasNetworks(tx: ReadTx): boolean {
    return ["ingress", "host", "none"].every((name) => tx.networks.byName(name).length > 0);
  }

  #ingress(tx: ReadTx): NormalizedNetwork | undefined {
    const known = tx.networks.get(this.#ingressId) ?? tx.networks.all().find(({ spec }) => spec.ingress);
    this.#ingressId = known?.id ?? "";
    return known;
  }
}

function isSameEndpoint(before: Endpoint | undefined, after: Endpoint): boolean {
  return Buffer.compare(encoded(before ?? Endpoint.create()), encoded(after)) === 0;
}

function unmarked(endpoint: Endpoint = Endpoint.create()): Endpoint {
  return { ...endpoint, ports: endpoint.ports.map(withoutFirewall) };
}

function encoded(endpoint: Endpoint): Uint8Array {
  return Endpoint.encode(endpoint).finish();
}
