// What the operations that change a service share: the write, and the wait for its effect.

import { equalValues } from "../../../../proto/base/equal.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import { UpdateServiceRequest } from "../../../../proto/gen/control.ts";
import { Service } from "../../../../proto/gen/objects.ts";
import { type NormalizedService, normalizeService, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { effectivePorts, printPort } from "../../../../proto/model/network/port.ts";
import { routesOf } from "../../../../proto/model/routes/routes.ts";
import { checkRoom, surplusOf, surplusWarning } from "../../../../proto/model/service/surplus.ts";
import { type OnProgress, type OperationClient, reportLabeled, reportWarnings } from "../../operation.ts";
import { retryOnConflict } from "../../retry-conflict.ts";
import { type Confirmable, confirmingLosses } from "../confirm-losses.ts";
import { type RouteProgress, whyNotServed } from "../route/wait.ts";
import { reportClosedPorts } from "./closed-ports.ts";
import { type ConvergeProgress, tryToConverge } from "./converge.ts";
import { type ImageKept, specCall } from "./images.ts";
import { nodesToCount } from "./room.ts";
import { type StoredChange, giveUp } from "./undo.ts";

export interface ChangeRequest extends Confirmable {
  /** The service's name, ID or ID prefix. */
  readonly ref: string;
  /** Resolves as soon as the change is stored. Otherwise a change whose tasks cannot run is undone. */
  readonly detach?: boolean | undefined;
}

export interface Change extends StoredChange {
  readonly warnings: readonly WarningText[];
  /** Whether the change is independent of updates, so that their pause is not its failure. */
  readonly ignoresPause?: boolean;
}

export type ServiceProgress =
  /** The change is stored, and goes on even if the client stops waiting. */
  { readonly kind: "accepted"; readonly service: NormalizedService } | ImageKept | ConvergeProgress | RouteProgress;

export async function currentService(client: OperationClient, ref: string): Promise<NormalizedService> {
  return normalizeService(await (await client.control()).getService({ ref }, { signal: client.signal }));
}

/** Updates a service based on its current spec. Throws OutOfSequence if every attempt loses to a concurrent update. */
export async function changeService(
  client: OperationClient,
  { confirm, detach, ref }: ChangeRequest,
  change: (service: NormalizedService) => Promise<Partial<UpdateServiceRequest>>,
): Promise<Change> {
  const control = await client.control();
  const attempt = async (confirmedLosses: string | undefined): Promise<Change> => {
    const service = await currentService(client, ref);
    const { id, meta } = service;
    const request = UpdateServiceRequest.create({
      id,
      version: meta.version,
      knowsFiles: true,
      knowsUserns: true,
      knowsApparmor: true,
      confirmedLosses,
      waits: detach !== true,
    });
    const changed = { ...request, ...(await change(service)) };
    const spec = changed.spec && normalizeServiceSpec(changed.spec);
    if (detach !== true && spec !== undefined)
      checkRoom(await nodesToCount(client, spec), { before: service.spec, spec });
    const { service: after = Service.create(), warnings } = await control.updateService(changed, specCall(client));
    return { before: service, service: normalizeService(after), warnings };
  };
  return confirmingLosses({ confirm }, (losses) => retryOnConflict(() => attempt(losses)));
}

/** Reports a stored change, and waits until the service has converged and its routes are served. */
export async function followChange(
  client: OperationClient,
  change: Change & Pick<ChangeRequest, "detach">,
  onProgress: OnProgress<ServiceProgress>,
): Promise<NormalizedService> {
  const { service } = change;
  reportWarnings(onProgress, change.warnings);
  onProgress({ kind: "accepted", service });
  const waits = change.detach !== true;
  if (waits) await convergeChange(client, change, onProgress);
  if (service.spec.endpoint.ports.some(({ publishedPort }) => waits || publishedPort === 0))
    await reportClosedPorts(client, { serviceIds: [service.id], shown: change.warnings }, onProgress);
  if (waits && routesOf(service.spec).length > 0) await serveChange(client, change, onProgress);
  return service;
}

/** As with ports, the routers' trouble fails only a change to the routes, so that it does not block other updates. */
async function serveChange(
  client: OperationClient,
  change: Change,
  onProgress: OnProgress<RouteProgress>,
): Promise<void> {
  const { before, isRollback = false, service } = change;
  const changesRoutes = !isRollback && !equalValues(before?.spec.routes, service.spec.routes);
  const lines = await whyNotServed(client, { serviceIds: [service.id], toleratesCluster: !changesRoutes }, onProgress);
  if (lines === undefined) return;
  const setback = {
    kind: "blocked",
    reason: `the routes of service ${service.spec.name} are not served:${lines}`,
    service,
    tasks: [],
  } as const;
  throw await giveUp(client, { change, setback }, onProgress);
}

/** Throws FailedPrecondition, after undoing the change if the managers would go on trying. */
export async function convergeChange(
  client: OperationClient,
  change: Change,
  onProgress: OnProgress<ConvergeProgress>,
): Promise<void> {
  const { ignoresPause = false, isRollback = false, service } = change;
  const surplus = surplusOf(await nodesToCount(client, service.spec), service.spec);
  // An update that started before the change is not attributed to it.
  const updateBeforeMs = service.updateStatus?.startedAtMs ?? 0;
  const had = change.before === undefined ? [] : effectivePorts(change.before).map(printPort);
  const addsPort = !isRollback && effectivePorts(service).some((port) => !had.includes(printPort(port)));
  const changedAtMs = service.meta.updatedAtMs;
  const request = { serviceId: service.id, changedAtMs, updateBeforeMs, ignoresPause, isRollback, surplus, addsPort };
  const setback = await tryToConverge(client, request, onProgress);
  if (setback !== undefined) throw await giveUp(client, { change, setback }, onProgress);
  const message = surplusWarning(surplus);
  if (message !== undefined) reportLabeled(onProgress, [message]);
}
