// Creates the job of a `service run`, and reports its task to the client that keeps it alive.

import { exhausted, notFound, preconditionError } from "../../../proto/base/errors.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { RefRequest } from "../../../proto/gen/control.ts";
import { Service } from "../../../proto/gen/objects.ts";
import type { EarlierData, RunServiceRequest, RunServiceResponse, RunStatus } from "../../../proto/gen/one-off.ts";
import type { ServiceSpec } from "../../../proto/gen/specs.ts";
import { newId } from "../../../proto/model/ids.ts";
import { CredentialState } from "../../../proto/model/image/registry-credentials.ts";
import { type NormalizedService, normalizeService, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { isOneOff } from "../../../proto/model/service/one-off.ts";
import { isServing } from "../../../proto/model/task/state.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { liveService, liveServiceNamed } from "../../persistence/store/lookups.ts";
import { addRevision } from "../../persistence/store/revisions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { authorOf } from "../../mechanisms/calls/author.ts";
import { checkAgainstCluster } from "../../lifecycle/services/prepare.ts";
import { type ServiceDeps, findService } from "../../lifecycle/services/services.ts";
import { validateServiceSpec } from "../../mechanisms/validation/service.ts";
import { checkVolumeStart } from "../../mechanisms/volumes/operations/sources.ts";
import { checkCopyChosen, runMounts } from "./mounts.ts";
import { type ScratchPlan, planScratch } from "./scratch/plan.ts";
import { checkScratchRequest, scratchRun } from "./scratch/spec.ts";
import type { PointDeps } from "../volume-backups/points/choose.ts";
import { type DerivedRun, oneOffSpec } from "./spec.ts";
import type { TermState } from "../../mechanisms/registration/term-state.ts";
import { keepAlive } from "./keep-alive.ts";

export interface RunDeps extends ServiceDeps, PointDeps {
  readonly clock: Clock;
  readonly termState: TermState;
  /** Adds the restrictions of the caller. */
  readonly confineRun?: (spec: ServiceSpec) => ServiceSpec | undefined;
}

const RUNS_PER_SERVICE_MAX = 32;
/** A watch ends after this time, so that the client has to show that it is still there. */
const WATCH_MS = 5_000;

export async function runService(
  deps: RunDeps,
  request: RunServiceRequest,
  context: CallContext,
): Promise<RunServiceResponse> {
  const scratch = request.earlier && (await plannedScratch(deps, { request, earlier: request.earlier }, context));
  return deps.store.update((tx) => {
    // The copies were chosen for the mounts that the service had then.
    const service = scratch?.service ?? findService(tx, request.ref);
    checkRunnable(tx, service, request);
    for (const { kind, volume } of scratch?.plan.sources ?? [])
      if (kind === "snapshot") checkVolumeStart(tx, { kind: "run-at", volume });
    const jobId = newId(deps.random);
    const { notes, spec: derived } =
      scratch === undefined
        ? plainRun(tx, service, { jobId, request })
        : scratchRun(tx, service, { ...scratch, jobId, request });
    const spec = normalizeServiceSpec(deps.confineRun?.(derived) ?? derived);
    validateServiceSpec({ ...spec, task: { ...spec.task, oneOff: undefined } });
    checkAgainstCluster(tx, { id: jobId, spec });
    const job = normalizeService(Service.create({ id: jobId, spec, specVersion: 1 }));
    if (request.withVolumes) checkCopyChosen(tx, { job, service });
    const revision = { id: newId(deps.random), author: authorOf(tx, context, deps.leaderId), action: "create" };
    tx.services.create(addRevision(tx, job, revision));
    // The job gets copies of the service's registry credentials. They are stored as FAILED, because during an upgrade
    // from 0.4.0, a copy in any other state could come to serve other services.
    const copy = { serviceId: jobId, deploymentId: "", state: CredentialState.FAILED };
    for (const login of tx.registryCredentials.byService(service.id))
      tx.registryCredentials.create({ ...login, ...copy, id: newId(deps.random) });
    return { jobId, serviceName: service.spec.name, notes, sources: scratch?.plan.sources ?? [] };
  });
}

function plainRun(
  view: ReadTx,
  service: NormalizedService,
  run: { readonly jobId: string; readonly request: RunServiceRequest },
): DerivedRun {
  const mounts = runMounts(view, service, run.request.withVolumes);
  return { spec: oneOffSpec(service, { ...mounts, ...run }), notes: mounts.notes };
}

async function plannedScratch(
  deps: RunDeps,
  { earlier, request }: { readonly earlier: EarlierData; readonly request: RunServiceRequest },
  { signal }: CallContext,
): Promise<{ readonly earlier: EarlierData; readonly plan: ScratchPlan; readonly service: NormalizedService }> {
  const view = deps.store.view();
  const service = findService(view, request.ref);
  checkRunnable(view, service, request);
  checkScratchRequest(view, service, request);
  return { earlier, service, plan: await planScratch(deps, { earlier, service }, signal) };
}

function checkRunnable(view: ReadTx, { id, spec }: NormalizedService, { earlier }: RunServiceRequest): void {
  const { networkOf, oneOff } = spec.task;
  if (oneOff !== undefined)
    throw preconditionError(`${spec.name} is itself a one-off command: use service ${oneOff.serviceName}`);
  const runs = view.services.byState("one-off").filter((job) => job.spec.task.oneOff?.serviceId === id);
  if (runs.length >= RUNS_PER_SERVICE_MAX)
    throw exhausted(`service ${spec.name} already has ${runs.length} one-off commands: wait until one has exited`);
  if (networkOf === undefined || earlier !== undefined) return;
  if (!view.tasks.byService(liveServiceNamed(view, networkOf.service)?.id ?? "").some(isServing))
    throw preconditionError(
      `service ${spec.name} shares the network of ${networkOf.service}: start that service first`,
    );
}

export async function* watchRun(
  { clock, store, termState }: RunDeps,
  { ref: id }: RefRequest,
  { signal }: CallContext,
): AsyncGenerator<RunStatus, void, undefined> {
  const changed = new Notifier();
  const unsubscribe = store.subscribe(({ events }) => {
    if (events.some(({ kind, object }) => (kind === "task" ? object.serviceId : object.id) === id)) changed.raise();
  });
  const endMs = clock.monotonicMs() + WATCH_MS;
  const onClosed = keepAlive({ clock, store, termState }, id);
  try {
    while (clock.monotonicMs() < endMs) {
      const job = liveService(store.view(), id);
      if (job === undefined || !isOneOff(job.spec))
        throw notFound("the task was removed: by a user, with its service, or because its client was disconnected");
      const tasks = store.view().tasks.byService(id);
      yield { task: tasks.toSorted((a, b) => a.generation - b.generation)[0] };
      await changed.waitAtMost(clock, Math.max(0, endMs - clock.monotonicMs()), signal);
    }
  } finally {
    unsubscribe();
    if (clock.monotonicMs() < endMs) onClosed();
  }
}
