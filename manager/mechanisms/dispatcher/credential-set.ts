// Tracks the credentials sent to one agent, for the registries of its tasks' images and for Redis, and computes the
// changes that bring it up to date. Pure.

import { equalValues } from "../../../proto/base/equal.ts";
import { AssignmentChange, AssignmentChange_Action } from "../../../proto/gen/dispatcher.ts";
import { RegistryCredential } from "../../../proto/gen/objects.ts";
import { RedisSetting } from "../../../proto/gen/redis.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { imagesOf } from "../../../proto/model/image/mounted-images.ts";
import { registryOfImage } from "../../../proto/model/image/reference.ts";
import { fallbackCredentials, isClusterCredential } from "../../../proto/model/image/registry-credentials.ts";
import type { NormalizedRegistryCredential, NormalizedTask } from "../../../proto/model/objects.ts";
import { workerSetting } from "../../../proto/model/redis/worker-url.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { commandsOf } from "../../../proto/model/volume/jobs.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

interface Pull {
  readonly image: string;
  readonly serviceId: string;
}

export class CredentialSet {
  readonly #nodeId: string;
  /** Credentials as last sent, by id. */
  readonly #sent = new Map<string, NormalizedRegistryCredential>();
  #sentRedis: RedisSetting | undefined;

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  /** Returns the changes since the last call. The caller must send them to the agent. */
  changes(view: ReadTx): readonly AssignmentChange[] {
    const wanted = this.#wanted(view);
    const changes: AssignmentChange[] = [];
    for (const id of this.#sent.keys()) {
      if (wanted.has(id)) continue;
      this.#sent.delete(id);
      const value = RegistryCredential.create({ id });
      changes.push({ action: AssignmentChange_Action.REMOVE, item: { $case: "registryCredential", value } });
    }
    for (const [id, value] of wanted) {
      if (this.#sent.get(id) === value) continue;
      this.#sent.set(id, value);
      changes.push({ action: AssignmentChange_Action.UPDATE, item: { $case: "registryCredential", value } });
    }
    const redis = this.#wantedRedis(view);
    if (!equalValues(redis, this.#sentRedis)) {
      this.#sentRedis = redis;
      const action = redis === undefined ? AssignmentChange_Action.REMOVE : AssignmentChange_Action.UPDATE;
      changes.push({ action, item: { $case: "redisSetting", value: redis ?? RedisSetting.create() } });
    }
    return changes;
  }

  isCurrent(view: ReadTx): boolean {
    if (!equalValues(this.#wantedRedis(view), this.#sentRedis)) return false;
    const wanted = this.#wanted(view);
    return wanted.size === this.#sent.size && [...wanted].every(([id, value]) => this.#sent.get(id) === value);
  }

  #wantedRedis(view: ReadTx): RedisSetting | undefined {
    const setting = view.redisSettings.count() > 0 ? view.redisSettings.all()[0] : undefined;
    if (setting === undefined) return undefined;
    return view.nodes.get(this.#nodeId)?.role === NodeRole.MANAGER ? setting : workerSetting(setting);
  }

  #wanted(view: ReadTx): ReadonlyMap<string, NormalizedRegistryCredential> {
    const wanted = new Map<string, NormalizedRegistryCredential>();
    // Fast path: this runs on every task change, and most clusters store no credentials.
    if (view.registryCredentials.count() === 0) return wanted;
    const pulls = view.tasks
      .byNode(this.#nodeId)
      .filter(mayPull)
      .flatMap((task) => imagesOf(task.spec.container).map(({ image }) => ({ image, serviceId: task.serviceId })));
    const byImage = Map.groupBy<string, Pull>([...pulls, ...testPulls(view, this.#nodeId)], ({ image }) => image);
    for (const [registry, images] of Map.groupBy(byImage, ([image]) => registryOfImage(image))) {
      const pulling = images.flatMap(([, each]) => each);
      const logins = registry === undefined ? [] : view.registryCredentials.byRegistry(registry);
      const services = new Set(pulling.map(({ serviceId }) => serviceId));
      const own = logins.filter(({ serviceId }) => serviceId !== "" && services.has(serviceId));
      // There are fallbacks only until an upgrade from 0.4.0 has finished.
      const shared = [...logins.filter(isClusterCredential), ...fallbackCredentials(logins)];
      for (const login of [...own, ...shared]) wanted.set(login.id, login);
    }
    return wanted;
  }
}

/** A restore test or a scrub needs the service's image even if the node has none of its tasks. */
function testPulls(view: ReadTx, nodeId: string): readonly Pull[] {
  return view.volumeJobs
    .byNode(nodeId)
    .flatMap(commandsOf)
    .map(({ container, serviceId }) => ({ image: container?.image ?? "", serviceId }));
}

function mayPull({ desiredState, kept, status }: NormalizedTask): boolean {
  // A kept task's image name came from the node itself, so it is not trusted.
  if (kept !== undefined) return false;
  return status.state >= TaskState.ASSIGNED && !isTerminal(status.state) && wantsToRun(desiredState);
}
