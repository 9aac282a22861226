// What the operations that change a service share: the write, and the wait for its effect.

import { type UpdateServiceResponse, UpdateServiceRequest } from "../../../../proto/gen/control.ts";
import { Service } from "../../../../proto/gen/objects.ts";
import { type NormalizedService, normalizeService } from "../../../../proto/model/objects.ts";
import { routesOf } from "../../../../proto/model/routes/routes.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { retryOnConflict } from "../../retry-conflict.ts";
import { type Confirmable, confirmingLosses } from "../confirm-losses.ts";
import { type RouteProgress, untilServed } from "../route/wait.ts";
import { type ConvergeProgress, convergeService } from "./converge.ts";
import { type ImageKept, specCall } from "./images.ts";
import type { ConvergeRequest } from "./progress/tracker.ts";

export interface ChangeRequest extends Confirmable {
  /** The service's name, ID or ID prefix. */
  readonly ref: string;
  /** Resolves as soon as the change is stored. */
  readonly detach?: boolean | undefined;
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
  { confirm, ref }: ChangeRequest,
  change: (service: NormalizedService) => Promise<Partial<UpdateServiceRequest>>,
): Promise<UpdateServiceResponse> {
  const control = await client.control();
  const attempt = async (confirmedLosses: string | undefined): Promise<UpdateServiceResponse> => {
    const service = await currentService(client, ref);
    const { id, meta } = service;
    const request = UpdateServiceRequest.create({
      id,
      version: meta.version,
      knowsFiles: true,
      knowsUserns: true,
      knowsApparmor: true,
      confirmedLosses,
    });
    return control.updateService({ ...request, ...(await change(service)) }, specCall(client));
  };
  return confirmingLosses({ confirm }, (losses) => retryOnConflict(() => attempt(losses)));
}

/** Reports a stored change, and waits until the service has converged and its routes are served. */
export async function followChange(
  client: OperationClient,
  change: UpdateServiceResponse & Pick<ChangeRequest, "detach"> & Pick<ConvergeRequest, "isRollback">,
  onProgress: OnProgress<ServiceProgress>,
): Promise<NormalizedService> {
  const service = normalizeService(change.service ?? Service.create());
  reportWarnings(onProgress, change.warnings);
  onProgress({ kind: "accepted", service });
  if (change.detach === true) return service;
  await convergeService(client, { ...convergeTarget(service), isRollback: change.isRollback === true }, onProgress);
  if (routesOf(service.spec).length > 0) await untilServed(client, { serviceIds: [service.id] }, onProgress);
  return service;
}

/** An update that started before the change is not attributed to it. */
export function convergeTarget({ id, updateStatus }: NormalizedService): ConvergeRequest {
  return { serviceId: id, updateBeforeMs: updateStatus?.startedAtMs ?? 0 };
}
