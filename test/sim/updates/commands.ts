// The service commands of `--updates`, sent through the functions behind the API. A command often targets the same
// service as the previous one, so that it hits an update in progress.

import { type ServiceDeps, createService, findService } from "../../../manager/lifecycle/services/services.ts";
import { steerUpdate } from "../../../manager/lifecycle/services/steer-update.ts";
import { updateService } from "../../../manager/lifecycle/services/update-service.ts";
import type { Store } from "../../../manager/persistence/store/store.ts";
import type { Random } from "../../../proto/base/random.ts";
import { SteerUpdateRequest_Action as Steer, type UpdateServiceRequest } from "../../../proto/gen/control.ts";
import { UpdateConfig_Order } from "../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../proto/gen/stacks.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isPaused, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import type { Running } from "../machine.ts";
import { tolerating } from "../users.ts";
import type { UpdateChecks } from "./checks.ts";
import { createResources, removeResource, resourcesOf, rotateSecret } from "./resources.ts";
import { IN_STACK, SERVICES, STACK, drawKind, firstSpec, isGood, isOnePerNode, pick, withRelease } from "./specs.ts";

const AT_REST = ["update", "update", "update", "update", "canary", "canary", "scale", "rollback", "rotate"] as const;
const IN_UPDATE = [...AT_REST, "scale", "scale", "scale", "pause", "resume", "promote"] as const;

export class Commands {
  readonly #random: Random;
  readonly #checks: UpdateChecks;
  readonly #trace: (line: string) => void;
  #releases = 0;
  #last: string = SERVICES[0];

  constructor(parts: {
    readonly random: Random;
    readonly checks: UpdateChecks;
    readonly trace: (line: string) => void;
  }) {
    this.#random = parts.random;
    this.#checks = parts.checks;
    this.#trace = parts.trace;
  }

  async act(leader: Running): Promise<void> {
    const { services } = leader.store.view();
    const missing = SERVICES.filter((name) => services.byName(name).length === 0);
    for (const name of missing) await tolerating(() => this.#create(leader, name));
    // Run often, like a cleanup job, because the window in which a removal can do harm is short.
    for (const service of services.all())
      if (this.#random.float() < 0.3) await this.#removeEarlier(leader.store, service);
    if (this.#random.float() < 0.6) this.#last = pick(this.#random, SERVICES);
    if (missing.length === 0) await tolerating(() => this.#send(leader, findService(leader.store.view(), this.#last)));
  }

  /** Gives a good release to each service that needs a user's help. The others must reach their release by themselves. */
  async repair(store: Store): Promise<void> {
    for (const { id, spec, updateStatus: status } of store.view().services.all()) {
      const hasFailures = status !== undefined && status.failedSlots.length + status.forgivenSlots.length > 0;
      const orders = [spec.update.order, spec.rollback.order];
      const mayBlock = isOnePerNode(spec.name) && orders.includes(UpdateConfig_Order.START_FIRST);
      if (isGood(spec.task) && !isPaused(status) && (status?.canary ?? 0) === 0 && !hasFailures && !mayBlock) continue;
      const good = withRelease(spec, { kind: "good", number: (this.#releases += 1), uses: {} }, this.#random);
      await this.#update(store, id, { spec: { ...good, update: { ...good.update, order: undefined } } });
    }
  }

  async #create(leader: Running, name: string): Promise<void> {
    const spec = await this.#release(leader.store, firstSpec(name, this.#random), "good");
    await (name === IN_STACK ? this.#deploy(leader, spec) : createService(this.#deps(leader.store), { spec }, LOCAL));
  }

  async #send(leader: Running, service: NormalizedService): Promise<void> {
    const { store } = leader;
    const random = this.#random;
    const { id, spec, updateStatus: status } = service;
    const command = pick(random, isUpdateInProgress(status) || isPaused(status) ? IN_UPDATE : AT_REST);
    this.#trace(`[${spec.name}] command: ${command}`);
    switch (command) {
      case "update":
      case "canary": {
        const next = await this.#release(store, spec, drawKind(spec.name, random));
        const canary = command === "canary" ? random.int(1, 3) : undefined;
        if (canary !== undefined) this.#checks.canaries.set(next.task.container.image, canary);
        if (isUpdateInProgress(status)) this.#checks.count("updates during another update");
        if (spec.name === IN_STACK && canary === undefined && random.float() < 0.5) return this.#deploy(leader, next);
        return this.#update(store, id, { spec: next, canary });
      }
      case "scale": {
        if (spec.mode.$case !== "replicated") return;
        const replicas = random.float() < 0.1 ? 0 : random.int(1, isOnePerNode(spec.name) ? 4 : 6);
        const mode = { $case: "replicated", value: { replicas } } as const;
        return this.#update(store, id, { spec: { ...spec, mode }, version: service.meta.version });
      }
      case "rollback":
        // After `secret set` this may lead to the canary's own image, which the user has then requested for all slots.
        this.#checks.canaries.delete(spec.task.container.image);
        return this.#update(store, id, { rollbackTo: 0 });
      case "rotate":
        for (const secret of spec.task.container.secrets) await rotateSecret(this.#deps(store), secret.id);
        return;
      case "promote":
      case "pause":
      case "resume": {
        if (command === "promote") this.#checks.canaries.delete(spec.task.container.image);
        const action = { promote: Steer.PROMOTE, pause: Steer.PAUSE, resume: Steer.RESUME }[command];
        await steerUpdate(this.#deps(store), { ref: id, action });
      }
    }
  }

  /** Tries to remove what the previous release and the last working one refer to. */
  async #removeEarlier(store: Store, { id, previousSpec, spec }: NormalizedService): Promise<void> {
    const current = new Set(resourcesOf(spec.task).map((resource) => resource.id));
    const proven = this.#checks.provenOf(id);
    for (const task of [proven, previousSpec?.task])
      for (const resource of task === undefined ? [] : resourcesOf(task)) {
        if (current.has(resource.id)) continue;
        if (task === proven) this.#checks.count("attempts to remove what only the last working release needs");
        await tolerating(async () => {
          await removeResource(this.#deps(store), resource);
          this.#trace(`[${spec.name}] ${resource.noun} ${resource.id} is removed`);
        });
      }
  }

  async #release(store: Store, spec: NormalizedServiceSpec, kind: string): Promise<NormalizedServiceSpec> {
    const number = (this.#releases += 1);
    return withRelease(spec, { kind, number, uses: await createResources(this.#deps(store), number) }, this.#random);
  }

  async #update(store: Store, id: string, request: Partial<UpdateServiceRequest>): Promise<void> {
    const { version } = findService(store.view(), id).meta;
    await updateService(this.#deps(store), { id, version, spec: undefined, ...request }, LOCAL);
  }

  async #deploy({ leading }: Running, spec: NormalizedServiceSpec): Promise<void> {
    if (leading === undefined) return;
    const stack = { ...StackSpec.create({ name: STACK }), services: [{ ...StackService.create(), spec }] };
    const messages = stackMessages(stack, {
      requestId: spec.task.container.image.replace(":", "-"),
      timeoutMs: 40_000,
    });
    await collectPages(leading.control.deployStack(messages, LOCAL));
    this.#checks.count("stack deploys");
  }

  #deps(store: Store): ServiceDeps {
    return { store, random: this.#random };
  }
}
