// Decides which objects a deployer, or a viewer with stacks, may know of. manager/control/view/ then masks the values
// of those objects. A kind that is missing here does not compile.

import type { NormalizedFile, NormalizedService, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isPredefined } from "../../../../proto/model/network/filters.ts";
import { routesOf } from "../../../../proto/model/routes/routes.ts";
import { type FileKindName, fileReferences } from "../../../../proto/model/secrets/files.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { type GrantKind, isGranted } from "../../../../proto/model/users/grants.ts";
import { isLimitedToStacks } from "../../../../proto/model/users/permissions.ts";
import { matchesStack } from "../../../../proto/model/users/stacks.ts";
import type { NormalizedUser } from "../../../../proto/model/users/user.ts";
import type { Kind, Objects } from "../../../persistence/store/kinds.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { StackNames } from "../stack-names.ts";

type Labels = Readonly<Record<string, string>>;

/** These belong to no stack. Their masks decide what a user gets, which for most of them is nothing. */
const CLUSTER_WIDE = undefined;

const RULES: { readonly [K in Kind]: ((object: Objects[K], scope: Scope) => boolean) | typeof CLUSTER_WIDE } = {
  service: ({ spec }, scope) => scope.has(spec.labels) || scope.isGranted("service", spec.name),
  task: ({ serviceId, serviceLabels }, scope) => {
    const service = scope.view.services.get(serviceId);
    return service === undefined ? scope.has(serviceLabels) : scope.sees("service", service);
  },
  revision: ({ serviceId, spec }, scope) => scope.has((scope.view.services.get(serviceId)?.spec ?? spec).labels),
  network: (network, scope) => {
    const { ingress, labels, name } = network.spec;
    if (ingress || isPredefined(network) || scope.has(labels)) return true;
    return scope.isGranted("network", name) || scope.used.has(network.id);
  },
  secret: (file, scope) => seesFile(scope, "secret", file),
  config: (file, scope) => seesFile(scope, "config", file),
  deployment: ({ stack }, scope) => scope.hasStack(stack),
  deploymentStep: ({ deploymentId }, scope) => scope.hasStack(scope.view.deployments.get(deploymentId)?.stack),
  stackEnvironment: ({ stack }, scope) => scope.hasStack(stack),
  stackProject: ({ stack }, scope) => scope.hasStack(stack),
  stackProtection: ({ stack }, scope) => scope.hasStack(stack),
  stackVersion: ({ stack }, scope) => scope.hasStack(stack),
  trashedObject: ({ stack }, scope) => scope.hasStack(stack),
  trashItem: ({ stack }, scope) => scope.hasStack(stack),
  expiration: ({ stack }, scope) => scope.hasStack(stack),
  volume: (copy, scope) => scope.hasCopy(copy) || scope.mayMount(copy.name),
  volumeMove: ({ volumes }, scope) => volumes.some((name) => scope.seesVolume(name)),
  volumeJob: ({ volume }, scope) => scope.seesVolume(volume),
  volumeRestore: ({ volume }, scope) => scope.seesVolume(volume),
  // The grant of a volume does not extend to its backups.
  backupState: ({ services, volume }, scope) =>
    scope.hasVolume(volume) || services.some((name) => scope.hasService(name)),
  restoreTest: ({ volume }, scope) => scope.hasVolume(volume),
  certificate: ({ host }, scope) => scope.view.services.byRouteHost(host).some((each) => scope.sees("service", each)),
  // Standalone containers are in no stack.
  attachment: () => false,
  cluster: CLUSTER_WIDE,
  node: CLUSTER_WIDE,
  backupDestination: CLUSTER_WIDE,
  fileVersion: CLUSTER_WIDE,
  registryCredential: CLUSTER_WIDE,
  redisSetting: CLUSTER_WIDE,
  webhook: CLUSTER_WIDE,
  webhookMessage: CLUSTER_WIDE,
  alert: CLUSTER_WIDE,
  imageCheck: CLUSTER_WIDE,
  clusterCheck: CLUSTER_WIDE,
  user: CLUSTER_WIDE,
  userCa: CLUSTER_WIDE,
  ssoProvider: CLUSTER_WIDE,
  signIn: CLUSTER_WIDE,
  joinToken: CLUSTER_WIDE,
  issuer: CLUSTER_WIDE,
};

function seesFile(scope: Scope, noun: FileKindName, { id, spec }: NormalizedFile): boolean {
  return scope.has(spec.labels) || scope.isGranted(noun, spec.name) || scope.used.has(id);
}

export function isClusterWide(kind: Kind): boolean {
  return RULES[kind] === CLUSTER_WIDE;
}

/** Returns undefined for a caller who may know of every object. */
export function scopeOf(view: ReadTx, user: NormalizedUser | undefined): Scope | undefined {
  return user !== undefined && isLimitedToStacks(user) ? new Scope(view, user) : undefined;
}

interface Derived {
  readonly version: number;
  readonly names: StackNames;
  used?: ReadonlySet<string>;
}

/** The methods named `has...` are about the user's stacks, and those named `sees...` include what they may use. */
export class Scope {
  /** The whole state. It may be live. */
  readonly view: ReadTx;
  readonly user: NormalizedUser;
  #derived: Derived | undefined;

  constructor(view: ReadTx, user: NormalizedUser) {
    this.view = view;
    this.user = user;
  }

  sees<K extends Kind>(kind: K, object: Objects[K]): boolean {
    return RULES[kind]?.(object, this) ?? true;
  }

  hasStack(stack: string | undefined): boolean {
    return stack !== undefined && matchesStack(this.user.spec.stacks, stack);
  }

  has(labels: Labels): boolean {
    return this.hasStack(labels[STACK_LABEL]);
  }

  isGranted(kind: GrantKind, value: string): boolean {
    return isGranted(this.user, { kind, value });
  }

  /** Records such as stats outlive a service, and then have only its name. */
  hasService(name: string): boolean {
    const service = liveServiceNamed(this.view, name) ?? this.view.services.byName(name)[0];
    return service === undefined ? this.#hasName(name) : this.has(service.spec.labels);
  }

  seesService(name: string): boolean {
    return this.hasService(name) || this.isGranted("service", name);
  }

  /** A task's name is its service's, followed by a dot. */
  seesTask(name: string): boolean {
    return this.seesService(name.split(".", 1)[0] ?? "");
  }

  /** A copy has no stack until its node has reported its labels. */
  hasCopy({ homeOf, name, stack }: NormalizedVolumeCopy): boolean {
    return (
      (stack === undefined ? this.#hasName(name) : this.hasStack(stack)) || homeOf.some((each) => this.hasService(each))
    );
  }

  hasVolume(name: string): boolean {
    const copies = this.view.volumes.byName(name);
    return copies.length === 0 ? this.#hasName(name) : copies.some((copy) => this.hasCopy(copy));
  }

  mayMount(name: string): boolean {
    if (name === "") return false;
    return (
      this.isGranted("volume", name) || this.view.services.byVolume(name).some(({ spec }) => this.has(spec.labels))
    );
  }

  seesVolume(name: string): boolean {
    return this.hasVolume(name) || this.mayMount(name);
  }

  /** The IDs of what the user's services refer to. An admin may have added it, and a client looks it up to deploy. */
  get used(): ReadonlySet<string> {
    const own = (): readonly NormalizedService[] =>
      this.view.services.all().filter(({ spec }) => this.has(spec.labels));
    return (this.#current().used ??= new Set(own().flatMap((service) => referencesOf(this.view, service))));
  }

  #hasName(name: string): boolean {
    return this.#current().names.stackOf(name) !== undefined;
  }

  #current(): Derived {
    const { version } = this.view;
    if (this.#derived?.version !== version) this.#derived = { version, names: new StackNames(this.view, this.user) };
    return this.#derived;
  }
}

/** The IDs of the service's networks, secrets and configs. */
export function referencesOf(view: ReadTx, { spec }: NormalizedService): readonly string[] {
  const routed = routesOf(spec).flatMap(({ certSecret, keySecret, options }) => [
    ...[certSecret, keySecret, options?.basicAuthSecret ?? ""].flatMap((name) => view.secrets.byName(name)),
    ...view.configs.byName(options?.errorPageConfig ?? ""),
  ]);
  const files = [...fileReferences(spec.task.container), ...routed];
  return [...spec.task.networks.map(({ target }) => target), ...files.map(({ id }) => id)];
}
