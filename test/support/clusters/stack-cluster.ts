// A fake three-node cluster behind the real control API, for stack tests. Image names select behaviour: "crash" fails
// after starting, "sick" fails before it is running, "stuck" never starts, and "once" exits with 0.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import type { ClusterControl } from "../../../manager/mechanisms/calls/cluster-control.ts";
import { createControl } from "../../../manager/control/create-control.ts";
import { findService } from "../../../manager/lifecycle/services/services.ts";
import { findDeployment } from "../../../manager/lifecycle/stacks/requests/watch.ts";
import type { RouterStates } from "../../../manager/mechanisms/routing/list.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import type { ControlService } from "../../../proto/gen/control.ts";
import type { DeployOptions, DeployStackResponse, Deployment, StackSpec } from "../../../proto/gen/stacks.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { hasEnded } from "../../../proto/model/service/stack.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../proto/rpc/stack-messages.ts";
import { FakeCluster } from "./fake-cluster.ts";
import { LOCAL, clientOf } from "./network-control.ts";
import { leaderDefaults } from "./leader-defaults.ts";
import type { StreamFrame } from "../../../proto/gen/streams.ts";
import type { DirectoryQuery } from "../../../proto/gen/volumes.ts";

const ROUNDS_MAX = 5_000;

function fate({ desiredState, spec, status: { state } }: NormalizedTask): TaskState | undefined {
  const [kind] = wantsToRun(desiredState) ? spec.container.image.split(":") : [];
  if (state === TaskState.STARTING) return kind === "sick" ? TaskState.FAILED : kind === "stuck" ? state : undefined;
  if (state !== TaskState.RUNNING) return undefined;
  return kind === "crash" ? TaskState.FAILED : kind === "once" ? TaskState.COMPLETE : undefined;
}

export class StackCluster {
  readonly fake: FakeCluster = new FakeCluster();
  /** The plugins that each node lists on request. Undefined stands for a node that is too old to list them. */
  readonly drivers: Map<string, readonly string[] | undefined> = new Map();
  /** How a node answers a question about a directory's files. */
  compare: (query: DirectoryQuery) => AsyncIterable<StreamFrame> = () => Readable.from([]);
  readonly control: ClusterControl = createControl({
    ...leaderDefaults(),
    store: this.fake.store,
    clock: systemClock,
    random: seededRandom(1),
    members: () => [],
    reports: this.fake.reports,
    routers: this.#routers(),
    rotateTokens: (rootCa) => rootCa,
    streams: {
      connect: ({ nodeId }, { open }) => {
        assert.equal(open.kind?.$case, "volumes");
        const query = open.kind.value.directory;
        if (query !== undefined) return this.compare(query);
        const names = this.drivers.has(nodeId) ? this.drivers.get(nodeId) : [];
        return Readable.from([{ frame: { $case: "volumes", value: { volumes: [], drivers: names && { names } } } }]);
      },
    },
  });

  /** The same API, wrapped as the CLI's client. */
  readonly client: Client<ControlService> = clientOf(this.control);

  constructor() {
    for (const id of ["n1", "n2", "n3"]) {
      this.fake.addNode(id);
      this.fake.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
    }
    this.fake.createNetwork("ingress", { ingress: true });
    this.fake.fate = fate;
  }

  get deployment(): Deployment {
    return findDeployment(this.fake.view, { stack: "shop", requestId: "" });
  }

  service(name: string): NormalizedService {
    return findService(this.fake.view, name);
  }

  /** Returns the ids of running tasks, by service. */
  running(): Readonly<Record<string, readonly string[]>> {
    const services = this.fake.view.services.all();
    return Object.fromEntries(
      services.map(({ id, spec }) => [spec.name, this.fake.running(id).map((task) => task.id)]),
    );
  }

  send(stack: StackSpec, options: Partial<DeployOptions> = {}): Promise<DeployStackResponse> {
    return collectPages(this.control.deployStack(stackMessages(stack, options), LOCAL));
  }

  /** Runs passes and agents until the condition holds, advancing time whenever they are idle. */
  until(isReached: () => boolean): void {
    for (let round = 0; !isReached(); round += 1) {
      assert.ok(round < ROUNDS_MAX, "it does not come to that");
      if (!this.fake.run() && !this.fake.step()) this.fake.nowMs += 1_000;
    }
  }

  finish(): Deployment {
    this.until(() => hasEnded(this.deployment));
    return this.deployment;
  }

  async deploy(stack: StackSpec, options: Partial<DeployOptions> = {}): Promise<Deployment> {
    await this.send(stack, options);
    return this.finish();
  }

  async remove(): Promise<Deployment> {
    await this.control.removeStack({ stack: "shop", requestId: "" }, LOCAL);
    return this.finish();
  }

  #routers(): RouterStates {
    return {
      statuses: () => this.fake.routers?.statuses() ?? [],
      pendingNodeIds: (route) => this.fake.routers?.pendingNodeIds(route) ?? [],
      failures: (id) => this.fake.routers?.failures(id) ?? [],
    };
  }
}
