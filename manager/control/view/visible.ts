// Decides, for each kind of stored object, what a viewer or deployer gets: the object itself if it belongs to one of
// their stacks, its mask, or nothing. A kind that is missing here does not compile.

import type { StoreChange } from "../../../proto/gen/control.ts";
import type { Cluster, Service, Task } from "../../../proto/gen/objects.ts";
import type { ServiceSpec } from "../../../proto/gen/specs.ts";
import type { Deployment } from "../../../proto/gen/stacks.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";
import { isLimitedToStacks, ownsStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { owningStack } from "../../features/events/owning-stack.ts";
import type { Kind } from "../../persistence/store/kinds.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { logConfig } from "./container.ts";
import * as objects from "./objects.ts";
import { restoreTest } from "./restore-tests.ts";
import { serviceSpec } from "./specs.ts";
import { revision, service, task } from "./tasks.ts";
import { visibleBackupState, volumeJob, volumeMove, volumeRestore } from "./volumes.ts";

export interface Reader {
  readonly user: NormalizedUser;
  /** The state that is being read, and its time. */
  readonly view: ReadTx;
  readonly nowMs: number;
  readonly request?: unknown;
}

type Message<K extends Kind> = Extract<StoreChange["object"], { readonly $case: K }>["value"];
type Visible<K extends Kind> = (object: Message<K>, reader: Pick<Reader, "user" | "view">) => Message<K>;

const ADMINS_ONLY = undefined;

const VISIBLE: { readonly [K in Kind]: Visible<K> | typeof ADMINS_ONLY } = {
  cluster: visibleCluster,
  node: objects.node,
  network: objects.network,
  secret: objects.file,
  config: objects.file,
  volume: objects.volume,
  volumeMove: (value, reader) => (isOwn({ $case: "volumeMove", value }, reader) ? value : volumeMove(value)),
  volumeJob: (value, reader) =>
    isOwn({ $case: "volumeJob", value }, reader) ? { ...volumeJob(value), status: value.status } : volumeJob(value),
  backupState: visibleBackupState,
  volumeRestore: (value, reader) => (isOwn({ $case: "volumeRestore", value }, reader) ? value : volumeRestore(value)),
  restoreTest: (object, { user }) => restoreTest(user)(object),
  backupDestination: ADMINS_ONLY,
  service: visibleService,
  task: visibleTask,
  revision: (object, { user }) => (owns(user, object.spec?.labels) ? object : revision(object)),
  deployment: (object, { user }) => visibleDeployment(object, user),
  deploymentStep: (object, { user, view }) =>
    ownsStack(user, view.deployments.get(object.deploymentId)?.stack) ? object : objects.step(object),
  expiration: objects.expiry,
  fileVersion: ADMINS_ONLY,
  trashItem: ADMINS_ONLY,
  trashedObject: ADMINS_ONLY,
  stackEnvironment: ADMINS_ONLY,
  stackProject: ADMINS_ONLY,
  stackProtection: ADMINS_ONLY,
  stackVersion: ADMINS_ONLY,
  attachment: ADMINS_ONLY,
  registryCredential: ADMINS_ONLY,
  redisSetting: ADMINS_ONLY,
  webhook: ADMINS_ONLY,
  webhookMessage: ADMINS_ONLY,
  alert: ADMINS_ONLY,
  imageCheck: ADMINS_ONLY,
  clusterCheck: ADMINS_ONLY,
  user: ADMINS_ONLY,
  userCa: ADMINS_ONLY,
  ssoProvider: ADMINS_ONLY,
  signIn: ADMINS_ONLY,
  joinToken: ADMINS_ONLY,
  issuer: ADMINS_ONLY,
  certificate: ADMINS_ONLY,
};

/** Returns undefined for a kind that only admins see. */
export function visibleObject<T>(kind: Kind, object: T, reader: Pick<Reader, "user" | "view">): T | undefined {
  return VISIBLE[kind]?.(object as never, reader) as T | undefined;
}

export function isVisibleKind(kind: Kind): boolean {
  return VISIBLE[kind] !== ADMINS_ONLY;
}

export function owns(user: NormalizedUser, labels: Readonly<Record<string, string>> | undefined): boolean {
  return ownsStack(user, labels?.[STACK_LABEL]);
}

function isOwn(object: NonNullable<StoreChange["object"]>, { user, view }: Pick<Reader, "user" | "view">): boolean {
  return ownsStack(user, owningStack(view, object));
}

/** The redirects and the DNS job are in none of the user's stacks. */
function visibleCluster(object: Cluster, { user }: Pick<Reader, "user">): Cluster {
  const masked = objects.cluster(object);
  if (masked.spec === undefined || !isLimitedToStacks(user)) return masked;
  const { acme, router } = masked.spec;
  const spec = {
    ...masked.spec,
    ...(router && { router: { ...router, redirects: undefined } }),
    ...(acme?.dns && { acme: { ...acme, dns: { ...acme.dns, job: HIDDEN } } }),
  };
  return { ...masked, spec };
}

/** An admin can move a service between stacks, so its earlier specs may belong to another. */
function visibleService(object: Service, { user }: Pick<Reader, "user">): Service {
  if (!owns(user, object.spec?.labels)) return service(object);
  const earlier = (spec: ServiceSpec | undefined): ServiceSpec | undefined =>
    spec === undefined || owns(user, spec.labels) ? spec : serviceSpec(spec);
  return { ...object, previousSpec: earlier(object.previousSpec), workingSpec: earlier(object.workingSpec) };
}

function visibleDeployment(object: Deployment, user: NormalizedUser): Deployment {
  const { fill, stack } = object;
  if (!ownsStack(user, stack)) return objects.deployment(object);
  return fill === undefined || ownsStack(user, fill.stack)
    ? object
    : { ...object, fill: { ...fill, privateError: "" } };
}

/** The default log options are the cluster's, not the stack's. */
function visibleTask(object: Task, { user }: Pick<Reader, "user">): Task {
  if (!owns(user, object.serviceLabels)) return task(object);
  return object.defaultLog === undefined ? object : { ...object, defaultLog: logConfig(object.defaultLog) };
}
