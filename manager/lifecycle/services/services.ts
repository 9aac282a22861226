// Creates, lists and removes services, and lists their revisions. Names are unique among services that are not being
// removed. Updates are in update-service.ts.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { type WarningText, asWarning, joinWarnings } from "../../../proto/base/warning.ts";
import {
  type CreateServiceRequest,
  type CreateServiceResponse,
  type ListRequest,
  type ListRevisionsResponse,
  type ListServicesResponse,
  type RefRequest,
  type RemoveResponse,
  ServiceWithCounts,
} from "../../../proto/gen/control.ts";
import { Revision, Service } from "../../../proto/gen/objects.ts";
import { newId } from "../../../proto/model/ids.ts";
import { type NormalizedService, normalizeService } from "../../../proto/model/objects.ts";
import { SERVICE_MODES, modeOf } from "../../../proto/model/service/mode.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { type FilterTable, byLabels, compileFilters, oneOf } from "../../../proto/model/filters.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import { checkServiceOwnership } from "./ownership/check.ts";
import { checkLogDriver } from "../../../proto/model/task/log-warnings.ts";
import { logConfigOf } from "../../../proto/model/task/log-driver.ts";
import { liveService, liveServiceNamed, liveServices } from "../../persistence/store/lookups.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { addRevision, revisionsOf } from "../../persistence/store/revisions.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { discardFirstData } from "../../mechanisms/volumes/first-data.ts";
import { authorOf } from "../../mechanisms/calls/author.ts";
import { checkLossesConfirmed } from "./confirm-losses.ts";
import { resolve } from "../../mechanisms/calls/resolve.ts";
import { compareText } from "../../../proto/base/text.ts";
import type { RollbackDeps } from "./image.ts";
import { addServiceCredentials, checkedCredentials } from "./credentials.ts";
import { checkNotRenamed, renameWarnings } from "./second-writer.ts";
import { checkServiceData } from "./check-data.ts";
import { serviceWithCounts } from "./counts.ts";
import { endedByRemoval } from "./ended-protection.ts";
import { forgottenPaths } from "./forgotten-paths.ts";
import { checkedScaling } from "./autoscale.ts";
import { checkAgainstCluster, preparedSpec, warningsOf } from "./prepare.ts";
import { resolveReferences } from "./references.ts";
import { checkUnlistedSidecars, sidecarsOf } from "./sidecars.ts";
import { spreadWarnings } from "./split-data.ts";
import { checkNotSwitched } from "./data-changes.ts";
import { renewForService } from "./ownership/stack-expiry.ts";
import { withFirstVolumes } from "./first-volumes.ts";
import { halted } from "./halted.ts";
import { keepsMetadataAccess } from "./from-docker.ts";
import { isOneOff } from "../../../proto/model/service/one-off.ts";
import { removalWarnings } from "../../../proto/model/volume/schedule-end.ts";
import { removerOf } from "./trash/copies.ts";
import { checkRoomForCopies } from "./trash/room.ts";
import { copyForServiceRemoval, trashWithLastService } from "./trash/stack.ts";
import { limitedUser } from "../../../proto/model/users/permissions.ts";

export interface ServiceDeps extends RollbackDeps {
  readonly store: Store;
  readonly random: Random;
  /** This manager's node id. If unset, a local call's author has no host. */
  readonly leaderId?: string;
}

/** The service as its transaction sees it. */
export interface WrittenService {
  readonly service: NormalizedService;
  readonly warnings: readonly WarningText[];
  /** The backups and replicas that an update ends. */
  readonly losses?: readonly string[];
}

export type ServiceWrite = (tx: WriteTx) => WrittenService;

export function createService(
  deps: ServiceDeps,
  request: CreateServiceRequest,
  context: CallContext,
): Promise<CreateServiceResponse> {
  return commitService(deps.store, createWrite(deps, request, context));
}

export async function commitService(store: Store, write: ServiceWrite): Promise<CreateServiceResponse> {
  const { service, warnings } = await store.update(write);
  return { service: findService(store.view(), service.id), warnings };
}

/** The write throws InvalidArgument for an invalid spec and AlreadyExists for a duplicate name. */
export function createWrite(deps: ServiceDeps, request: CreateServiceRequest, context: CallContext): ServiceWrite {
  return (tx) => {
    const requested = checkedScaling(preparedSpec(tx, request, {}), undefined);
    const logins = checkedCredentials(request.logins?.logins ?? [], deps.random, context);
    const id = newId(deps.random);
    const resolved = resolveReferences(tx, requested);
    if (liveServiceNamed(tx, resolved.name) !== undefined)
      throw new SwarmError(
        "AlreadyExists",
        `name conflicts with an existing object: service ${resolved.name} already exists`,
      );
    const { spec, warnings: earlierData } = withFirstVolumes(tx, resolved, request.imageVolumes);
    checkAgainstCluster(tx, { id, spec });
    // Only a migration from Docker creates a halted job. It has already run there with these settings, so some checks
    // are skipped.
    if (request.halted !== true) {
      checkLogDriver({ before: undefined, after: logConfigOf(spec.task.container) });
      checkServiceOwnership(tx, spec);
    }
    checkNotRenamed(tx, spec);
    if (request.halted !== true) checkServiceData(tx, { id, spec });
    checkUnlistedSidecars(tx, { spec });
    checkNotSwitched(tx, { spec });
    renewForService(tx, spec);
    checkRoomForCopies(tx, { stack: spec.labels[STACK_LABEL], user: limitedUser(context) });
    const revision = { id: newId(deps.random), author: authorOf(tx, context, deps.leaderId), action: "create" };
    const inheritsMetadata = keepsMetadataAccess(tx, request.halted);
    const created = normalizeService(Service.create({ id, spec, specVersion: 1, inheritsMetadata }));
    tx.services.create(addRevision(tx, request.halted === true ? halted(created) : created, revision));
    const service = findService(tx, id);
    addServiceCredentials(tx, service, logins);
    const warnings = [
      ...earlierData,
      ...warningsOf(tx, service.spec, request.imageVolumes),
      ...spreadWarnings(service),
      ...renameWarnings(tx, service),
    ];
    return { service, warnings };
  };
}

export function* listServices(view: ReadTx, { filters }: ListRequest): Generator<ListServicesResponse> {
  // Clients find a stack's services by label, and `docker stack deploy --prune` would remove a one-off job among them.
  const isByLabel = filters.some(({ key }) => key === "label");
  const services = matchingServices(view, filters).filter(({ spec }) => !isByLabel || !isOneOff(spec));
  const counted = Iterator.from(services).map((service) => serviceWithCounts(view, service));
  for (const page of paginate(counted, ServiceWithCounts)) yield { services: [...page] };
}

export function matchingServices(view: ReadTx, filters: ListRequest["filters"]): readonly NormalizedService[] {
  const services = liveServices(view).filter(compileFilters(filters, FILTERS));
  return services.sort((a, b) => compareText(a.spec.name, b.spec.name));
}

/** Lists the newest revision first. */
export function* listRevisions(view: ReadTx, { ref }: RefRequest): Generator<ListRevisionsResponse> {
  for (const page of paginate(revisionsOf(view, findService(view, ref).id), Revision)) yield { revisions: [...page] };
}

/** Finds a service by ID, ID prefix or name, ignoring services that are being removed. */
export function findService(view: ReadTx, ref: string): NormalizedService {
  return resolve(ref, {
    noun: "service",
    byId: (id) => liveService(view, id),
    byName: (name) => [liveServiceNamed(view, name) ?? []].flat(),
    all: () => liveServices(view),
  });
}

/** Marks the service for removal. The object is deleted after its tasks have shut down. */
export async function removeService(
  { leaderId, random, store }: ServiceDeps,
  { confirmedLosses: confirmed, ref, undoesCreate }: RefRequest,
  context: CallContext,
): Promise<RemoveResponse> {
  const { id, spec } = findService(store.view(), ref);
  const checked = (view: ReadTx): NormalizedService => {
    const service = findService(view, id);
    const losses = [...endedByRemoval(view, service.spec), ...forgottenPaths(view, (each) => each.id === id)];
    checkLossesConfirmed(losses, { command: "service rm", confirmed });
    return service;
  };
  const removal = { ...removerOf({ random }, context), service: checked(store.view()), undoesCreate };
  await copyForServiceRemoval(store, removal);
  await store.update((tx) => {
    const service = checked(tx);
    trashWithLastService(tx, removal);
    const removed = { ...service, pendingDelete: true };
    // A stack's release takes its author from the revision.
    const recorded = (): NormalizedService =>
      addRevision(tx, removed, { id: newId(random), author: authorOf(tx, context, leaderId), action: "remove" });
    tx.services.update(STACK_LABEL in spec.labels ? recorded() : removed);
    if (undoesCreate === true) discardFirstData(tx, service, service.meta.createdAtMs);
  });
  const warnings = [
    ...removalWarnings(spec),
    ...sidecarsOf(store.view(), spec).map(({ name }) =>
      asWarning("sidecar-follows", `service ${name} stops too, because it shares the network of ${spec.name}`),
    ),
  ];
  const warning = joinWarnings(warnings, "\n");
  return warning === "" ? { id } : { id, warning };
}

const FILTERS: FilterTable<NormalizedService> = {
  id: (value) => (service) => service.id.startsWith(value),
  label: byLabels(({ spec }) => spec.labels),
  mode: oneOf("mode", SERVICE_MODES, (service) => modeOf(service.spec)),
  name: (value) => (service) => service.spec.name.startsWith(value),
};
